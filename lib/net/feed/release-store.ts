/**
 * Stores and exchanges data as hypercores, or "cores". A core is a list of blocks under a Merkle
 * tree, so each block can be fetched from any peer and verified by itself, as in BitTorrent. There
 * are two kinds:
 *
 * - A feed is a core to which one signer appends statements.
 * - A static core never changes, and holds a release's files or patches. Its key is a hash of its
 *   content, so the signatures on the release cover every block.
 */
import type { HypercorePeer } from 'hypercore'
import { assert } from '../../core/base/assert.ts'
import { errorMessage, isOtaError, OtaError } from '../../core/base/errors.ts'
import { MIB, SECOND } from '../../core/base/units.ts'
import { toHex, type Bytes } from '../../core/base/bytes.ts'
import { noop } from '../../core/base/noop.ts'
import type { Clock, Random, Log } from '../../core/base/ports.ts'
import { inBackground, Resource } from '../../core/base/resource.ts'
import { inlineTreeWorker } from '../../core/artifact/tree-worker.ts'
import type { Pack } from '../../core/artifact/pack.ts'
import type { PatchPack } from '../../core/artifact/patch/pack-patches.ts'
import type { Artifact, CoreRef } from '../../core/records/authority/release.ts'
import type { KeyPair } from '../../core/trust/keys.ts'
import { cryptBlocks, type CoreCipher } from '../../core/trust/private/core-cipher.ts'
import {
  isHostFault,
  isStoreCorrupt,
  isStoreFull,
  StoreFault,
  translateStoreError
} from './store-errors.ts'
import type { BlockListener, FeedView, AlarmListener } from './signer-feeds/feed-set.ts'
import {
  clearCache,
  StoreSession,
  type StoreOptions,
  type StoreSessionDeps
} from './store-session.ts'
import type { OwnFeed } from './signer-feeds/own-feed.ts'
import type { FetchCoreOptions } from './download/active-downloads.ts'
import { FolderExchange } from './folders/folder-exchange.ts'
import type { FetchTreeOptions, RebuildResult, StaticCores } from './static-cores.ts'
import { storedBlocks, withStoredBlocks, type BlockUser } from './stored-blocks.ts'

const diskCheckIntervalMs = 30 * SECOND
/** Below this much free space a write may have failed, after which the storage rejects all. */
const fullBytes = 4 * MIB
/** Free space required before the store is reopened. */
const reopenFreeBytes = 32 * MIB

/** Both close the storage and open it again. `recreate` deletes its files in between. */
type Recovery = 'reopen' | 'recreate'

/** What replication needs to know about the peer on a stream. */
interface StreamPeer {
  /** The peer's swarm key, and the id of the network. Without them, only cores are exchanged. */
  readonly key?: Bytes
  readonly network?: Bytes
  /** False for a peer that cannot be relied on for a copy, such as a short-lived program. */
  readonly seeds?: boolean
  /** The peer runs an old release and is served after the others. */
  readonly isBehind: boolean
  /** This stream is the peer's data connection. Defaults to false. */
  readonly isData?: boolean
  /** Returns the peer's data connection, or null. Starts one if possible. */
  readonly data?: () => object | null
  /** Calls `fn` if replication must end although the connection stays open. */
  readonly onDetach?: (fn: () => void) => void
}

/** Unwraps a connection to its Noise stream, by which hypercore identifies it. */
function unwrapNoise(stream: object): object {
  const { noiseStream } = stream as { readonly noiseStream?: object }
  return noiseStream ?? stream
}

interface ClosingStream {
  once(event: 'close' | 'error', fn: (error?: unknown) => void): unknown
  off(event: 'close' | 'error', fn: (error?: unknown) => void): unknown
}

/** Null if the error is not the store's, or nothing is left to try. */
function nextRecovery(error: unknown, tried: Recovery | null): Recovery | null {
  if (tried === 'recreate') return null
  if (isStoreCorrupt(error)) return 'recreate'
  if (!(error instanceof StoreFault)) return null
  if (tried === null) return 'reopen'
  return isHostFault(error) ? null : 'recreate'
}

/**
 * The interface through which the rest of Upswell uses hypercore. The store opens no connections:
 * the owner of the swarm passes each connection to `replicate`.
 */
