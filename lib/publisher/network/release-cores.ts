/** Builds, counts and prunes the hypercores that carry releases. */
import { noop } from '../../core/base/noop.ts'
import { counted, type ByteProgress } from '../pack/pack-work.ts'
import type { Bytes } from '../../core/base/bytes.ts'
import { isOtaError, attempt } from '../../core/base/errors.ts'
import type { PublisherContext } from '../context.ts'
import { removeCachedPack, packedFolder } from '../pack/pack.ts'
import { cachedPatches, patchFile } from '../home/patch-cache.ts'
import { sourceCore } from '../pack/source-core.ts'
import { bundlePath } from '../home/source-cache.ts'
import type { Artifact, CoreRef, Release, Source } from '../../core/records/authority/release.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { compareOrder, retires } from '../../core/trust/state/release-order.ts'
import type { PublisherPeer } from './publisher-peer.ts'
import { saveExcludePatterns } from '../pack/exclusions.ts'
import { cryptBlocks } from '../../core/trust/private/core-cipher.ts'
import { withPackedBlocks } from '../pack/packed-blocks.ts'
import { cachedCipher, removeCipher } from '../private/cipher-cache.ts'
import { releasesToSeed } from '../../core/rollout/outcome/in-service.ts'
import { coresOf } from '../../core/records/authority/platforms.ts'
import { storedReleases } from '../../core/trust/state/derive-state.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { forgetOldFailures } from '../home/failure-records.ts'

/** Releases per channel whose cores are retained. */
const KEPT_RELEASES = 10

/** Builds a tree core from the cache or else its packed folder, unless it is already stored. */
export async function buildTree(
  publisher: PublisherContext,
  peer: PublisherPeer,
  artifact: Artifact,
  onProgress: ByteProgress = noop
): Promise<void> {
  if (await peer.store.hasWhole(artifact.tree)) return
  const cipher = await cachedCipher(publisher, artifact.tree)
  const packed = { ...artifact, tree: cipher?.plain ?? artifact.tree }
  await withPackedBlocks(publisher, packed, (blocks) =>
    peer.store.buildTreeCore({
      core: artifact.tree,
      blocks: () => cryptBlocks(cipher, counted(blocks(), artifact.tree.bytes, onProgress))
    })
  )
}

/** Like `buildTree`, but returns false if the packed folder has changed or is gone. */
export async function tryBuildTree(
  publisher: PublisherContext,
  peer: PublisherPeer,
  artifact: Artifact
): Promise<boolean> {
  try {
    await buildTree(publisher, peer, artifact)
    return true
  } catch (error) {
    const codes = ['INCOMPLETE', 'HASH_MISMATCH', 'BAD_TREE', 'NO_PERMISSION', 'USAGE']
    if (isOtaError(error) && codes.includes(error.code)) return false
    throw error
  }
}

/** Builds a patch core from the cache if needed. Returns false if its blocks are unavailable. */
export async function buildPatches(
  publisher: PublisherContext,
  peer: PublisherPeer,
  { patch }: Artifact
): Promise<boolean> {
  if (patch === null) return true
  if (!(await peer.store.hasWhole(patch))) {
    const cipher = await cachedCipher(publisher, patch)
    const stored = await cachedPatches(publisher, cipher?.plain ?? patch)
    if (stored === null) return false
    const blocks = (): AsyncIterable<Bytes> => cryptBlocks(cipher, stored.blocks())
    await peer.store.buildPatchCore({ core: patch, blocks })
  }
  // The store has the blocks now, so remove the cached copy. Proposing the pack again needs the index file,
  // which stays. So do the unencrypted blocks of a private core, which are cached under a different key.
  await publisher.disk.remove(patchFile(publisher, patch.key))
  return true
}

/** Builds a source core from the cache if needed. Returns false if the bundle is unavailable. */
export async function buildSourceCore(
  publisher: PublisherContext,
  peer: PublisherPeer,
  source: Source | null
): Promise<boolean> {
  if (source === null || (await peer.store.hasWhole(source.core))) return true
  const stored = await sourceCore(publisher, source)
  if (stored === null) return false
  const cipher = await cachedCipher(publisher, source.core)
  const blocks = (): AsyncIterable<Bytes> => cryptBlocks(cipher, stored.blocks())
  // A mismatch means the same bundle, encrypted by another home.
  const build = () => peer.store.buildTreeCore({ core: source.core, blocks })
  return !isOtaError(await attempt(build, 'HASH_MISMATCH'))
}

/**
 * Caches the keys of a published private release whose files were packed here but encrypted in
 * another home. Without a key that opens it, its cores just cannot be built.
 */
