import { connect, type Socket } from 'node:net'
import { compare, equal } from '../../../core/base/bytes.ts'
import { errorMessage } from '../../../core/base/errors.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { HELLO_FEATURE } from '../../../core/records/frames/hello.ts'
import { FRAME } from '../../../core/records/frames/frame-numbers.ts'
import { encodeData } from '../../../core/records/frames/connection.ts'
import type { KeyPair } from '../../../core/trust/keys.ts'
import { TcpListener } from '../tcp/listener.ts'
import { openNoiseStream, type NoiseStream } from '../tcp/noise-stream.ts'
import { TimerGroup } from '../timer-group.ts'
import type { Peer } from '../peer.ts'
import type { GossipOptions } from '../options.ts'
import type { GossipContext } from '../context.ts'
import { ReadCoalescer } from './read-coalescer.ts'

/** Delay before redialling a peer that was unreachable, disconnected at once or fell silent. */
const redialDelayMs = 5 * MINUTE
/** A connection that closes sooner than this counts as refused. */
const minHealthyMs = 10 * SECOND
/** Idle connections are closed after this time. */
const idleMs = 90 * SECOND
const idleCheckIntervalMs = 30 * SECOND
/** Traffic per check interval that still counts as idle: keep-alives and announcements. */
const idleBytes = 4_096

/** Beyond this many pending handshakes, the oldest is dropped. */
const maxPendingHandshakes = 32

const timing = { handshakeMs: 2 * SECOND, keepAliveMs: 5 * SECOND, silenceMs: 20 * SECOND }

/** An encrypted data connection. Cores replicate over it as over a swarm stream. */
export type DataStream = NoiseStream

type Context = Pick<GossipContext, 'clock' | 'log'>
type DataOptions = Pick<GossipOptions, 'host' | 'dataPort'>

interface DataConnectionsDeps {
  /** The swarm key pair. Null on an app's swarm, which has no data connections. */
  readonly pair: () => KeyPair | null
  readonly opened: (stream: DataStream, peer: Peer) => void
}

/** The data connection state of one peer. */
interface PeerState {
  readonly peer: Peer
  /** The peer's data port, or null if not announced. */
  port: number | null
  stream: DataStream | null
  /** Whether this node dialled `stream`. */
  outbound: boolean
  isDialling: boolean
  openedMs: number
  /** Earliest time for the next dial. */
  untilMs: number
  usedMs: number
  /** Bytes transferred as of the last idle check. */
  bytes: number
}

/**
 * Manages TCP connections for release blocks, which use less CPU than swarm connections. Each peer
 * gets at most one, dialled on demand. Only current gossip peers are accepted, and the connection
 * closes when the peer leaves.
 */
export class DataConnections {
  readonly #context: Context
  readonly #options: DataOptions
  readonly #deps: DataConnectionsDeps
  readonly #states = new Map<Peer, PeerState>()
  readonly #listener: TcpListener
  readonly #timers: TimerGroup
  readonly #readCoalescer: ReadCoalescer

