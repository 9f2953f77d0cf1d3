/** Exports statements and release content to a bundle file. */
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { orNull, OtaError } from '../../core/base/errors.ts'
import { packTree } from '../../core/artifact/pack.ts'
import { writeBundle, type CoreSource, type TransferOptions } from '../feed/bundle/write.ts'
import type { Artifact, CoreRef } from '../../core/records/authority/release.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import { formatJoin } from '../../core/trust/join-string.ts'
import { toZ32, toShortZ32 } from '../../core/trust/z32.ts'
import { narrowToCurrent } from '../../core/rollout/outcome/in-service.ts'
import { resolveRelease } from '../../core/trust/queries/resolve-release.ts'
import { formatSize } from '../../core/base/units.ts'
import { checkOutputPath, type BundleStorage } from './bundle-storage.ts'
import { pluralize, escapeText } from '../../core/base/format-text.ts'
import { selectRecords } from './select-records.ts'
import { artifactsFor } from '../../core/records/authority/platforms.ts'
import { cryptBlocks } from '../../core/trust/private/core-cipher.ts'
import { channelReleases, type ReleaseFacts } from '../../core/rollout/state/release-facts.ts'
import { outcomeOf } from '../../core/rollout/outcome/outcome.ts'
import { withShippedFiles } from '../../core/artifact/shipped-files.ts'

/** Summary of an export. Ids are z-base-32. */
export interface ExportSummary {
  readonly file: string
  /** The latest join string, with its checkpoint. A node needs only this and the file. */
  readonly join: string
  readonly releases: readonly string[]
  readonly papers: number
  readonly cores: number
  /** Stored bytes of the cores. */
  readonly bytes: number
  readonly message: string
}

export interface BundleExportOptions extends TransferOptions {
  /** Absolute path. */
  readonly file: string
  readonly release: KnownRelease | null
  /** If `release` is null, export the latest release of this channel (null: of each channel). */
  readonly channel: string | null
  /** Null: all platforms of the release. */
  readonly platform: string | null
}

/**
 * Writes the known statements and the content of the selected releases to one file. Throws
 * `INCOMPLETE` if a tree is missing locally. Patches are included only if complete.
 */
export async function exportBundle(
  storage: BundleStorage,
  options: BundleExportOptions
): Promise<ExportSummary> {
  const { authority, disk } = storage
  const { trustState } = authority
  await checkOutputPath(disk, options.file)
  const selected =
    options.release === null ? latestReleases(storage, options.channel) : [options.release]
  const records = selectRecords(storage, options.release)
  const cores: CoreSource[] = []
  const releases: KnownRelease[] = []
  for (const release of selected) {
    // The statement that stops a release must get out even if the one before it is gone.
    const [latest] = admittedReleases(trustState, release.body.channel)
    const partial = options.release === null && release !== latest
    const found = await collectCores(storage, release, { platform: options.platform, partial })
    cores.push(...found)
    if (!partial || found.length > 0) releases.push(release)
  }
  const { network } = trustState
  const { file } = options
  await writeBundle(disk, file, { ...options, network, records, cores })
  const bytes = cores.reduce((sum, { core }) => sum + core.bytes, 0)
  const labels = releases.map(({ body }) => `"${escapeText(body.label)}"`).join(', ')
  const contents = releases.length === 0 ? 'no release' : labels
  const counts = `${pluralize(records.length, 'statement')}, ${pluralize(cores.length, 'core')}`
  return {
    file,
    join: newestJoin(trustState),
    releases: releases.map(({ id }) => toZ32(id)),
    papers: records.length,
    cores: cores.length,
    bytes,
    message: `wrote ${file}: ${contents}, ${counts}, ${formatSize(bytes)}`
  }
}

/** Returns the join string with the current trust as its checkpoint. */
export function newestJoin({ network, trust, checkpoint }: TrustState): string {
  const newest = trust === null ? checkpoint : { version: trust.body.version, id: trust.id }
  return formatJoin(network, newest)
}

