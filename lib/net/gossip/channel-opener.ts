import type { Connection } from 'hyperswarm'
import Protomux from 'protomux'
import type { Bytes } from '../../core/base/bytes.ts'
import { noop } from '../../core/base/noop.ts'
import type { Clock } from '../../core/base/ports.ts'
import { TokenBucket } from '../../core/base/token-bucket.ts'
import { SECOND } from '../../core/base/units.ts'
import { gossipProtocol } from './channel.ts'

/** A new channel resets the peer's rate limits, so a peer must not open one after another. */
const openings = { burst: 4, perSecond: 1 }
/** The interval at which a channel that another subscription holds is tested again. */
const busyRetryMs = SECOND

/**
 * Decides when a connection gets a gossip channel. An app's connection outlives its subscriptions,
 * and the end that is not subscribed rejects the channel. So each end opens one when it becomes
 * ready, and answers whenever the other end does.
 */
export class ChannelOpener {
  readonly #clock: Clock
  readonly #stream: Connection
  readonly #mux: Protomux
  readonly #name: { readonly protocol: string; readonly id: Bytes }
  readonly #begin: () => void
  readonly #bucket: TokenBucket
  #cancelRetry: () => void = noop
  #isPaired = false
  #isClosed = false

  /** `begin` creates and opens the channel before it returns, or declines by doing nothing. */
  constructor(clock: Clock, stream: Connection, network: Bytes, begin: () => void) {
    this.#clock = clock
    this.#stream = stream
    this.#mux = Protomux.from(stream)
    this.#name = { protocol: gossipProtocol, id: network }
    this.#begin = begin
    this.#bucket = new TokenBucket(clock, openings.burst, openings.perSecond)
  }

  open(): void {
    this.#cancelRetry()
    if (this.#isClosed || this.#stream.destroyed) return
    if (this.#mux.opened(this.#name)) return this.openAfter(busyRetryMs)
    this.#mux.pair(this.#name, () => this.open())
    this.#isPaired = true
    if (this.#bucket.take()) this.#begin()
    else this.openAfter(this.#bucket.waitMs())
  }

  /** The peer can still open the channel sooner. */
  openAfter(delayMs: number): void {
    this.#cancelRetry()
    if (!this.#isClosed) this.#cancelRetry = this.#clock.after(delayMs, () => this.open())
  }

  close(): void {
    this.#isClosed = true
    this.#cancelRetry()
    if (this.#isPaired) this.#mux.unpair(this.#name)
    this.#isPaired = false
  }
}