  constructor(context: Context, options: DataOptions, deps: DataConnectionsDeps) {
    this.#context = context
    this.#options = options
    this.#deps = deps
    this.#timers = new TimerGroup(context.clock)
    this.#readCoalescer = new ReadCoalescer(context.clock)
    this.#listener = new TcpListener({
      pendingMax: maxPendingHandshakes,
      accepts: (host) => [...this.#states.keys()].some((peer) => peer.host === host),
      greet: async (socket) => await this.#accept(socket)
    })
  }

  /** Starts listening. A failure is only logged, since the swarm can carry the blocks. */
  async listen(): Promise<void> {
    const { host, dataPort: port = 'any' } = this.#options
    if (port === 'off' || this.#deps.pair() === null) return
    this.#scheduleIdleCheck()
    try {
      await this.#listener.open(host ?? '0.0.0.0', port === 'any' ? 0 : port)
    } catch (error) {
      this.#context.log('gossip-data-port', { port, text: errorMessage(error) })
    }
  }

  /** Closes all connections and accepts none until `listen` is called again. */
  close(): void {
    this.#timers.close()
    this.#listener.close()
    const states = [...this.#states.values()]
    // Clear first, so that dials in progress are discarded.
    this.#states.clear()
    for (const { stream } of states) stream?.destroy()
  }

  joined(peer: Peer): void {
    // Its one connection already carries the blocks.
    if (peer.isTcp) return
    const times = { openedMs: 0, untilMs: 0, usedMs: 0, bytes: 0 }
    const disconnected = { port: null, stream: null, outbound: false, isDialling: false }
    this.#states.set(peer, { peer, ...disconnected, ...times })
    const { port } = this.#listener
    const supportsData = ((peer.hello?.features ?? 0) & HELLO_FEATURE.data) !== 0
    if (port !== null && supportsData) peer.send(FRAME.data, encodeData(port))
  }

  left(peer: Peer): void {
    const state = this.#states.get(peer)
    this.#states.delete(peer)
    state?.stream?.destroy()
  }

  /**
   * Handles DATA. The first port announced is kept; the host is always the peer's swarm address.
   */
  handlePort(peer: Peer, port: number): void {
    const state = this.#states.get(peer)
    if (state !== undefined) state.port ??= port
  }

  /** Returns the data connection to a peer. If there is none, starts dialling and returns null. */
  getOrDial(peer: Peer): DataStream | null {
    const state = this.#states.get(peer)
    if (state === undefined) return null
    state.usedMs = this.#context.clock.steadyMs()
    if (state.stream === null) this.#dial(state).catch(inBackground)
    return state.stream
  }

  /** The open connections. */
  get open(): readonly { readonly peer: Peer; readonly stream: DataStream }[] {
    return [...this.#states.values()].flatMap(({ peer, stream }) =>
      stream === null ? [] : [{ peer, stream }]
    )
  }

  async #dial(state: PeerState): Promise<void> {
    const { clock, log } = this.#context
    const { port, peer } = state
    const pair = this.#deps.pair()
    if (this.#options.dataPort === 'off' || pair === null || port === null || peer.host === '')
      return
    if (state.isDialling || clock.steadyMs() < state.untilMs) return
    state.isDialling = true
    const socket = connect({ host: peer.host, port })
    const stream = await openNoiseStream(clock, socket, { isInitiator: true, pair, ...timing })
    state.isDialling = false
    if (stream !== null && equal(stream.remotePublicKey, peer.key)) {
      return this.#adopt(state, stream, socket, true)
    }
    stream?.destroy()
    state.untilMs = clock.steadyMs() + redialDelayMs
    log('gossip-data', { peer: peer.label, port, open: false })
  }

  async #accept(socket: Socket): Promise<void> {
    const pair = this.#deps.pair()
    if (pair === null) return void socket.destroy()
    const stream = await openNoiseStream(this.#context.clock, socket, {
      isInitiator: false,
      pair,
      ...timing
    })
    if (stream === null) return
    // After a reconnect the old entry lingers briefly, so use the newest.
    const state = [...this.#states.values()].findLast(({ peer }) =>
      equal(peer.key, stream.remotePublicKey)
    )
    if (state === undefined) stream.destroy()
    else this.#adopt(state, stream, socket, false)
  }

  #adopt(state: PeerState, stream: DataStream, socket: Socket, outbound: boolean): void {
    const { peer, stream: existing } = state
    // If both sides dialled, both keep the connection dialled by the lower key.
    const isPreferred = outbound === compare(stream.publicKey, peer.key) < 0
    const isSimultaneous = existing !== null && state.outbound !== outbound
    if (this.#states.get(peer) !== state || (isSimultaneous && !isPreferred)) {
      stream.destroy()
      return
    }
    const nowMs = this.#context.clock.steadyMs()
    Object.assign(state, { stream, outbound, openedMs: nowMs, usedMs: nowMs, bytes: 0 })
    existing?.destroy()
    this.#readCoalescer.watch(socket)
    // A path that drops large packets passes the handshake, and then hangs until the timeout.
    stream.on('error', () => {
      if (state.stream === stream) state.untilMs = this.#context.clock.steadyMs() + redialDelayMs
    })
    stream.on('close', () => this.#onClose(state, stream))
    this.#context.log('gossip-data', { peer: peer.label, outbound, open: true })
    this.#deps.opened(stream, peer)
  }

  #onClose(state: PeerState, stream: DataStream): void {
    if (state.stream !== stream) return
    state.stream = null
    const nowMs = this.#context.clock.steadyMs()
    if (nowMs - state.openedMs < minHealthyMs) state.untilMs = nowMs + redialDelayMs
  }

  #scheduleIdleCheck(): void {
    this.#timers.once('idle-check', idleCheckIntervalMs, () => {
      for (const state of this.#states.values()) this.#closeIfIdle(state)
      this.#scheduleIdleCheck()
    })
  }

  #closeIfIdle(state: PeerState): void {
    if (state.stream === null) return
    const nowMs = this.#context.clock.steadyMs()
    const bytes = state.stream.rawBytesRead + state.stream.rawBytesWritten
    if (bytes - state.bytes > idleBytes) state.usedMs = nowMs
    state.bytes = bytes
    if (nowMs - state.usedMs >= idleMs) state.stream.destroy()
  }
}