/**
 * Finds an admitted release by label or id prefix. Returns null for an empty query, which selects
 * the latest releases. Throws `USAGE` unless exactly one matches.
 */
export function selectExportRelease(
  { authority: { trustState }, pool, nowMs }: Pick<BundleStorage, 'authority' | 'pool' | 'nowMs'>,
  query: string,
  channel?: string
): KnownRelease | null {
  if (query === '') return null
  const fleet = { trustState, pool, nowMs: nowMs() }
  const id = resolveRelease(trustState, query, (all) => narrowToCurrent(fleet, all, channel))
  const release = trustState.releases.find((candidate) => equal(candidate.id, id))
  if (release !== undefined) return release
  throw new OtaError('USAGE', `release ${toShortZ32(id)} is not in force and cannot be exported`, {
    hint: 'it lacks signatures from current keys, or its number is duplicated: see ota-node why'
  })
}

/** Each channel's latest release that is not known to be aborted or halted. */
function latestReleases(
  { authority: { trustState }, pool, nowMs }: BundleStorage,
  channel: string | null
): readonly KnownRelease[] {
  const all = channel === null ? trustState.releases.map(({ body }) => body.channel) : [channel]
  const fleet = { trustState, pool, nowMs: nowMs() }
  const isGood = (facts: ReleaseFacts): boolean =>
    !facts.aborted && outcomeOf('known', fleet, facts) !== 'halted'
  return [...new Set(all)].flatMap(
    (name) => channelReleases(trustState, name).findLast(isGood)?.known ?? []
  )
}

/**
 * Collects a release's local cores for `platform` (null: all platforms). A missing tree is skipped
 * if `partial` is set, and throws `INCOMPLETE` otherwise.
 */
export async function collectCores(
  storage: BundleStorage,
  release: KnownRelease,
  { platform, partial }: { readonly platform: string | null; readonly partial: boolean }
): Promise<readonly CoreSource[]> {
  const { body } = release
  const wanted = platform === null ? body.artifacts : artifactsFor(body.artifacts, platform)
  const cores: CoreSource[] = []
  for (const artifact of wanted) {
    const tree = await loadTreeCore(storage, release.id, artifact)
    if (tree === null && partial) continue
    if (tree === null) {
      const text = `the content of "${escapeText(body.label)}" for ${artifact.platform} is missing`
      throw new OtaError('INCOMPLETE', text, {
        hint: 'export from a node that installed the release, or from the machine that packed it'
      })
    }
    cores.push(tree)
    if (artifact.patch === null || !(await storage.store.hasWhole(artifact.patch))) continue
    cores.push(storedCore(storage, artifact.patch))
  }
  const source = body.source?.core ?? null
  const hasSource = source !== null && (await storage.store.hasWhole(source))
  return hasSource ? [...cores, storedCore(storage, source)] : cores
}

/** Reads the tree core from the store, or repacks the installed files if they reproduce it. */
async function loadTreeCore(
  { store, disk, versionFolder }: BundleStorage,
  release: Bytes,
  artifact: Artifact
): Promise<CoreSource | null> {
  const { tree, treeDigest, platform } = artifact
  if (await store.hasWhole(tree)) return storedCore({ store }, tree)
  const folder = versionFolder(release)
  if (folder === null || (await disk.stat(folder))?.type !== 'folder') return null
  // The node may not have finished this rebuild, which reuses the blocks of its last core.
  const result = await orNull(() => store.rebuild(artifact, folder))
  if (result === 'rebuilt' || result === 'whole') return storedCore({ store }, tree)
  const pack = await packTree(await withShippedFiles(disk, [folder]), folder, platform)
  const cipher = await store.cipherOf(tree)
  const isSame =
    equal(pack.treeDigest, treeDigest) && equal(pack.core.key, (cipher?.plain ?? tree).key)
  return isSame ? { core: tree, blocks: () => cryptBlocks(cipher, pack.blocks()) } : null
}

function storedCore({ store }: Pick<BundleStorage, 'store'>, core: CoreRef): CoreSource {
  return { core, blocks: () => store.blocks(core) }
}
