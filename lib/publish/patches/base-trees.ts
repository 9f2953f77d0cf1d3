import { equal } from '../../base/bytes.ts'
import { isOtaError } from '../../base/errors.ts'
import type { Disk } from '../../base/ports.ts'
import { encodeManifest, treeDigest } from '../../artifact/manifest.ts'
import type { TreeOnDisk } from '../../artifact/patch/make-patch.ts'
import { scanTree } from '../../artifact/scan.ts'
import { noop } from '../../base/noop.ts'
import type { ReleaseStore } from '../../feed/release-store.ts'
import type { Artifact } from '../../records/authority/release.ts'
import type { PublisherContext } from '../context.ts'
import { packedFolder } from '../pack.ts'
import type { PatchBase } from './bases.ts'
import { recoverRestoredHome } from '../restored-home.ts'
import { requestHomeLock, type HomeLock } from '../home-locks.ts'

export interface MissingTree {
  readonly base: PatchBase
  /** `locked`: another command did not give up the store. */
  readonly why: 'gone' | 'locked'
}

export interface FoundTrees {
  /** In the order of the bases. */
  readonly trees: readonly { readonly base: PatchBase; readonly tree: TreeOnDisk }[]
  readonly missing: readonly MissingTree[]
}

/**
 * Locates and hashes each base tree. Uses the original folder if unchanged, and otherwise extracts
 * the tree from the store into `scratch`.
 */
export async function findBaseTrees(
  publisher: PublisherContext,
  bases: readonly PatchBase[],
  options: { readonly scratch: string; readonly signal: AbortSignal; readonly store?: ReleaseStore }
): Promise<FoundTrees> {
  const found: { base: PatchBase; tree: TreeOnDisk }[] = []
  const missing: MissingTree[] = []
  const store = new LazyTreeStore(publisher, options.store ?? null)
  try {
    for (const [index, base] of bases.entries()) {
      options.signal.throwIfAborted()
      const own = await treeIn(
        publisher.disk,
        await packedFolder(publisher, base.artifact.treeDigest),
        base
      )
      const into = `${options.scratch}/base-${index}`
      const tree = own ?? (await store.take(base.artifact, into, options.signal))
      if (typeof tree === 'string') missing.push({ base, why: tree })
      else found.push({ base, tree })
    }
  } finally {
    await store.close()
  }
  return { trees: found, missing }
}

/** Returns the folder only if it still matches the tree digest. */
async function treeIn(disk: Disk, folder: string | null, { artifact }: PatchBase) {
  if (folder === null || (await disk.stat(folder)) === null) return null
  try {
    const manifest = await scanTree(disk, folder)
    const digest = treeDigest(encodeManifest(manifest, artifact.platform))
    return equal(digest, artifact.treeDigest) ? { folder, manifest } : null
  } catch (error) {
    if (isOtaError(error, 'BAD_TREE') || isOtaError(error, 'NO_PERMISSION')) return null
    throw error
  }
}

/** Opens the publisher's store on first use, unless the caller has it open. */
class LazyTreeStore {
  readonly #publisher: PublisherContext
  readonly #given: ReleaseStore | null
  #lock: HomeLock | null = null
  #store: ReleaseStore | null = null
  #isLocked = false

  constructor(publisher: PublisherContext, given: ReleaseStore | null) {
    this.#given = given
    this.#publisher = publisher
  }

  async take(
    artifact: Artifact,
    into: string,
    signal: AbortSignal
  ): Promise<TreeOnDisk | MissingTree['why']> {
    const { disk, paths } = this.#publisher
    if (this.#isLocked) return 'locked'
    if ((await disk.stat(`${paths.store}/cores`)) === null) return 'gone'
    const store = this.#given ?? (await this.#open(signal))
    if (store === null) return 'locked'
    if (!(await store.hasWhole(artifact.tree))) return 'gone'
    try {
      await store.fetchTree({ ...artifact, patch: null }, { into, signal })
    } catch (error) {
      // Windows cannot store every tree.
      if (isOtaError(error, 'UNSUPPORTED')) return 'gone'
      throw error
    }
    return { folder: into, manifest: await scanTree(disk, into) }
  }

  async close(): Promise<void> {
    await this.#store?.close()
    await this.#lock?.close()
  }

  async #open(signal: AbortSignal): Promise<ReleaseStore | null> {
    if (this.#store !== null) return this.#store
    const { clock, random, disk, paths } = this.#publisher
    await recoverRestoredHome(this.#publisher)
    // Imported lazily to avoid loading hypercore unless needed.
    const { ReleaseStore: Opened } = await import('../../feed/release-store.ts')
    const store = new Opened(clock, random, noop, { disk, folder: paths.store })
    try {
      this.#lock = await requestHomeLock(this.#publisher, 'store', signal)
      await store.ready()
    } catch (error) {
      await store.close()
      if (!isOtaError(error, 'LOCKED')) throw error
      this.#isLocked = true
      return null
    }
    this.#store = store
    return store
  }
}
