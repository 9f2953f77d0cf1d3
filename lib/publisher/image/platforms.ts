/** Chooses the builds of a multi-platform image that nodes can run. */
import { OtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import type { Descriptor } from './documents.ts'

/** A platform in the terms of OCI. */
export type Target = NonNullable<Descriptor['platform']>

const nodePlatforms = new Map([
  ['linux/amd64', 'linux-x64'],
  ['linux/x86_64', 'linux-x64'],
  ['linux/arm64', 'linux-arm64'],
  ['linux/aarch64', 'linux-arm64']
])

/** Whether it is an attestation that BuildKit adds to an index. */
export function isAttachment({ annotations, platform }: Descriptor): boolean {
  return 'vnd.docker.reference.type' in annotations || platform?.os === 'unknown'
}

/**
 * Takes the lowest CPU variant of each platform, or only of `wanted`, which may also be written as
 * `linux/amd64`. Throws `USAGE` if none remains.
 */
export function choosePlatforms<T extends { readonly target: Target }>(
  candidates: readonly T[],
  wanted: string | null,
  isPresent: (candidate: T) => boolean = () => true
): { readonly chosen: ReadonlyMap<string, T>; readonly skipped: readonly string[] } {
  const only = nodePlatforms.get(wanted?.split('/').slice(0, 2).join('/') ?? '') ?? wanted
  const chosen = new Map<string, T>()
  const skipped = new Map<string, string[]>()
  const skip = (reason: string, name: string): unknown =>
    skipped.set(reason, [...(skipped.get(reason) ?? []), name])
  const sorted = candidates.toSorted(
    (a, b) => Number(nameOf(a) > nameOf(b)) - Number(nameOf(a) < nameOf(b))
  )
  for (const candidate of sorted) {
    const name = nameOf(candidate)
    const platform = nodePlatforms.get(`${candidate.target.os}/${candidate.target.architecture}`)
    const other = chosen.get(platform ?? '')
    if (only !== null && platform !== only) continue
    if (platform === undefined) skip('nodes cannot run', name)
    else if (!isPresent(candidate)) skip('the files are missing for', name)
    else if (other === undefined) chosen.set(platform, candidate)
    else if (nameOf(other) !== name) skip('a build for older CPUs replaces', name)
    else
      throw new OtaError('USAGE', `there are several images for ${name}`, {
        hint: 'save only one, or tag them'
      })
  }
  if (chosen.size === 0) {
    const have = sorted.filter(isPresent).map(nameOf).join(', ')
    throw new OtaError(
      'USAGE',
      `the image is for ${have}, not for ${wanted ?? 'a platform of nodes'}`,
      {
        hint: 'nodes run linux-x64 and linux-arm64: build it with --platform linux/amd64 or linux/arm64'
      }
    )
  }
  return { chosen, skipped: [...skipped].map(([reason, names]) => `${reason} ${names.join(', ')}`) }
}

function nameOf({ target }: { readonly target: Target }): string {
  return escapeText(
    [target.os || 'unknown', target.architecture || 'unknown', target.variant]
      .filter(Boolean)
      .join('/')
  )
}
