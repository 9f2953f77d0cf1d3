import type Corestore from 'corestore'
import type { BlockMessage, HypercorePeer, InnerCore } from 'hypercore'
import type { Clock } from '../base/ports.ts'
import { KIB, SECOND } from '../base/units.ts'
import { inBackground } from '../base/life.ts'

/** How often it is looked whether more may be sent. */
const lookEveryMs = 50
/** After a pause so much goes out at once: one block of the largest kind. */
const burstBytes = 256 * KIB
/** Who is served last waits until nobody else has asked for so long, and no longer than that. */
const quietMs = SECOND
const waitMsMax = 5 * SECOND

interface Waiting {
  readonly message: BlockMessage
  readonly sinceMs: number
}

interface Asker {
  readonly serve: (message: BlockMessage) => Promise<void>
  readonly queue: Waiting[]
}

interface Next {
  readonly peer: HypercorePeer
  readonly asker: Asker
  readonly message: BlockMessage
}

export interface UploadOptions {
  /** Of static cores, to all peers together; `Infinity`: no limit. */
  readonly bytesPerSecond: number
  /** Whether the peer at the end of this connection comes after all others. */
  readonly isLast: (stream: object) => boolean
}

/**
 * Holds what static cores send to so many bytes per second, and has peers that run an old release
 * wait for the others. Hypercore has no limit of its own and no pause for one channel; here a
 * request for a block waits before it is looked at, and askers take turns. Nothing is held on the
 * wire, so gossip on the same connection is not slowed, and statements in feeds are never held.
 */
export class Uploads {
  readonly #clock: Clock
  readonly #options: UploadOptions
  readonly #isLimited: boolean
  readonly #askers = new Map<HypercorePeer, Asker>()
  /** When somebody asked last who need not wait for others. */
  #othersMs = -Infinity
  #tokens: number
  #countedMs: number
  #cancel: (() => void) | null = null
  #isServing = false
  #closed = false

  constructor(clock: Clock, store: Corestore, options: UploadOptions) {
    this.#clock = clock
    this.#options = options
    this.#isLimited = Number.isFinite(options.bytesPerSecond)
    this.#tokens = this.#isLimited ? burstBytes : Infinity
    this.#countedMs = clock.steadyMs()
    store.watch((core) => this.#hold(core))
  }

  close(): void {
    this.#closed = true
    this.#cancel?.()
    this.#askers.clear()
  }

  /* oxlint-disable no-underscore-dangle -- hypercore's own names; `test/contract` holds them */
  #hold(core: InnerCore): void {
    const { replicator } = core
    const addPeer = replicator._addPeer.bind(replicator)
    replicator._addPeer = (peer) => {
      this.#holdPeer(core, peer)
      addPeer(peer)
    }
    const noteUpload = replicator._onupload.bind(replicator)
    replicator._onupload = (index, bytes, peer) => {
      if (isStatic(core)) this.#tokens -= bytes
      noteUpload(index, bytes, peer)
    }
  }
  /* oxlint-enable no-underscore-dangle */

  #holdPeer(core: InnerCore, peer: HypercorePeer): void {
    const serve = peer.onrequest.bind(peer)
    const cancel = peer.oncancel.bind(peer)
    const queue: Waiting[] = []
    const onrequest = async (message: BlockMessage): Promise<void> => {
      if (message.block === null || !isStatic(core)) return await serve(message)
      const sinceMs = this.#clock.steadyMs()
      const isLast = this.#options.isLast(peer.stream)
      if (!isLast) this.#othersMs = sinceMs
      if (!isLast && !this.#isLimited) return await serve(message)
      queue.push({ message, sinceMs })
      this.#askers.set(peer, { serve, queue })
      this.#pump()
    }
    const oncancel = (message: { readonly request: number }): void => {
      const at = queue.findIndex((waiting) => waiting.message.id === message.request)
      if (at !== -1) queue.splice(at, 1)
      cancel(message)
    }
    // Its channel calls both by name.
    Object.assign(peer, { onrequest, oncancel })
  }

  #pump(): void {
    if (this.#closed || this.#isServing || this.#askers.size === 0) return
    this.#refill()
    if (this.#tokens > 0) this.#serveOne().catch(inBackground)
    else this.#pumpLater()
  }

  #pumpLater(): void {
    this.#cancel ??= this.#clock.after(lookEveryMs, () => {
      this.#cancel = null
      this.#pump()
    })
  }

  /** One at a time: how large a block is shows only once it is sent. */
  async #serveOne(): Promise<void> {
    this.#isServing = true
    try {
      const next = this.#next()
      await next?.asker.serve(next.message).catch((error: unknown) => {
        // As the connection would have it from hypercore itself: too many requests make no sense.
        next.peer.stream.destroy(error)
      })
    } finally {
      this.#isServing = false
    }
    if (this.#next(false) === null) this.#pumpLater()
    else this.#pump()
  }

  /** The next asker in turn whose connection takes more; what is gone is forgotten. */
  #next(take = true): Next | null {
    let last: HypercorePeer | null = null
    for (const [peer, { queue }] of Array.from(this.#askers)) {
      const [waiting] = queue
      if (peer.removed || waiting === undefined) this.#askers.delete(peer)
      else if (!peer.protomux.drained) continue
      else if (!this.#options.isLast(peer.stream)) return this.#take(peer, take)
      else if (this.#mayGo(waiting)) last ??= peer
    }
    return last === null ? null : this.#take(last, take)
  }

  /** An old peer is served last, and never cut off. */
  #mayGo({ sinceMs }: Waiting): boolean {
    const nowMs = this.#clock.steadyMs()
    return nowMs >= this.#othersMs + quietMs || nowMs >= sinceMs + waitMsMax
  }

  #take(peer: HypercorePeer, take: boolean): Next | null {
    const asker = this.#askers.get(peer)
    const [waiting] = asker?.queue ?? []
    if (asker === undefined || waiting === undefined) return null
    if (take) {
      asker.queue.shift()
      this.#askers.delete(peer)
      this.#askers.set(peer, asker)
    }
    return { peer, asker, message: waiting.message }
  }

  #refill(): void {
    if (!this.#isLimited) return
    const nowMs = this.#clock.steadyMs()
    const more = ((nowMs - this.#countedMs) * this.#options.bytesPerSecond) / SECOND
    this.#tokens = Math.min(burstBytes, this.#tokens + more)
    this.#countedMs = nowMs
  }
}

/** Nobody can append to it: a tree core or a patch core. */
function isStatic({ header }: InnerCore): boolean {
  return (header?.manifest?.prologue ?? null) !== null
}
