import Corestore from 'corestore'
import Hypercore from 'hypercore'
import { errorCode, isOtaError } from '../../core/base/errors.ts'
import { MIB, SECOND } from '../../core/base/units.ts'
import { toHex, type Bytes } from '../../core/base/bytes.ts'
import type { Clock, Random, Disk, Log } from '../../core/base/ports.ts'
import { inlineTreeWorker, type TreeWorker } from '../../core/artifact/tree-worker.ts'
import { inBackground, type Closable } from '../../core/base/resource.ts'
import { closeStore, CoreManager } from './core-manager.ts'
import { isHostFault, translateStoreError } from './store-errors.ts'
import { FeedSet, type FeedListeners } from './signer-feeds/feed-set.ts'
import type { FolderLookup } from './folders/folder-server.ts'
import type { MirrorSet } from './mirror/mirror-set.ts'
import { OwnCoreReplication } from './own-core-replication.ts'
import type { SeedingPolicy } from './seeding-policy.ts'
import { StaticCores } from './static-cores.ts'
import { UploadThrottle } from './upload-throttle.ts'
import type { CipherLookup } from '../../core/trust/private/core-cipher.ts'

export interface StoreOptions {
  readonly disk: Disk
  /** Contains `cores` (hypercore storage) and `feeds` (marks, proofs and the build journal). */
  readonly folder: string
  /**
   * Treats the store as a cache: it is reopened after an error, and recreated if that does not
   * help. Safe for nodes, whose data also exists on peers or in version folders.
   * Never set it for a store that holds a signer's own feed.
   */
  readonly cache?: boolean
  /** Lets a cache start although its storage cannot be opened yet, as on a full disk. */
  readonly opensLate?: boolean
  /** Keeps the blocks of a cache that was copied or moved. It must have no writable feed. */
  readonly movable?: boolean
  /** Defaults to 4 MiB. With 1 MiB a download costs 20% more CPU, and 16 MiB gains little. */
  readonly writeBufferBytes?: number
  /** Download stall timeout, one minute by default. Feed blocks wait at most 30 seconds. */
  readonly stallMs?: number
  /** Seeding policy. Defaults to `full`. */
  readonly seed?: SeedingPolicy
  /** This node's public key. Selects the trees it seeds when only some nodes seed each. */
  readonly ticket?: Bytes
  /** Total upload limit for static cores. Unlimited by default. */
  readonly uploadBytesPerSecond?: number
  /** Storage quota above which no more tree cores are rebuilt for seeding. Unlimited by default. */
  readonly seedBytesMax?: number
  /** Fallback source of blocks. The caller closes it. */
  readonly mirrors?: MirrorSet
  /** Runs CPU-heavy tree operations. Defaults to the current thread. */
  readonly work?: TreeWorker
  /** Largest decoder window allowed, in bits. Defaults to 24. */
  readonly lgwinMax?: 24 | 27
  /** Supplies the keys of private cores. By default every core is public. */
  readonly cipherOf?: CipherLookup
  /** A corestore shared with the embedding app. It is left open. */
  readonly corestore?: object
  /**
   * Required if an app shares the store or the connections. Returns the keys of the static cores
   * that may be served. Nothing else but the feeds is then replicated.
   */
  readonly ownCores?: () => readonly Bytes[]
  /** Finds the installed folders that are served besides the cores. By default there are none. */
  readonly findFolders?: FolderLookup
}

export interface StoreSessionDeps extends FeedListeners {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  /** The swarm stream of each peer. */
  readonly streams: () => readonly object[]
  /** The data connection for a swarm stream, or null. Calling this starts one if needed. */
  readonly dataOf: (stream: object) => object | null
  /** Whether the peer on this stream has low upload priority. */
  readonly isLast: (stream: object) => boolean
  /** A core that a peer asked for could not be opened. */
  readonly onServeError: (error: unknown) => void
}

/** An open corestore and the components built on it. Replaced when the store is reopened. */
export class StoreSession {
  readonly cores: CoreManager
  readonly feedSet: FeedSet
  readonly trees: StaticCores
  readonly #resources: readonly Closable[]
  readonly #ownCores: StoreOptions['ownCores']
  readonly #ownReplication: OwnCoreReplication | null