export class ReleaseStore extends Resource {
  readonly #deps: StoreSessionDeps
  readonly #options: StoreOptions
  readonly #streams = new Set<object>()
  readonly #peers = new WeakMap<object, StreamPeer>()
  readonly #folders: FolderExchange
  #session: StoreSession | null = null
  #feedKeys: readonly Bytes[] = []
  /** A write failed, or may have failed, because the disk was full. */
  #wasFull = false
  /** The session has been stopped, and its replacement is not open yet. */
  #isDown = false
  #openError: OtaError | null = null
  #reopening: Promise<void> | null = null
  #cancelDiskCheck: () => void = noop

  constructor(clock: Clock, random: Random, log: Log, options: StoreOptions) {
    super()
    this.#options = options
    this.#deps = {
      clock,
      random,
      log,
      blockListeners: new Set(),
      alarmListeners: new Set(),
      streams: () => [...this.#streams].filter((stream) => !this.#isData(stream)),
      dataOf: (stream) => this.#peers.get(unwrapNoise(stream))?.data?.() ?? null,
      isLast: (stream) => this.#peers.get(stream)?.isBehind === true,
      onServeError: (error) => {
        if (!this.#resetIfCorrupt(error)) log('store-error', { text: errorMessage(error) })
      }
    }
    const { disk, work = inlineTreeWorker(disk), findFolders = async () => null } = options
    const cipherOf = (core: CoreRef): Promise<CoreCipher | null> => this.cipherOf(core)
    const deps = { clock, random, log, disk, work, cipherOf, folder: `${options.folder}/partial` }
    this.#folders = new FolderExchange(deps, findFolders)
  }

  /**
   * Throws `LOCKED` if another process has the store open, `STORE_MOVED` for a copied store that is
   * not a cache, `NO_SPACE` or `INTERNAL`. With `opensLate` it throws only `LOCKED`.
   */
  protected override async start(): Promise<void> {
    this.own({ close: redirectHypercoreLogs(this.#deps.log) })
    await this.#openSession().catch((error: unknown) => {
      if (this.#options.opensLate !== true || !isOtaError(error) || error.code === 'LOCKED')
        throw error
      this.#isDown = true
      this.#deps.log('store-error', { text: error.message })
    })
    this.own({
      close: async () => {
        this.#cancelDiskCheck()
        await this.#reopening?.catch(inBackground)
        await this.#session?.close()
      }
    })
    this.own(this.#folders)
    if (this.#isCache) this.#scheduleDiskCheck()
  }

  /** Why the storage could not be opened; null once it is open. */
  get openError(): OtaError | null {
    return this.#openError
  }

  async #openSession(): Promise<StoreSession> {
    const { disk, folder } = this.#options
    try {
      await disk.makeFolder(`${folder}/feeds`)
      this.#session = await StoreSession.open(this.#deps, this.#options)
    } catch (cause) {
      const error = translateStoreError(cause, 'open the core store')
      if (isOtaError(error)) this.#openError = error
      throw error
    }
    this.#openError = null
    return this.#session
  }

  get #isCache(): boolean {
    return this.#options.cache === true && this.#options.corestore === undefined
  }

  #isData(stream: object): boolean {
    return this.#peers.get(unwrapNoise(stream))?.isData === true
  }

  #scheduleDiskCheck(): void {
    if (this.closing !== null) return
    this.#cancelDiskCheck = this.#deps.clock.after(diskCheckIntervalMs, () => {
      this.#checkDisk()
        .catch(inBackground)
        .finally(() => this.#scheduleDiskCheck())
        .catch(inBackground)
    })
  }

