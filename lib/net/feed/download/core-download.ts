/**
 * Downloads the requested blocks of one core (a hypercore with a release's files) from peers, or from mirrors
 * if peers stall. A route is one way to get those files, such as a patch; with another left, timeouts are
 * shorter.
 */

import type Hypercore from 'hypercore'
import { assert } from '../../../core/base/assert.ts'
import type { Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { MIB, SECOND } from '../../../core/base/units.ts'
import type { CoreRef } from '../../../core/records/authority/release.ts'
import { cryptBlock, type CoreCipher } from '../../../core/trust/private/core-cipher.ts'
import { onceClosed } from '../core-manager.ts'
import { MirrorFallback } from '../mirror/mirror-fallback.ts'
import type { MirrorSet } from '../mirror/mirror-set.ts'
import { BlockScheduler } from '../peers/block-scheduler.ts'
import { PeerSelector, type PeerSelectorDeps } from '../peers/peer-selector.ts'
import { translateStoreError, withStoreErrors } from '../store-errors.ts'

const maxCacheBytes = 8 * MIB

/**
 * Caches downloaded blocks until they are read, which saves a sequential reader the disk access.
 * When full it evicts the highest indices, which remain available on disk.
 */
export class BlockCache {
  readonly #unread = new Map<number, Bytes>()
  #bytes = 0
  /** The last block read. Patches are read in small pieces, so it is often needed again. */
  #last: { readonly index: number; readonly block: Bytes } | null = null

  put(index: number, block: Bytes): void {
    this.#evict(index)
    this.#unread.set(index, block)
    this.#bytes += block.byteLength
    while (this.#bytes > maxCacheBytes) this.#evict(Math.max(...this.#unread.keys()))
  }

  /** Returns null on a cache miss. */
  read(index: number): Bytes | null {
    if (this.#last?.index === index) return this.#last.block
    const block = this.#unread.get(index)
    if (block === undefined) return null
    this.#evict(index)
    this.setLastRead(index, block)
    return block
  }

  /** Caches a block that was just read. */
  setLastRead(index: number, block: Bytes): void {
    this.#last = { index, block }
  }

  #evict(index: number): void {
    this.#bytes -= this.#unread.get(index)?.byteLength ?? 0
    this.#unread.delete(index)
  }
}

const pollIntervalMs = 250
/** Stall timeout when another route is available. */
const routeStallMs = 15 * SECOND
/** Shorter stall timeout once all peers were tried and none advertises a missing block. */
const unavailableStallMs = 2 * SECOND
/** Longer than that, so that the other routes of the cores are tried before `onStalled` is called. */
const sourcelessMs = 5 * SECOND

export interface CoreDownloadDeps extends Omit<PeerSelectorDeps, 'onBroken'> {
  /** The download fails if no block arrives for this long. Received blocks are kept. */
  readonly stallMs: number
  /** The fallback for when no peer delivers. */
  readonly mirrors: MirrorSet | undefined
}

export interface CoreDownloadOptions {
  readonly ref: CoreRef
  readonly signal: AbortSignal | undefined
  /** Called with the size of each received block, and with 0 on each poll. */
  readonly onBytes: (bytes: number) => void
  /** The core was deleted or replaced during the download. */
  readonly onEvicted: () => void
  readonly onStalled?: (() => void) | undefined
}

/** Progress on the currently requested blocks. */
export interface DownloadStatus {
  readonly blocks: number
  readonly blocksNeeded: number
  /** Bytes still to download, estimated from the average block size. */
  readonly bytesLeft: number
  readonly peers: number
}

interface BlockRequest {
  readonly index: number
  readonly sinceMs: number
  /** Timeout for this wait, even if other blocks keep arriving. */
  readonly withinMs: number
  readonly promise: Promise<Bytes>
  readonly reject: (error: unknown) => void
  readonly resolve: (block: Bytes) => void
}

export class CoreDownload {
  /** Set for a private core. `block` then decrypts; the store keeps the ciphertext. */
  cipher: CoreCipher | null = null
  readonly #deps: CoreDownloadDeps
  readonly #core: Hypercore
  readonly #options: CoreDownloadOptions
  readonly #peerSelector: PeerSelector
  readonly #scheduler: BlockScheduler
  readonly #cache = new BlockCache()
  readonly #waiters = new Set<BlockRequest>()
  readonly #mirrorFallback: MirrorFallback | null
  /** Arrival time of the last block from any source, and of the last from a peer. */
  #lastBlockMs: number
  #lastPeerBlockMs: number
  readonly #onAbort = (): void => this.stop(this.#options.signal?.reason)
  #cancelPoll: () => void = noop
  #needed = 0
  #received = 0
  #averageBlockBytes = 0
  #isLastRoute = true
  #isPolling = false
  #stopError: unknown = null
  #closed = false

  /** `core` must be ready. `close` closes it. */
  constructor(deps: CoreDownloadDeps, core: Hypercore, options: CoreDownloadOptions) {
    this.#deps = deps
    this.#core = core
    this.#options = options
    this.#lastBlockMs = this.#lastPeerBlockMs = deps.clock.steadyMs()
    const onStoreError = (error: unknown): void => this.stop(error)
    this.#peerSelector = new PeerSelector({ ...deps, onBroken: onStoreError }, core)
    const onBlock = (index: number, block: Bytes): void => {
      this.#scheduler.markStored(index)
      this.#onBlock(index, block)
    }
    this.#scheduler = new BlockScheduler(
      {
        clock: deps.clock,
        isMigrated: (peer) => this.#peerSelector.isMigrated(peer),
        onBlock: (index, block, from) => {
          this.#lastPeerBlockMs = deps.clock.steadyMs()
          this.#peerSelector.recordBlock(from, block.byteLength)
          this.#onBlock(index, block)
        }
      },
      core
    )
    const events = { onBlock, onStoreError, onAlarm: deps.onAlarm }
    this.#mirrorFallback = deps.mirrors
      ? new MirrorFallback(deps.mirrors, options.ref, core, events)
      : null
    onceClosed(core, () => {
      if (!this.#closed) options.onEvicted()
    })
    if (options.signal?.aborted === true) this.#onAbort()
    options.signal?.addEventListener('abort', this.#onAbort, { once: true })
  }

  get status(): DownloadStatus {
    return {
      blocks: this.#needed - this.#scheduler.missing.size,
      blocksNeeded: this.#needed,
      bytesLeft: Math.round(this.#scheduler.missing.size * this.#averageBlockBytes),
      peers: this.#peerSelector.activePeers.length
    }
  }

  /** Number of blocks that have arrived. Those of a wait that timed out are still requested. */
  get received(): number {
    return this.#received
  }

  /** Set to false if another route to the tree remains, so that this one times out sooner. */
  set isLastRoute(isLast: boolean) {
    this.#isLastRoute = isLast
  }

  /**
   * Returns a block from disk or a peer, waiting at most `withinMs`. Throws `NO_PEERS`, `TIMEOUT`
   * or the abort reason.
   */
  async block(index: number, withinMs = Infinity): Promise<Bytes> {
    try {
      const inMemory = this.#cache.read(index) ?? (await this.waitForBlock(index, withinMs))
      if (inMemory !== null) return cryptBlock(this.cipher, index, inMemory)
      const block = await this.#core.get(index, { wait: false })
      assert(block !== null, 'a stored block can be read')
      this.#cache.setLastRead(index, block)
      return cryptBlock(this.cipher, index, block)
    } catch (error) {
      this.#options.signal?.throwIfAborted()
      throw translateStoreError(error, `fetch block ${index}`)
    }
  }

  /** Waits until a block is stored. Returns it only if it was downloaded. Throws like `block`. */
  async waitForBlock(index: number, withinMs = Infinity): Promise<Bytes | null> {
    this.#throwIfStopped()
    if (await this.#has(index)) return null
    const waiter = this.#addWaiter(index, withinMs)
    try {
      // The block may have arrived before the waiter was registered.
      if (await this.#has(index)) return null
      this.#throwIfStopped()
      return await waiter.promise
    } finally {
      this.#waiters.delete(waiter)
    }
  }

  /** Requests these blocks, given in ascending order. Use `block` to wait for each. */
  async request(blocks: readonly number[], average: number): Promise<void> {
    const missing = await this.missing(blocks)
    if (this.#closed || this.#stopError !== null) return
    this.#needed = blocks.length
    this.#averageBlockBytes = average
    if (missing.length > 0) this.#start()
    this.#scheduler.want(missing, average)
  }

  /** Returns those of `blocks` that are not stored. */
  async missing(blocks: readonly number[]): Promise<readonly number[]> {
    const missing: number[] = []
    for (const index of blocks) if (!(await this.#has(index))) missing.push(index)
    return missing
  }

  /** Stops requesting and rejects all waiters with `error`. */
  stop(error: unknown): void {
    this.#stopError ??= error
    this.#scheduler.close()
    for (const waiter of this.#waiters) waiter.reject(error)
    this.#waiters.clear()
  }

  async close(): Promise<void> {
    this.#closed = true
    this.#options.signal?.removeEventListener('abort', this.#onAbort)
    this.#cancelPoll()
    this.#mirrorFallback?.close()
    this.#scheduler.close()
    await this.#core.close()
  }

  #throwIfStopped(): void {
    if (this.#stopError !== null) throw this.#stopError
  }

  async #has(index: number): Promise<boolean> {
    return await withStoreErrors('inspect a core', async () => await this.#core.has(index))
  }

  /** Starts peer selection. Deferred until a block is actually missing. */
  #start(): void {
    if (this.#isPolling || this.#closed || this.#stopError !== null) return
    this.#isPolling = true
    this.#peerSelector.start()
    this.#poll()
  }

  #addWaiter(index: number, withinMs: number): BlockRequest {
    let [resolve, reject]: [BlockRequest['resolve'], BlockRequest['reject']] = [noop, noop]
    const promise = new Promise<Bytes>((onBlock, onError) => {
      resolve = onBlock
      reject = onError
    })
    // The promise is never awaited if the block turns out to be on disk.
    promise.catch(noop)
    const sinceMs = this.#deps.clock.steadyMs()
    const waiter: BlockRequest = { index, sinceMs, withinMs, promise, resolve, reject }
    this.#waiters.add(waiter)
    this.#start()
    this.#scheduler.wantFirst(index)
    return waiter
  }

  #poll(): void {
    if (this.#core.closing !== null) return
    this.#cancelPoll = this.#deps.clock.after(pollIntervalMs, () => this.#poll())
    this.#peerSelector.poll(this.#scheduler.missing, this.status.bytesLeft, this.#waiters.size > 0)
    this.#scheduler.poll()
    this.#pollMirrors()
    this.#expireWaiters(this.#deps.clock.steadyMs())
    this.#options.onBytes(0)
    if (this.#lacksSource(this.#deps.clock.steadyMs())) this.#options.onStalled?.()
  }

  #lacksSource(nowMs: number): boolean {
    const late = [...this.#waiters].filter(
      ({ sinceMs }) => nowMs - Math.max(sinceMs, this.#lastBlockMs) >= sourcelessMs
    )
    const blocks = new Set(late.map(({ index }) => index))
    return this.#mirrorFallback?.isBusy !== true && this.#peerSelector.isUnavailable(blocks)
  }

  #pollMirrors(): void {
    if (this.#mirrorFallback === null) return
    const missing = new Set(this.#scheduler.missing)
    for (const { index } of this.#waiters) missing.add(index)
    const idleMs = this.#deps.clock.steadyMs() - this.#lastPeerBlockMs
    const hasPeers = this.#peerSelector.activePeers.length > 0
    this.#mirrorFallback.poll(missing, { idleMs, hasPeers })
  }

  /** Called once a block is stored. */
  #onBlock(index: number, block: Bytes): void {
    this.#lastBlockMs = this.#deps.clock.steadyMs()
    this.#received += 1
    this.#cache.put(index, block)
    this.#options.onBytes(block.byteLength)
    for (const waiter of this.#waiters) if (waiter.index === index) waiter.resolve(block)
  }

  #expireWaiters(nowMs: number): void {
    const limitMs = this.#stallTimeoutMs()
    for (const waiter of this.#waiters) {
      const isLate = nowMs - waiter.sinceMs >= waiter.withinMs
      if (!isLate && nowMs - Math.max(waiter.sinceMs, this.#lastBlockMs) < limitMs) continue
      this.#waiters.delete(waiter)
      waiter.reject(this.#timeoutError(Math.min(limitMs, waiter.withinMs)))
    }
  }

  /** Without any peers another route would do no better, so the full timeout applies. */
  #stallTimeoutMs(): number {
    const { stallMs } = this.#deps
    if (this.#isLastRoute || this.#peerSelector.activePeers.length === 0) return stallMs
    if (this.#mirrorFallback?.isBusy === true) return stallMs
    return Math.min(
      stallMs,
      this.#peerSelector.isUnavailable(this.#scheduler.missing) ? unavailableStallMs : routeStallMs
    )
  }

  #timeoutError(limitMs: number): OtaError {
    const seconds = limitMs / SECOND
    if (this.#peerSelector.hadPeer) {
      return new OtaError('TIMEOUT', `no peer sent a missing block within ${seconds} s`)
    }
    return new OtaError('NO_PEERS', `no connected peer had the core within ${seconds} s`, {
      hint: 'stay connected: the download will be retried'
    })
  }
}
