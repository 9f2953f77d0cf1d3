import { equal } from '../../core/base/bytes.ts'
import { isOtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { encodeManifest, treeDigest } from '../../core/artifact/manifest.ts'
import type { BaseTree } from '../../core/artifact/patch/chunk-download.ts'
import { extractBase, type ExtractBaseOptions } from '../../core/artifact/patch/extract-base.ts'
import { scanTree } from '../../core/artifact/scan.ts'
import { noop } from '../../core/base/noop.ts'
import type { ReleaseStore } from '../../net/feed/release-store.ts'
import { batchDisk } from '../../host/system/batch-disk.ts'
import type { PublisherContext } from '../context.ts'
import { packedFolder } from '../pack/pack.ts'
import type { PatchBase, PatchFilter } from './bases.ts'
import { recoverRestoredHome } from '../home/restored-home.ts'
import { SECOND } from '../../core/base/units.ts'
import { requestHomeLock } from '../home/home-locks.ts'
import type { Release } from '../../core/records/authority/release.ts'
import { cryptBlock } from '../../core/trust/private/core-cipher.ts'
import { openCipher } from '../private/core-keys.ts'
import type { FileLock } from '../../host/system/file-lock.ts'

export interface MissingTree {
  readonly base: PatchBase
  /** `locked`: another command did not give up the store. */
  readonly why: 'gone' | 'locked' | 'encrypted'
}

export interface FoundTrees {
  /** In the order of the bases. */
  readonly trees: readonly { readonly base: PatchBase; readonly tree: BaseTree }[]
  readonly missing: readonly MissingTree[]
}

interface FindOptions {
  /** The tree being packed. */
  readonly to: ExtractBaseOptions['next']
  readonly isWorthPatching: PatchFilter
  readonly scratch: string
  readonly signal: AbortSignal
  readonly store?: ReleaseStore
}

/**
 * Locates each base tree: in its original folder if that is unchanged, or in the store, from which
 * it extracts the replaced files into `scratch`. An open store is cheaper than hashing a folder.
 */
export async function findBaseTrees(
  publisher: PublisherContext,
  bases: readonly PatchBase[],
  { to, scratch, signal, store: openStore, isWorthPatching }: FindOptions
): Promise<FoundTrees> {
  const found: { base: PatchBase; tree: BaseTree }[] = []
  const missing: MissingTree[] = []
  const store = new LazyTreeStore(publisher, openStore ?? null)
  try {
    for (const [index, base] of bases.entries()) {
      signal.throwIfAborted()
      const { artifact } = base
      const folder = await packedFolder(publisher, artifact.treeDigest)
      const isWorthHashing =
        folder !== to.folder && (await openStore?.hasWhole(artifact.tree)) !== true
      const own = isWorthHashing ? await treeIn(publisher.disk, folder, base) : null
      const into = `${scratch}/base-${index}`
      const tree =
        own ??
        (await store.take(base.release.body, {
          artifact,
          next: to,
          into,
          signal,
          isWorthPatching: (update) => isWorthPatching(base, update)
        }))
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
    return equal(digest, artifact.treeDigest) ? { folder, manifest, treeDigest: digest } : null
  } catch (error) {
    if (isOtaError(error, 'BAD_TREE') || isOtaError(error, 'NO_PERMISSION')) return null
    throw error
  }
}

/** Without the store there is only one patch less. */
const storeWaitMs = 30 * SECOND

/** Opens the publisher's store on first use, unless the caller has it open. */
class LazyTreeStore {
  readonly #publisher: PublisherContext
  readonly #given: ReleaseStore | null
  #lock: FileLock | null = null
  #store: ReleaseStore | null = null
  #isLocked = false

  constructor(publisher: PublisherContext, given: ReleaseStore | null) {
    this.#given = given
    this.#publisher = publisher
  }

  async take(
    release: Release,
    options: Omit<ExtractBaseOptions, 'readBlock'>
  ): Promise<BaseTree | MissingTree['why']> {
    const { artifact, signal } = options
    const { disk, paths } = this.#publisher
    if (this.#isLocked) return 'locked'
    if ((await disk.stat(`${paths.store}/cores`)) === null) return 'gone'
    const store = this.#given ?? (await this.#open(signal))
    if (store === null) return 'locked'
    if (!(await store.hasWhole(artifact.tree))) return 'gone'
    try {
      const cipher = await openCipher(this.#publisher, release, artifact.tree)
      return await store.withBlocks(artifact.tree, (readStored) => {
        const readBlock: typeof readStored = async (i) => cryptBlock(cipher, i, await readStored(i))
        // The files are temporary, so they are never flushed.
        return extractBase(batchDisk(), { ...options, readBlock })
      })
    } catch (error) {
      if (isOtaError(error, 'NO_KEY')) return 'encrypted'
      // Windows cannot store every tree.
      if (isOtaError(error, 'UNSUPPORTED')) return 'gone'
      throw error
    }
  }

  async close(): Promise<void> {
    await this.#store?.close()
    this.#lock?.close()
  }

  async #open(signal: AbortSignal): Promise<ReleaseStore | null> {
    if (this.#store !== null) return this.#store
    const { clock, random, disk, paths } = this.#publisher
    await recoverRestoredHome(this.#publisher)
    // Imported lazily to avoid loading hypercore unless needed.
    const { ReleaseStore: Opened } = await import('../../net/feed/release-store.ts')
    const store = new Opened(clock, random, noop, { disk, folder: paths.store })
    try {
      this.#lock = await requestHomeLock(this.#publisher, 'store', { signal, waitMs: storeWaitMs })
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
