/** Selects the earlier releases to make patches from. */
import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { MIB } from '../../core/base/units.ts'
import type { UpdateSize } from '../../core/artifact/patch/extract-base.ts'
import { maxPatchBases, smallDownloadBytes } from '../../core/artifact/patch/pack-patches.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import { toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import { findArtifact } from '../../core/records/authority/platforms.ts'
import { requireRelease } from '../drafts/release.ts'

/** Patches from older releases are rarely used but just as costly to make. */
const BASES_PER_CHANNEL = 3
/** A patch that replaces up to this much takes less than a second to make. */
const QUICK_PATCH_BYTES = 2 * MIB
/** A patch that replaces this much takes seconds, however little has changed. */
const SLOW_PATCH_BYTES = 64 * MIB

/** An earlier release and its tree for the platform that is packed. */
export interface PatchBase {
  readonly release: KnownRelease
  readonly artifact: Artifact
}

export type BaseFilter = (base: PatchBase) => Promise<boolean>

/** Whether a base gets a patch. Without one, its nodes download the chunks that they lack. */
export type PatchFilter = (base: PatchBase, update: UpdateSize) => boolean

/**
 * Leaves out a slow patch that would save little. For an urgent release such as a hotfix, `slowFrom` names
 * the only bases that get a patch even if it is not quick to make.
 */
export function patchFilter(slowFrom?: readonly Bytes[]): PatchFilter {
  return ({ release }, { replacedBytes, chunkBytes }) => {
    if (replacedBytes <= QUICK_PATCH_BYTES) return true
    if (replacedBytes >= SLOW_PATCH_BYTES && chunkBytes < smallDownloadBytes) return false
    return slowFrom?.some((id) => equal(id, release.id)) ?? true
  }
}

/** Sorts by how many nodes run each base, and then puts those of the channel first. */
export function mostUsedFirst(
  bases: readonly PatchBase[],
  channel: string,
  running: readonly (string | null)[]
): readonly PatchBase[] {
  const counts = Map.groupBy(running, (id) => id)
  const users = ({ release }: PatchBase): number => counts.get(toZ32(release.id))?.length ?? 0
  const isOwn = ({ release }: PatchBase): number => Number(release.body.channel === channel)
  return bases.toSorted((a, b) => users(b) - users(a) || isOwn(b) - isOwn(a))
}

export interface PatchBaseQuery {
  readonly trustState: TrustState
  readonly platform: string
  /** Digest of the new tree, which is never its own base. */
  readonly treeDigest: Bytes
}

/**
 * Selects the releases that nodes most likely run: the last three of each channel for this
 * platform, if `accepts` takes the newest of them. Returns at most eight distinct trees, newest first.
 */
export async function defaultPatchBases(
  query: PatchBaseQuery,
  accepts: BaseFilter
): Promise<readonly PatchBase[]> {
  const { trustState, platform, treeDigest } = query
  const channels = [...new Set(trustState.releases.map(({ body }) => body.channel))]
  const found: PatchBase[] = []
  for (const channel of channels) {
    const bases = onPlatform(admittedReleases(trustState, channel), platform)
      .filter(({ artifact }) => !equal(artifact.treeDigest, treeDigest))
      .slice(0, BASES_PER_CHANNEL)
    if (bases[0] !== undefined && (await accepts(bases[0]))) found.push(...bases)
  }
  return distinct(newestFirst(found)).slice(0, maxPatchBases)
}

/** Resolves explicit bases. Throws `USAGE` if one lacks the platform or there are over eight. */
export function namedBases(query: PatchBaseQuery, ids: readonly Bytes[]): readonly PatchBase[] {
  const { trustState, platform, treeDigest } = query
  const found = ids.map((id) => resolveBase(trustState, id, platform))
  const same = found.find(({ artifact }) => equal(artifact.treeDigest, treeDigest))
  if (same !== undefined) {
    const name = toShortZ32(same.release.id)
    throw new OtaError(
      'USAGE',
      `--patch-from ${name}: its tree is identical to the one being packed`
    )
  }
  const bases = distinct(newestFirst(found))
  if (bases.length <= maxPatchBases) return bases
  throw new OtaError(
    'USAGE',
    `--patch-from names ${bases.length} releases, at most ${maxPatchBases}`
  )
}

function resolveBase(trustState: TrustState, id: Bytes, platform: string): PatchBase {
  const release = requireRelease(trustState, id)
  const [base] = onPlatform([release], platform)
  if (base !== undefined) return base
  const platforms = release.body.artifacts.map((artifact) => artifact.platform).join(', ')
  const name = toShortZ32(id)
  throw new OtaError('USAGE', `--patch-from ${name}: it has no build for ${platform}`, {
    hint: platforms === '' ? 'it is a source release' : `it has ${platforms}`
  })
}

function onPlatform(releases: readonly KnownRelease[], platform: string): readonly PatchBase[] {
  return releases.flatMap((release) => {
    const artifact = findArtifact(release.body.artifacts, platform)
    return artifact === null ? [] : [{ release, artifact }]
  })
}

function newestFirst(bases: readonly PatchBase[]): readonly PatchBase[] {
  return bases.toSorted((a, b) => b.release.body.head.issuedMs - a.release.body.head.issuedMs)
}

/** Removes duplicate trees, which channels often share. */
function distinct(bases: readonly PatchBase[]): readonly PatchBase[] {
  const digests = bases.map(({ artifact }) => toHex(artifact.treeDigest))
  return bases.filter((_, index) => digests.indexOf(digests[index] ?? '') === index)
}