export async function recoverKeys(
  publisher: PublisherContext,
  peer: PublisherPeer,
  { artifacts }: Pick<Release, 'artifacts'>
): Promise<void> {
  for (const artifact of artifacts) {
    if (await peer.store.hasWhole(artifact.tree)) continue
    if ((await packedFolder(publisher, artifact.treeDigest)) === null) continue
    for (const core of coresOf(artifact))
      if (isOtaError(await attempt(() => peer.store.cipherOf(core), 'NO_KEY'))) break
  }
}

/** Builds what it can of a published release from this home's packs. Returns what it lacks. */
export async function buildPublished(
  publisher: PublisherContext,
  peer: PublisherPeer,
  release: Release
): Promise<readonly Artifact[]> {
  await recoverKeys(publisher, peer, release)
  await buildSourceCore(publisher, peer, release.source)
  const missing: Artifact[] = []
  for (const artifact of release.artifacts) {
    // Build the patch first: a node that finds only the tree might download that instead of waiting.
    await buildPatches(publisher, peer, artifact)
    if (!(await tryBuildTree(publisher, peer, artifact))) missing.push(artifact)
  }
  return missing
}

/** Whether a tree core is stored or its packed folder is known. */
export async function isTreeAvailable(
  publisher: PublisherContext,
  peer: PublisherPeer,
  artifact: Artifact
): Promise<boolean> {
  if (await peer.store.hasWhole(artifact.tree)) return true
  return (await packedFolder(publisher, artifact.treeDigest)) !== null
}

/**
 * Returns the minimum peer count over trees and over patch cores (null if none), and the least
 * replicated platform.
 */
export function countCoreCopies(
  peer: PublisherPeer,
  artifacts: readonly Artifact[]
): { readonly trees: number; readonly patches: number | null; readonly rarest: string | null } {
  const holders = (core: CoreRef): number => peer.store.holders(core)
  const trees = artifacts.map((artifact) => peer.store.seeders(artifact).length)
  const min = trees.length === 0 ? 0 : Math.min(...trees)
  const patches = artifacts.flatMap(({ patch }) => (patch === null ? [] : [holders(patch)]))
  return {
    trees: min,
    patches: patches.length === 0 ? null : Math.min(...patches),
    rarest: artifacts[trees.indexOf(min)]?.platform ?? null
  }
}

/** The releases whose cores are served. */
export function servedReleases(trustState: TrustState): readonly KnownRelease[] {
  return releasesToSeed(trustState, KEPT_RELEASES)
}

/**
 * Deletes cores and cached metadata that no retained release uses. Returns the number of cores
 * deleted.
 */
export async function pruneOldCores(
  publisher: PublisherContext,
  peer: PublisherPeer,
  trustState: TrustState
): Promise<number> {
  const stored = keptReleases(trustState)
  const contents = stored.flatMap(({ body }) => [...body.artifacts, body.source])
  const keep = new Set(contents.flatMap(contentIds).map(toZ32))
  const names = await publisher.disk.list(publisher.paths.packs)
  const cached = new Set(names.map((name) => name.slice(0, name.indexOf('.'))))
  const isUnused = (id: Bytes): boolean => cached.has(toZ32(id)) && !keep.has(toZ32(id))
  for (const { body } of storedReleases(trustState).filter((one) => !stored.includes(one))) {
    const { artifacts, source } = body
    for (const core of [...artifacts.flatMap(coresOf), ...(source === null ? [] : [source.core])])
      if (isUnused(core.key)) await removeCipher(publisher, core)
    for (const { treeDigest } of artifacts.filter((artifact) => isUnused(artifact.treeDigest))) {
      await removeCachedPack(publisher, treeDigest)
      await saveExcludePatterns(publisher, treeDigest, [])
    }
    // The recipe is kept for comparison.
    if (source !== null && isUnused(source.bundleHash))
      await publisher.disk.remove(bundlePath(publisher, source))
  }
  await forgetOldFailures(publisher, trustState)
  // A home that has lost its statements may still have the only copy of their files.
  if (stored.length === 0) return 0
  return await peer.store.dropAllExcept(contents.flatMap(contentIds).map((key) => ({ key })))
}

/** Includes recent releases that lost their quorum, since they may regain it. */
function keptReleases(trustState: TrustState): readonly KnownRelease[] {
  const held = storedReleases(trustState).filter(
    ({ body }) => !trustState.controls.some((control) => retires(control.body, body))
  )
  const channels = [...new Set(held.map(({ body }) => body.channel))]
  const newest = channels.flatMap((channel) =>
    held
      .filter(({ body }) => body.channel === channel)
      .toSorted((a, b) => compareOrder(b.body, a.body))
      .slice(0, KEPT_RELEASES)
  )
  return [...new Set([...servedReleases(trustState), ...newest])]
}

function contentIds(artifact: Artifact | Source | null): readonly Bytes[] {
  if (artifact === null) return []
  if ('core' in artifact) return [artifact.core.key, artifact.bundleHash]
  return [...coresOf(artifact).map(({ key }) => key), artifact.treeDigest]
}
