import type { Socket } from 'node:net'
import { backoffMs } from '../../../core/base/backoff.ts'
import { equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { errorMessage, OtaError } from '../../../core/base/errors.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import type { GossipContext } from '../context.ts'
import { formatTcpPeer, type StaticPeer } from '../discovery/peer-address.ts'
import { TimerGroup } from '../timer-group.ts'
import type { NoiseStream } from './noise-stream.ts'

const connectMs = 10 * SECOND
const retryBackoff = { leastMs: SECOND, mostMs: 30 * SECOND }
/** A connection that ends sooner counts as a failed dial. One that hangs ends within a minute. */
const stableAfterMs = 2 * MINUTE

export interface TcpPeerFailure {
  /** `tcp://HOST:PORT#KEY`. */
  readonly address: string
  /** Why the last attempt to connect failed. */
  readonly error: string
}

export interface TcpDiallerDeps {
  /** Throws an error that gives the cause. */
  readonly dial: (peer: StaticPeer, signal: AbortSignal) => Promise<Socket>
  readonly handshake: (socket: Socket) => Promise<NoiseStream | null>
  readonly opened: (stream: NoiseStream, peer: StaticPeer) => void
  /** False for this node's own key, and while the peer is connected in any way. */
  readonly needsConnection: (key: Bytes) => boolean
  /** The time until a peer that refused this node may be dialled again. */
  readonly redialDelayMs: (key: Bytes) => number
}

interface Target {
  readonly peer: StaticPeer
  readonly address: string
  failures: number
  error: string | null
  /** When its current connection opened. */
  openedMs: number | null
  attempt: AbortController | null
}

type Context = Pick<GossipContext, 'clock' | 'random' | 'log'>

/** Keeps a connection to each configured TCP peer. One key may have several addresses. */
export class TcpDialler {
  readonly #context: Context
  readonly #deps: TcpDiallerDeps
  readonly #targets: readonly Target[]
  readonly #timers: TimerGroup
  /** By key. A second handshake would make the peer close the first connection. */
  readonly #handshakes = new Map<string, Socket>()
  #isRunning = false

  constructor(context: Context, peers: readonly StaticPeer[], deps: TcpDiallerDeps) {
    this.#context = context
    this.#deps = deps
    this.#timers = new TimerGroup(context.clock)
    const idle = { failures: 0, error: null, openedMs: null, attempt: null }
    this.#targets = peers.map((peer) => ({ peer, address: formatTcpPeer(peer), ...idle }))
  }

  /** The peers that are not connected, and could not be. */
  get failures(): readonly TcpPeerFailure[] {
    return this.#targets.flatMap(({ peer, address, error }) =>
      error !== null && this.#deps.needsConnection(peer.key) ? [{ address, error }] : []
    )
  }

  /** Dials every peer that is not connected now. */
  start(): void {
    this.#isRunning = true
    this.#timers.close()
    for (const target of this.#targets) this.#dial(target).catch(inBackground)
  }

  close(): void {
    this.#isRunning = false
    this.#timers.close()
    for (const { attempt } of this.#targets) attempt?.abort()
    for (const socket of this.#handshakes.values()) socket.destroy()
  }

  /** Call when any connection to this key has closed. */
  connectionClosed(key: Bytes): void {
    const nowMs = this.#context.clock.steadyMs()
    for (const target of this.#targets.filter(({ peer }) => equal(peer.key, key))) {
      if (target.openedMs === null || nowMs - target.openedMs >= stableAfterMs) target.failures = 0
      target.openedMs = null
      if (target.attempt === null) this.#scheduleRetry(target)
    }
  }

  #scheduleRetry(target: Target): void {
    if (!this.#isRunning) return
    target.failures += 1
    const spreadMs =
      backoffMs(target.failures, retryBackoff) * (1 - this.#context.random.next() / 2)
    const delayMs = Math.max(spreadMs, this.#deps.redialDelayMs(target.peer.key))
    this.#timers.once(target.address, delayMs, () => void this.#dial(target).catch(inBackground))
  }

  async #dial(target: Target): Promise<void> {
    const { peer, address } = target
    if (target.attempt !== null || !this.#deps.needsConnection(peer.key)) return
    if (this.#deps.redialDelayMs(peer.key) > 0) return this.#scheduleRetry(target)
    target.attempt = new AbortController()
    try {
      const stream = await this.#connect(peer, target.attempt)
      if (stream === null || stream.destroyed) return this.#scheduleRetry(target)
      target.error = null
      target.openedMs = this.#context.clock.steadyMs()
      this.#deps.opened(stream, peer)
    } catch (cause) {
      const error = errorMessage(cause)
      if (!this.#isRunning) return
      if (error !== target.error) this.#context.log('tcp-peer-failed', { address, error })
      target.error = error
      this.#scheduleRetry(target)
    } finally {
      target.attempt = null
    }
  }

  /** Returns null if the connection is no longer wanted. */
  async #connect(peer: StaticPeer, attempt: AbortController): Promise<NoiseStream | null> {
    const cancel = this.#context.clock.after(connectMs, () => attempt.abort())
    const socket = await this.#deps.dial(peer, attempt.signal).finally(cancel)
    const name = toHex(peer.key)
    if (!this.#isRunning || this.#handshakes.has(name) || !this.#deps.needsConnection(peer.key)) {
      socket.destroy()
      return null
    }
    this.#handshakes.set(name, socket)
    const stream = await this.#deps.handshake(socket)
    this.#handshakes.delete(name)
    if (stream === null) throw new OtaError('NO_PEERS', 'it does not answer as an Upswell peer')
    if (equal(stream.remotePublicKey, peer.key)) return stream
    stream.destroy()
    throw new OtaError('NO_PEERS', 'the peer there has another key; copy its address again')
  }
}
