/** Selects the earlier releases to make patches from. */
import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { basesMax } from '../../artifact/patch/core.ts'
import type { Artifact } from '../../records/authority/release.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import type { KnownRelease } from '../../trust/belief/known.ts'
import { admittedReleases } from '../../trust/belief/order.ts'
import { toShortName } from '../../trust/names.ts'

/** Patches from older releases are rarely used but just as costly to make. */
const BASES_PER_CHANNEL = 3

/** An earlier release and its tree for the platform that is packed. */
export interface Base {
  readonly release: KnownRelease
  readonly artifact: Artifact
}

export interface Earlier {
  readonly believed: Believed
  readonly platform: string
  /** Digest of the new tree, which is never its own base. */
  readonly treeDigest: Bytes
}

/**
 * Releases that most nodes run when the next one comes: the last three of each channel that have
 * this platform, newest first, each tree once, at most eight.
 */
export function lastBases({
  believed: trustState,
  platform,
  treeDigest
}: Earlier): readonly Base[] {
  const channels = [...new Set(trustState.releases.map(({ body }) => body.channel))]
  const found = channels.flatMap((channel) =>
    onPlatform(admittedReleases(trustState, channel), platform)
      .filter(({ artifact }) => !equal(artifact.treeDigest, treeDigest))
      .slice(0, BASES_PER_CHANNEL)
  )
  return distinct(newestFirst(found)).slice(0, basesMax)
}

/** Resolves explicit bases. Throws `USAGE` if one lacks the platform or there are over eight. */
export function namedBases(query: Earlier, ids: readonly Bytes[]): readonly Base[] {
  const { believed: trustState, platform, treeDigest } = query
  const found = ids.map((id) => baseNamed(trustState, id, platform))
  const same = found.find(({ artifact }) => equal(artifact.treeDigest, treeDigest))
  if (same !== undefined) {
    const name = toShortName(same.release.id)
    throw new OtaError('USAGE', `--patch-from ${name}: it has the very tree that is packed`)
  }
  const bases = distinct(newestFirst(found))
  if (bases.length <= basesMax) return bases
  throw new OtaError('USAGE', `--patch-from names ${bases.length} releases, at most ${basesMax}`)
}

function baseNamed(trustState: Believed, id: Bytes, platform: string): Base {
  const any = trustState.held.get(toHex(id))?.any
  if (any?.tag !== 'release')
    throw new OtaError('USAGE', `no release "${toShortName(id)}" is known`)
  const [base] = onPlatform([any.known], platform)
  if (base !== undefined) return base
  const has = any.known.body.artifacts.map((artifact) => artifact.platform).join(', ')
  const name = toShortName(id)
  throw new OtaError('USAGE', `--patch-from ${name}: it has nothing for ${platform}`, {
    hint: has === '' ? 'it is a source release' : `it has ${has}`
  })
}

function onPlatform(releases: readonly KnownRelease[], platform: string): readonly Base[] {
  return releases.flatMap((release) => {
    const artifact = release.body.artifacts.find(
      (candidate) => candidate.platform === platform && candidate.component === ''
    )
    return artifact === undefined ? [] : [{ release, artifact }]
  })
}

function newestFirst(bases: readonly Base[]): readonly Base[] {
  return bases.toSorted((a, b) => b.release.body.head.issuedMs - a.release.body.head.issuedMs)
}

/** Removes duplicate trees, which channels often share. */
function distinct(bases: readonly Base[]): readonly Base[] {
  return bases.filter(
    ({ artifact }, index) =>
      bases.findIndex((candidate) => equal(candidate.artifact.treeDigest, artifact.treeDigest)) ===
      index
  )
}
