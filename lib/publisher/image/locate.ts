/** Interprets what a user names as an image: a path, perhaps with a tag, or a reference. */
import { resolve } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'

export type ImageLocation =
  /** `isImage`: the spelling leaves no doubt, whereas a plain path may be any app. */
  | {
      readonly tag: 'path'
      readonly path: string
      readonly imageTag: string | null
      readonly isImage: boolean
    }
  /** With skopeo's prefix. */
  | { readonly tag: 'reference'; readonly reference: string }

const localPrefix = /^(?:oci|oci-archive|docker-archive):/
const remotePrefix = /^(?:docker:\/\/|docker-daemon:|containers-storage:)./
/** A mistyped path must not be sent to a registry, so a host needs a port or the name a tag. */
const host = String.raw`(?:localhost|[a-z0-9-]+(?:\.[a-z0-9-]+)+)`
const version = String.raw`(?::[\w.-]+|(?::[\w.-]+)?@sha256:[0-9a-f]{64})`
const withHost = new RegExp(String.raw`^${host}(?::\d+/[\w./-]+${version}?|/[\w./-]+${version})$`)
const withoutHost = new RegExp(String.raw`^[a-z0-9][a-z0-9_./-]+${version}$`)

/** Null if `input` is neither an existing path nor a reference. A file of that name comes first. */
export async function locateImage(disk: Disk, input: string): Promise<ImageLocation | null> {
  const exists = async (path: string): Promise<boolean> =>
    path !== '' && (await disk.stat(resolve(path))) !== null
  if (await exists(input))
    return { tag: 'path', path: resolve(input), imageTag: null, isImage: false }
  if (remotePrefix.test(input)) return { tag: 'reference', reference: input }
  const local = input.replace(localPrefix, '')
  const colons = [...local.matchAll(/:/g)].map(({ index }) => index)
  // Short of a prefix, `C:` is a drive, and the `localhost` of `localhost:5000/app` a host.
  const ends =
    local === input && withHost.test(input)
      ? []
      : [local.length, ...colons.filter((at) => at > 1 || disk.isWindows !== true)]
  for (const end of ends) {
    if (!(await exists(local.slice(0, end)))) continue
    return {
      tag: 'path',
      path: resolve(local.slice(0, end)),
      imageTag: local.slice(end + 1) || null,
      isImage: true
    }
  }
  if (local !== input) throw new OtaError('USAGE', `there is no folder or file ${local}`)
  if (withHost.test(input)) return { tag: 'reference', reference: `docker://${input}` }
  if (!withoutHost.test(input)) return null
  throw new OtaError('USAGE', `there is no folder or file ${input.replace(/[:@].*/, '')}`, {
    hint: referenceHint(input)
  })
}

export function referenceHint(name: string): string {
  return `for an image, write docker-daemon:${name} if Docker has it here, or docker://${name} for Docker Hub`
}