  private constructor(deps: StoreSessionDeps, options: StoreOptions, handle: CorestoreHandle) {
    const { clock, streams, isLast, onServeError } = deps
    const { disk, folder, mirrors, seed = 'full', stallMs = 60 * SECOND } = options
    const own = new Map<string, Bytes>()
    const cores = new CoreManager(handle.corestore, {
      servesAll: seed !== 'off',
      onServeError,
      isOwn: (discoveryKey) => options.corestore === undefined || own.has(toHex(discoveryKey))
    })
    this.cores = cores
    this.#ownCores = options.ownCores
    const isShared = (options.corestore ?? options.ownCores) !== undefined
    this.#ownReplication = isShared ? new OwnCoreReplication(cores, own) : null
    const bytesPerSecond = options.uploadBytesPerSecond ?? Infinity
    const throttle = new UploadThrottle(clock, cores, { bytesPerSecond, isLast })
    const shared = { ...deps, disk, cores }
    this.feedSet = new FeedSet({
      ...shared,
      folder: `${folder}/feeds`,
      withinMs: Math.min(stallMs, 30 * SECOND),
      hasPeers: () => streams().length > 0
    })
    const { work = inlineTreeWorker(disk), lgwinMax = 24, cipherOf = async () => null } = options
    const seeding = {
      seed,
      ticket: options.ticket ?? null,
      bytesMax: options.seedBytesMax ?? Infinity
    }
    const settings = { folder, mirrors, work, lgwinMax, cipherOf, stallMs, seeding }
    this.trees = new StaticCores({ ...shared, ...settings, journal: `${folder}/feeds/building` })
    const parts = [this.trees.presence, this.feedSet, throttle]
    // Closing an app's store is left to the app, so the sessions on it are closed one by one.
    this.#resources =
      this.#ownReplication === null
        ? [...parts, handle]
        : [this.#ownReplication, ...parts, cores.passiveStore, handle]
  }

  /** Throws the errors of `ReleaseStore.start`, leaving nothing open. */
  static async open(deps: StoreSessionDeps, options: StoreOptions): Promise<StoreSession> {
    const session = new StoreSession(deps, options, await openCorestore(deps.log, options))
    try {
      await session.feedSet.open()
      await session.trees.open()
    } catch (error) {
      await session.close().catch(inBackground)
      throw error
    }
    return session
  }

  /** Replicates over a connection. On a data connection, cores are opened only on demand. */
  replicate(stream: object, isData: boolean): void {
    if (this.#ownReplication !== null) this.#ownReplication.add(stream, isData)
    else if (isData) this.cores.passiveStore.replicate(stream)
    else this.cores.store.replicate(stream)
  }

  /** Forgets a connection that has closed, or ends replication on an app's connection. */
  detach(stream: object): void {
    this.#ownReplication?.remove(stream)
  }

  /** Replaces the feeds being read. It is called after every new statement, and so reads `ownCores`. */
  async openFeeds(keys: readonly Bytes[]): Promise<void> {
    this.#ownReplication?.include([...keys, ...(this.#ownCores?.() ?? [])])
    await this.feedSet.openFeeds(keys)
    this.#ownReplication?.offer(keys)
  }

  /** Closes every component, then throws the first failure, if any. */
  async close(): Promise<void> {
    let firstError: unknown = null
    for (const resource of this.#resources) {
      try {
        await resource.close()
      } catch (error) {
        firstError ??= error
      }
    }
    if (firstError !== null) throw firstError
  }
}

interface CorestoreHandle extends Closable {
  readonly corestore: Corestore
}

async function openCorestore(log: Log, options: StoreOptions): Promise<CorestoreHandle> {
  const { corestore: shared, cache, disk, folder } = options
  if (shared !== undefined) {
    // Typed as `object` so that the public types do not depend on corestore.
    const corestore = (shared as Corestore).session()
    return { corestore, close: async () => await corestore.close() }
  }
  try {
    return await tryOpen(options)
  } catch (cause) {
    const error = translateStoreError(cause, 'open the core store')
    if (options.movable === true && errorCode(cause) === 'DEVICE_FILE') {
      await disk.remove(`${folder}/cores/CORESTORE`)
      return await openCorestore(log, { ...options, movable: false })
    }
    const isBroken = isOtaError(error, 'INTERNAL') || isOtaError(error, 'STORE_MOVED')
    if (cache !== true || !isBroken || isHostFault(error)) throw error
    log('store-reset', { text: error.message })
    await clearCache(options)
    return await tryOpen(options)
  }
}

/** Deletes all cores. A folder that is a mount point cannot be removed, so it is emptied. */
export async function clearCache({ disk, folder }: StoreOptions): Promise<void> {
  const cores = `${folder}/cores`
  try {
    await disk.remove(cores)
  } catch (error) {
    if (!isOtaError(error) || error.facts['errno'] !== 'EBUSY') throw error
    for (const name of await disk.list(cores)) await disk.remove(`${cores}/${name}`)
  }
}

async function tryOpen({
  folder,
  writeBufferBytes = 4 * MIB
}: StoreOptions): Promise<CorestoreHandle> {
  // By default, each compaction copies a quarter of all blocks. Cores are written and deleted whole,
  // so most files become empty without that.
  const settings = { writeBufferSize: writeBufferBytes, blobGarbageCollectionAgeCutOff: 0.01 }
  const corestore = new Corestore(Hypercore.defaultStorage(`${folder}/cores`, settings))
  try {
    await corestore.ready()
  } catch (error) {
    // Release the lock, but report the original error.
    await closeStore(corestore).catch(inBackground)
    // A device file that could not be written keeps its lock, even when it is closed.
    await corestore.storage.deviceFile?.lock?.close()
    throw error
  }
  return { corestore, close: async () => await closeStore(corestore) }
}