  async #checkDisk(): Promise<void> {
    const free = await this.#options.disk.freeBytes(this.#options.folder)
    if (free < fullBytes && !this.#wasFull) {
      this.#wasFull = true
      this.#deps.log('NO_SPACE', { folder: this.#options.folder, free })
    }
    if ((this.#wasFull || this.#isDown) && free >= reopenFreeBytes) await this.#recover('reopen')
  }

  /** After a failed write, for one, the storage rejects all others until it is reopened. */
  async #recover(recovery: Recovery): Promise<void> {
    this.#reopening ??= this.#reopen(recovery).finally(() => {
      this.#reopening = null
    })
    await this.#reopening
  }

  async #reopen(recovery: Recovery): Promise<void> {
    if (this.closing !== null) return
    const previous = this.#session
    this.#isDown = true
    await previous?.trees.stop(
      this.#wasFull
        ? new OtaError('NO_SPACE', 'the disk was full; reopening the store')
        : new OtaError('INCOMPLETE', 'the store failed; reopening it')
    )
    // Closing may fail to flush. The lost data can be fetched from peers.
    await previous?.close().catch(noop)
    if (recovery === 'recreate') await clearCache(this.#options)
    const session = await this.#openSession()
    this.#isDown = false
    this.#wasFull = false
    for (const stream of this.#streams) session.replicate(stream, this.#isData(stream))
    await session.openFeeds(this.#feedKeys)
    this.#deps.log('store-opened-anew', { folder: this.#options.folder })
  }

  /** Damage inside a table shows only when it is read. Returns whether the cache is recreated. */
  #resetIfCorrupt(cause: unknown): boolean {
    if (!this.#isCache || !isStoreCorrupt(cause)) return false
    this.#startRecovery('recreate', cause)
    return true
  }

  #startRecovery(recovery: Recovery, cause: unknown): void {
    if (this.#reopening !== null) return
    this.#deps.log(recovery === 'recreate' ? 'store-reset' : 'store-error', {
      text: errorMessage(cause)
    })
    this.#recover(recovery).catch(inBackground)
  }

  /**
   * Runs `action` after any pending recovery, and records a full disk. If a cache fails, the action
   * is repeated after reopening it, and then after recreating it.
   */
  async #withTrees<T>(
    action: (trees: StaticCores) => Promise<T>,
    tried: Recovery | null = null
  ): Promise<T> {
    if (this.#wasFull && this.#options.cache === true) await this.#checkDisk()
    if (this.#isDown) await this.#recover('reopen')
    await this.#reopening
    const session = this.#requireSession()
    try {
      return await action(session.trees)
    } catch (error) {
      if (this.closing !== null) throw translateStoreError(error, 'the store is closing')
      if (isStoreFull(error)) this.#wasFull = true
      if (!this.#isCache) throw error
      // A failed write can look like damage until the store is reopened, and space may be free again.
      if (this.#wasFull) {
        if (tried === null) await this.#checkDisk()
        if (this.#wasFull) throw error
        return await this.#withTrees(action, 'reopen')
      }
      // The recovery from another action's failure has interrupted this one.
      if (this.#isDown || session !== this.#session) return await this.#withTrees(action, tried)
      const recovery = nextRecovery(error, tried)
      if (recovery === null) throw error
      this.#startRecovery(recovery, error)
      return await this.#withTrees(action, recovery)
    }
  }

  /** Callers often abort and then close the store. The abort reason replaces the store's error. */
  async #download(
    { signal }: FetchCoreOptions,
    action: (trees: StaticCores) => Promise<void>
  ): Promise<void> {
    try {
      await this.#withTrees(action)
    } catch (error) {
      signal?.throwIfAborted()
      throw error
    }
  }

  /**
   * Replicates over a connection until it closes or is detached. Idempotent per stream.
   * `peer.isBehind` is read on each request to set its priority.
   */
  replicate(stream: object, peer?: StreamPeer): void {
    if (peer !== undefined) this.#peers.set(unwrapNoise(stream), peer)
    if (this.#streams.has(stream) || this.closing !== null) return
    const session = this.#isDown ? null : this.#requireSession()
    this.#streams.add(stream)
    // Every swarm connection is a duplex with this event.
    const closing = stream as ClosingStream
    const onError = (error: unknown): void => void this.#resetIfCorrupt(error)
    const detach = (): void => {
      closing.off('close', detach)
      closing.off('error', onError)
      this.#folders.remove(stream)
      if (this.#streams.delete(stream)) this.#session?.detach(stream)
    }
    closing.once('close', detach)
    closing.once('error', onError)
    peer?.onDetach?.(detach)
    session?.replicate(stream, this.#isData(stream))
    if (peer?.network !== undefined && peer.isData !== true) this.#folders.add(stream, peer.network)
  }

  /**
   * Replaces the set of feeds being read. Throws `OVER_LIMIT` for more than four. Forked or junk
   * feeds stay closed and raise an alarm after each start.
   */
  async openFeeds(keys: readonly Bytes[]): Promise<void> {
    await this.#reopening?.catch(noop)
    try {
      if (!this.#isDown) await this.#requireSession().openFeeds(keys)
    } catch (error) {
      if (!this.#resetIfCorrupt(error)) throw error
    }
    this.#feedKeys = keys
  }

  /** Subscribes to the blocks of all feeds. The newest are read again at every start. */
  onBlock(listener: BlockListener): () => void {
    this.#deps.blockListeners.add(listener)
    return () => this.#deps.blockListeners.delete(listener)
  }

  /** Reads the feeds further back for as long as `isWanted` returns true. */
  readEarlier(isWanted: () => boolean): void {
    if (!this.#isDown) this.#session?.feedSet.readEarlier(isWanted)
  }

  onAlarm(listener: AlarmListener): () => void {
    this.#deps.alarmListeners.add(listener)
    return () => this.#deps.alarmListeners.delete(listener)
  }

  feeds(): readonly FeedView[] {
    return this.#openError === null ? this.#requireSession().feedSet.feeds() : []
  }

  /** Checks for truncated feeds now. This also runs every 30 seconds. */
  checkForForks(): void {
    this.#requireSession().feedSet.checkForForks()
  }

  /** The JSON proof stored for a denylisted feed, or null. */
  async proofAgainst(feed: Bytes): Promise<string | null> {
    return await this.#requireSession().feedSet.denylist.proof(feed)
  }

  /** Opens the feed that this key pair writes. Repeated calls return the same object. */
  async ownFeed(pair: KeyPair): Promise<OwnFeed> {
    return await this.#requireSession().feedSet.ownFeed(pair)
  }

  /** Stores the tree core of a packed folder for seeding. */
  async buildTreeCore(pack: Pick<Pack, 'core' | 'blocks'>): Promise<void> {
    await this.#withTrees(async (trees) => await trees.build(pack))
  }

  /** Stores a patch core for seeding. */
  async buildPatchCore(pack: Pick<PatchPack, 'core' | 'blocks'>): Promise<void> {
    await this.#withTrees(async (trees) => await trees.build(pack))
  }

  /**
   * Downloads a tree into `into`, trying the cheapest route first: a patch, a chain of patches,
   * chunks or the solid stream, and else a peer's folder. No peer is asked if local data suffices.
   * Received blocks are kept after an error. Throws `NO_PEERS`,
   * `TIMEOUT`, `HELD` if the download budget is exhausted, `NO_KEY`, the errors of `unpackTree`, or
   * the abort reason.
   */
  async fetchTree(artifact: Artifact, options: FetchTreeOptions): Promise<void> {
    await this.#folders.fetchTree(artifact, options, (attempt) =>
      this.#download(attempt, async (trees) => await trees.fetch(artifact, attempt))
    )
  }

  /**
   * Downloads and announces a whole core without unpacking it, for seeders. Throws `NO_PEERS`,
   * `TIMEOUT`, `NO_SPACE` or the abort reason. Received blocks are kept.
   */
  async fetchCore(core: CoreRef, options: FetchCoreOptions = {}): Promise<void> {
    await this.#download(options, async (trees) => await trees.fetchCore(core, options))
  }

  /**
   * Rebuilds the complete tree core from installed files for seeding. Returns `differs` if
   * the local encoder produces different bytes, and `sparse` if the seeding policy or quota
   * excludes the core; both leave the store unchanged. Throws `HASH_MISMATCH` if the folder is not
   * the signed tree. Its encoded `manifest` saves reading the files twice.
   */
  async rebuild(
    artifact: Artifact,
    folder: string,
    manifest: Bytes | null = null
  ): Promise<RebuildResult> {
    return await this.#withTrees(async (trees) => await trees.rebuild(artifact, folder, manifest))
  }

  async hasWhole(core: CoreRef): Promise<boolean> {
    return await this.#withTrees(async (trees) => await trees.isComplete(core))
  }

  /**
   * Number of connected peers with a complete copy of a core or feed. The first call starts
   * watching and returns 0.
   */
  holders(core: Pick<CoreRef, 'key' | 'blocks'>): number {
    return new Set(this.#coreHolders(core).map((peer) => toHex(peer.remotePublicKey))).size
  }

  /**
   * The swarm keys of the connected peers that seed a whole tree now, from its core or from a
   * folder. The first call starts asking and returns none.
   */
  seeders(artifact: Artifact): readonly Bytes[] {
    const streams = this.#coreHolders(artifact.tree).map(({ stream }): object => stream)
    const keys = [...streams, ...this.#folders.holders(artifact)].flatMap((stream) => {
      const { key, seeds = true } = this.#peers.get(unwrapNoise(stream)) ?? {}
      return key !== undefined && seeds ? [key] : []
    })
    return [...new Map(keys.map((key) => [toHex(key), key])).values()]
  }

  /** The steady time at which a peer has last downloaded from these cores. The first call starts watching. */
  lastUploadMs(cores: readonly CoreRef[]): number {
    for (const core of cores) this.#coreHolders(core)
    return this.#session?.trees.presence.uploadedMs ?? -Infinity
  }

  #coreHolders(core: Pick<CoreRef, 'key' | 'blocks'>): readonly HypercorePeer[] {
    if (this.#reopening !== null || this.#isDown) return []
    return this.#requireSession().trees.presence.holders(core)
  }

  /**
   * Returns when a peer offers a complete copy, at most once for each connection. It also returns
   * when the local copy is replaced or deleted, or `signal` aborts.
   */
  async waitForHolder(core: CoreRef, signal: AbortSignal): Promise<void> {
    await this.#withTrees(async (trees) => await trees.presence.waitForHolder(core, signal))
  }

  /** Yields the stored blocks of a core in order. Throws `INCOMPLETE` if one is missing. */
  blocks(core: CoreRef): AsyncIterable<Bytes> {
    return storedBlocks(this.#requireSession().cores, core)
  }

  /** Null for a public core. Throws `NO_KEY` if it is private and cannot be read here. */
  async cipherOf(core: CoreRef): Promise<CoreCipher | null> {
    return (await this.#options.cipherOf?.(core)) ?? null
  }

  /** Like `blocks`, but decrypts a private core. */
  async *plainBlocks(core: CoreRef): AsyncGenerator<Bytes> {
    yield* cryptBlocks(await this.cipherOf(core), this.blocks(core))
  }

  /** Like `blocks`, with random access during `use`. */
  async withBlocks<T>(core: CoreRef, use: BlockUser<T>): Promise<T> {
    return await withStoredBlocks(this.#requireSession().cores, core, use)
  }

  /** Deletes a tree or patch core. The space may not be reclaimed until the next release. */
  async drop(core: CoreRef): Promise<void> {
    await this.#withTrees(async (trees) => await trees.drop(core))
  }

  /** Deletes all other tree and patch cores, also incomplete ones. Returns their number. */
  async dropAllExcept(kept: readonly Pick<CoreRef, 'key'>[]): Promise<number> {
    return await this.#withTrees(async (trees) => await trees.dropAllExcept(kept))
  }

  #requireSession(): StoreSession {
    if (this.#openError !== null) throw this.#openError
    assert(this.#session !== null, 'the store is open')
    return this.#session
  }
}

// Hypercore reports conflicts with `console.log`, which would corrupt JSON output. While a store is
// open, its lines become log events. Other output passes through.

const prefix = '[hypercore] '

let activeCount = 0
let original: typeof console.log | null = null
const logs = new Set<Log>()

/** Returns a function that ends the redirection. The last one to end restores the console. */
function redirectHypercoreLogs(log: Log): () => void {
  /* oxlint-disable no-console -- replaced so that hypercore does not use it */
  if (activeCount === 0) {
    const print = console.log
    original = print
    console.log = (...parts: unknown[]) => {
      const [first] = parts
      if (typeof first !== 'string' || !first.startsWith(prefix)) return print(...parts)
      for (const logger of logs) logger('hypercore', { text: first.slice(prefix.length) })
    }
  }
  activeCount += 1
  logs.add(log)
  return () => {
    activeCount -= 1
    logs.delete(log)
    if (activeCount === 0 && original !== null) console.log = original
  }
  /* oxlint-enable no-console */
}
