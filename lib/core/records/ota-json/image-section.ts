/** Reads the `image` section of `ota.json`, which marks the release of a container image. */
import type { Field } from './field.ts'
import type { ImageSection, OtaJson } from './types.ts'
import { dockerCapabilities, otherCapabilities, type HostMount } from '../image/isolation.ts'
import { GIB, MIB } from '../../base/units.ts'

const isolationKeys = [
  'isolated',
  'hostPorts',
  'capabilities',
  'devices',
  'mounts',
  'shmSize'
] as const
const pathHint = 'name a folder inside the container, such as "/data"; host folders go in "mounts"'

export function isImageRelease({ image }: Pick<OtaJson, 'image'>): boolean {
  return image !== undefined
}

/** `stopSignal` is `stop.signal`, if the file sets it. */
export function readImage(field: Field, stopSignal: string | null): ImageSection {
  if (!field.isObject) {
    field.fail('expected an object', 'write "image": {}, and name the image on the command line')
  }
  const get = field.object('entrypoint', 'user', 'workdir', 'volumes', ...isolationKeys)
  return {
    entrypoint: get('entrypoint').or(null, (value) =>
      value.list(64).map((item) => item.text(1_024))
    ),
    user: get('user').or(null, readUser),
    workdir: get('workdir').or(null, (value) => readPath(value) || '/'),
    stopSignal,
    volumes: get('volumes').or([], (value) => value.set(64, readVolume)),
    ...readIsolation(get)
  }
}

export function readUser(field: Field): string {
  return field.text(128, /^[^:\s]+(?::[^:\s]+)?$/)
}

function readIsolation(
  get: (key: (typeof isolationKeys)[number]) => Field
): Pick<ImageSection, 'isolation'> {
  if (!get('isolated').or(false, (value) => value.bool())) {
    for (const key of isolationKeys.slice(1)) {
      get(key).or(null, (value) => value.fail('needs "isolated": true in "image"'))
    }
    return get('isolated').or({}, () => ({ isolation: null }))
  }
  const names = get('capabilities').or([], (value) => value.set(64, readCapability))
  const isolation = {
    hostPorts: get('hostPorts').or([], (value) => value.set(64, (port) => port.integer(1, 65_535))),
    capabilities: names.filter((name) => !dockerCapabilities.includes(name)),
    devices: get('devices').or([], (value) => value.set(64, readDevice)),
    mounts: get('mounts').or([], (value) => value.list(64).map(readMount)),
    shmBytes: get('shmSize').or(64 * MIB, (value) => value.integer(MIB, 1_024 * GIB))
  }
  return { isolation }
}

function readCapability(field: Field): string {
  const name = field.text(32).toUpperCase().replace(/^CAP_/, '')
  if ([...dockerCapabilities, ...otherCapabilities].includes(name)) return name
  return field.fail(`unknown capability "${name}"`, `valid names: ${otherCapabilities.join(', ')}`)
}

function readDevice(field: Field): string {
  const path = readPath(field, 'name a device, such as "/dev/fuse"')
  return path.startsWith('/dev/') ? path : field.fail(`"${path}" is not in /dev`)
}

function readMount(field: Field): HostMount {
  const hint = 'write "/HOST/PATH:/CONTAINER/PATH", followed by ":ro" for read-only access'
  const [, from, to] = /^([^:]+):([^:]+)(?::r[ow])?$/.exec(field.text(1_024)) ?? []
  if (from === undefined || to === undefined) return field.fail('is not a mount', hint)
  const destination = readPath(field, hint, to)
  if (isReservedMount(destination)) field.fail(`nothing can be mounted at "${to}"`)
  const isWritable = !field.text(1_024).endsWith(':ro')
  return { source: readPath(field, hint, from) || '/', destination, isWritable }
}

/** Whether a volume there would hide the whole image, or what the node mounts. */
export function isReservedMount(path: string): boolean {
  return /^\/?$|^\/(?:proc|sys|dev|upswell)(?:\/|$)/.test(path)
}

function readVolume(field: Field): string {
  const path = readPath(field)
  return isReservedMount(path) ? field.fail(`"${path || '/'}" cannot be a volume`) : path
}

/** Removes a final slash. */
function readPath(field: Field, hint = pathHint, text = field.text(512)): string {
  if (/^(?=\/)(?:\/(?!\.\.?(?:\/|$))[^/:]+)*\/?$/.test(text)) return text.replace(/\/$/, '')
  return field.fail(`"${text}" is not a plain absolute path`, hint)
}
