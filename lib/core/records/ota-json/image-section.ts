/** Declares the `image` section of `ota.json`, which marks the release of a container image. */
import { GIB, MIB } from '../../base/units.ts'
import {
  dockerCapabilities,
  otherCapabilities,
  type HostMount,
  type Isolation
} from '../image/isolation.ts'
import type { Field } from './field.ts'
import { boolean, integer, list, section, set, text } from './shape.ts'

const isolationKeys = ['hostPorts', 'capabilities', 'devices', 'mounts', 'shmSize']
const pathHint = 'name a folder inside the container, such as "/data"; host folders go in "mounts"'

export function isImageRelease(ota: { readonly image?: object }): boolean {
  return ota.image !== undefined
}

export const imageUser = text(128, /^[^:\s]+(?::[^:\s]+)?$/)
const workdir = text(512).map((path, field) => cleanPath(path, field) || '/')
const mount = text(1_024).with({ pattern: '^/[^:]*:/[^:]+(:r[ow])?$' }).map(parseMount)

/** Null keeps the image's own value. */
export const image = section('image', {
  // Replaces `ENTRYPOINT` and discards `CMD`. `[]` removes it.
  entrypoint: list(64, text(1_024)).orNull(),
  user: imageUser.orNull(), // Replaces `USER`.
  workdir: workdir.with({ pattern: '^/' }).orNull(), // Replaces `WORKDIR`.
  // Folders to keep in the app's state, besides the image's own volumes.
  volumes: set(64, text(512).with({ pattern: '^/.' }).map(cleanVolume)).or([]),
  // Gives the container its own network and Docker's defaults, and closes the host's loopback
  // interface to it. The fields below need this setting.
  isolated: boolean.default(false),
  // The TCP ports of the host's loopback interface that the container can reach at
  // host.docker.internal.
  hostPorts: set(64, integer(1, 65_535)).or([]),
  // Capabilities to add, such as `NET_ADMIN`. The operator must allow them.
  capabilities: set(64, text(32).map(cleanCapability)).or([]),
  // Devices of the host. The operator must allow them.
  devices: set(64, text(512).with({ pattern: '^/dev/.' }).map(cleanDevice)).or([]),
  // Host folders, as `HOST:CONTAINER` or `HOST:CONTAINER:ro`. The operator must allow them.
  mounts: list(64, mount).or([]),
  shmSize: integer(MIB, 1_024 * GIB).default(64 * MIB) // The size of /dev/shm, in bytes.
})
  .hint('write "image": {}, and name the image on the command line')
  .map(({ isolated, hostPorts, capabilities: all, devices, mounts, shmSize, ...rest }, field) => {
    if (!isolated)
      for (const key of isolationKeys) field.refuse(key, 'needs "isolated": true in "image"')
    const capabilities = all.filter((name) => !dockerCapabilities.includes(name))
    const isolation: Isolation = { hostPorts, capabilities, devices, mounts, shmBytes: shmSize }
    // `isolation` is null for `"isolated": false`, and absent without that key.
    return { ...rest, ...(field.has('isolated') && { isolation: isolated ? isolation : null }) }
  })

function cleanCapability(written: string, field: Field): string {
  const name = written.toUpperCase().replace(/^CAP_/, '')
  if ([...dockerCapabilities, ...otherCapabilities].includes(name)) return name
  return field.fail(`unknown capability "${name}"`, `valid names: ${otherCapabilities.join(', ')}`)
}

function cleanDevice(written: string, field: Field): string {
  const path = cleanPath(written, field, 'name a device, such as "/dev/fuse"')
  return path.startsWith('/dev/') ? path : field.fail(`"${path}" is not in /dev`)
}

function parseMount(written: string, field: Field): HostMount {
  const hint = 'write "/HOST/PATH:/CONTAINER/PATH", followed by ":ro" for read-only access'
  const [, from, to] = /^([^:]+):([^:]+)(?::r[ow])?$/.exec(written) ?? []
  if (from === undefined || to === undefined) return field.fail('is not a mount', hint)
  const destination = cleanPath(to, field, hint)
  if (isReservedMount(destination)) field.fail(`nothing can be mounted at "${to}"`)
  const isWritable = !written.endsWith(':ro')
  return { source: cleanPath(from, field, hint) || '/', destination, isWritable }
}

/** Whether a volume there would hide the whole image, or what the node mounts. */
export function isReservedMount(path: string): boolean {
  return /^\/?$|^\/(?:proc|sys|dev|upswell)(?:\/|$)/.test(path)
}

function cleanVolume(written: string, field: Field): string {
  const path = cleanPath(written, field)
  return isReservedMount(path) ? field.fail(`"${path || '/'}" cannot be a volume`) : path
}

/** Removes a final slash. */
function cleanPath(path: string, field: Field, hint = pathHint): string {
  if (/^(?=\/)(?:\/(?!\.\.?(?:\/|$))[^/:]+)*\/?$/.test(path)) return path.replace(/\/$/, '')
  return field.fail(`"${path}" is not a plain absolute path`, hint)
}
