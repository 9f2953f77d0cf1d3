import type { BlockMessage, HypercorePeer, InnerCore } from 'hypercore'
import type { Clock } from '../../core/base/ports.ts'
import { KIB, SECOND } from '../../core/base/units.ts'
import { inBackground } from '../../core/base/resource.ts'
import type { CoreManager } from './core-manager.ts'

const retryIntervalMs = 50
/** Token bucket size: one block of the maximum size. */
const burstBytes = 256 * KIB
/** Low-priority peers wait until the others have been quiet this long, up to `maxWaitMs`. */
const quietMs = SECOND
const maxWaitMs = 5 * SECOND

interface QueuedRequest {
  readonly message: BlockMessage
  readonly sinceMs: number
}

interface Requester {
  readonly serve: (message: BlockMessage) => Promise<void>
  readonly queue: QueuedRequest[]
}

interface NextRequest {
  readonly peer: HypercorePeer
  readonly requester: Requester
  readonly message: BlockMessage
}

export interface UploadOptions {
  /** Total limit for static cores. `Infinity` disables it. */
  readonly bytesPerSecond: number
  /** Whether the peer on this stream has low priority. */
  readonly isLast: (stream: object) => boolean
}

/**
 * Limits the upload rate of static cores and gives peers on old releases low priority. Hypercore
 * has no rate limit or per-channel pause, so incoming block requests are queued here and served
 * round-robin. The connection is never paused, so gossip and feeds are unaffected.
 */
export class UploadThrottle {
  readonly #clock: Clock
  readonly #options: UploadOptions
  readonly #isLimited: boolean
  readonly #requesters = new Map<HypercorePeer, Requester>()
  /** Time of the last request from a normal-priority peer. */
  #lastPriorityRequestMs = -Infinity
  #tokens: number
  #refilledMs: number
  #cancel: (() => void) | null = null
  #isServing = false
  #closed = false

  constructor(clock: Clock, cores: Pick<CoreManager, 'watch'>, options: UploadOptions) {
    this.#clock = clock
    this.#options = options
    this.#isLimited = Number.isFinite(options.bytesPerSecond)
    this.#tokens = this.#isLimited ? burstBytes : Infinity
    this.#refilledMs = clock.steadyMs()
    cores.watch((core) => this.#hookCore(core))
  }

  close(): void {
    this.#closed = true
    this.#cancel?.()
    this.#requesters.clear()
  }

  /* oxlint-disable no-underscore-dangle -- hypercore's own names; see the contract tests */
  #hookCore(core: InnerCore): void {
    const { replicator } = core
    const addPeer = replicator._addPeer.bind(replicator)
    replicator._addPeer = (peer) => {
      this.#hookPeer(core, peer)
      addPeer(peer)
    }
    const onUpload = replicator._onupload.bind(replicator)
    replicator._onupload = (index, bytes, peer) => {
      if (isStatic(core)) this.#tokens -= bytes
      onUpload(index, bytes, peer)
    }
  }
  /* oxlint-enable no-underscore-dangle */

  #hookPeer(core: InnerCore, peer: HypercorePeer): void {
    const serve = peer.onrequest.bind(peer)
    const cancel = peer.oncancel.bind(peer)
    const queue: QueuedRequest[] = []
    const onrequest = async (message: BlockMessage): Promise<void> => {
      // In a shared store, a core can stay in memory after the subscription has closed.
      if (this.#closed || message.block === null || !isStatic(core)) return await serve(message)
      const sinceMs = this.#clock.steadyMs()
      const isLowPriority = this.#options.isLast(peer.stream)
      if (!isLowPriority) this.#lastPriorityRequestMs = sinceMs
      if (!isLowPriority && !this.#isLimited) return await serve(message)
      queue.push({ message, sinceMs })
      this.#requesters.set(peer, { serve, queue })
      this.#pump()
    }
    const oncancel = (message: { readonly request: number }): void => {
      const index = queue.findIndex((request) => request.message.id === message.request)
      if (index !== -1) queue.splice(index, 1)
      cancel(message)
    }
    // The channel looks these handlers up on the peer for each message.
    Object.assign(peer, { onrequest, oncancel })
  }

  #pump(): void {
    if (this.#closed || this.#isServing || this.#requesters.size === 0) return
    this.#refill()
    if (this.#tokens > 0) this.#serveOne().catch(inBackground)
    else this.#pumpLater()
  }

  #pumpLater(): void {
    this.#cancel ??= this.#clock.after(retryIntervalMs, () => {
      this.#cancel = null
      this.#pump()
    })
  }

  /** Serves one request at a time, because a block's size is known only once it is sent. */
  async #serveOne(): Promise<void> {
    this.#isServing = true
    try {
      const next = this.#next()
      await next?.requester.serve(next.message).catch((error: unknown) => {
        // As hypercore would: it throws after too many invalid requests, ending the connection.
        next.peer.stream.destroy(error)
      })
    } finally {
      this.#isServing = false
    }
    if (this.#next(false) === null) this.#pumpLater()
    else this.#pump()
  }

  /** The next request whose connection is writable, round-robin. Prunes idle and closed peers. */
  #next(dequeue = true): NextRequest | null {
    let lowPriorityPeer: HypercorePeer | null = null
    for (const [peer, { queue }] of Array.from(this.#requesters)) {
      const [request] = queue
      if (peer.removed || request === undefined) this.#requesters.delete(peer)
      else if (!peer.protomux.drained) continue
      else if (!this.#options.isLast(peer.stream)) return this.#take(peer, dequeue)
      else if (this.#hasWaitedEnough(request)) lowPriorityPeer ??= peer
    }
    return lowPriorityPeer === null ? null : this.#take(lowPriorityPeer, dequeue)
  }

  /** Low-priority peers are delayed but never starved. */
  #hasWaitedEnough({ sinceMs }: QueuedRequest): boolean {
    const nowMs = this.#clock.steadyMs()
    return nowMs >= this.#lastPriorityRequestMs + quietMs || nowMs >= sinceMs + maxWaitMs
  }

  #take(peer: HypercorePeer, dequeue: boolean): NextRequest | null {
    const requester = this.#requesters.get(peer)
    const [request] = requester?.queue ?? []
    if (requester === undefined || request === undefined) return null
    if (dequeue) {
      requester.queue.shift()
      this.#requesters.delete(peer)
      this.#requesters.set(peer, requester)
    }
    return { peer, requester, message: request.message }
  }

  #refill(): void {
    if (!this.#isLimited) return
    const nowMs = this.#clock.steadyMs()
    const gained = ((nowMs - this.#refilledMs) * this.#options.bytesPerSecond) / SECOND
    this.#tokens = Math.min(burstBytes, this.#tokens + gained)
    this.#refilledMs = nowMs
  }
}

/** Whether this is an immutable tree or patch core. */
function isStatic({ header }: InnerCore): boolean {
  return (header?.manifest?.prologue ?? null) !== null
}
