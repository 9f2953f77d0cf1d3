import type { Socket } from 'node:net'
import { equal, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import {
  frameBytesMax,
  tcpHandshakesMax,
  tcpIncompleteBytesMax
} from '../../../core/base/limits.ts'
import { isLoopback } from '../../../core/base/loopback.ts'
import { SECOND } from '../../../core/base/units.ts'
import type { KeyPair } from '../../../core/trust/keys.ts'
import type { ConnectionManager } from '../connection-manager.ts'
import type { GossipContext } from '../context.ts'
import type { StaticPeer } from '../discovery/peer-address.ts'
import type { GossipOptions } from '../options.ts'
import { TcpListener } from './listener.ts'
import { openNoiseStream, type NoiseStream } from './noise-stream.ts'
import { TcpDialler, type TcpPeerFailure } from './tcp-dialler.ts'

/**
 * Keep-alives are most of the traffic of an idle connection. They are frequent enough for load
 * balancers that close one after 30 seconds, and a dead one is replaced within a minute.
 */
const timing = { handshakeMs: 10 * SECOND, keepAliveMs: 25 * SECOND, silenceMs: 45 * SECOND }

type Context = Pick<GossipContext, 'clock' | 'random' | 'log'>
type TcpOptions = Pick<GossipOptions, 'host' | 'tcp' | 'proxyEnv'>

interface TcpPeersDeps {
  readonly peers: readonly StaticPeer[]
  /** The swarm key pair. Null on an app's swarm, which has no TCP peers. */
  readonly pair: () => KeyPair | null
  readonly connections: Pick<ConnectionManager, 'accept' | 'peerWith' | 'redialDelayMs'>
}

/** Accepts and dials peers over TCP. Their streams are then treated as the swarm's are. */
export class TcpPeers {
  readonly #context: Context
  readonly #options: TcpOptions
  readonly #deps: TcpPeersDeps
  readonly #listener: TcpListener
  readonly #dialler: TcpDialler
  readonly #streams = new Set<NoiseStream>()
  /** The lengths of large messages that non-members have begun to send, oldest first. */
  readonly #incomplete = new Map<NoiseStream, number>()

  constructor(context: Context, options: TcpOptions, deps: TcpPeersDeps) {
    this.#context = context
    this.#options = options
    this.#deps = deps
    const greet = (socket: Socket): Promise<void> => this.#greet(socket)
    this.#listener = new TcpListener({ pendingMax: tcpHandshakesMax, greet })
    const { host, proxyEnv: env = process.env } = options
    const isLoopbackOnly = host !== null && isLoopback(host)
    this.#dialler = new TcpDialler(context, deps.peers, {
      dial: async (peer, signal) =>
        await (await import('./dial.ts')).dialTcp(peer, { env, isLoopbackOnly, signal }),
      handshake: (socket) => this.#handshake(socket, true),
      opened: (stream, peer) => this.#adopt(stream, peer.host),
      needsConnection: (key) => this.#needsConnection(key),
      redialDelayMs: (key) => deps.connections.redialDelayMs(key)
    })
  }

  /** Null while not listening. */
  get port(): number | null {
    return this.#listener.port
  }

  get failures(): readonly TcpPeerFailure[] {
    return this.#dialler.failures
  }

  /** Whether a configured peer is not connected. */
  get expectsPeers(): boolean {
    return this.#deps.peers.some(({ key }) => this.#needsConnection(key))
  }

  wouldDial(key: Bytes): boolean {
    return this.#deps.peers.some((peer) => equal(peer.key, key))
  }

  /** Listens, if configured. Throws `CONFIG_INVALID` if the port is taken. */
  async listen(): Promise<void> {
    const { host, tcp = null } = this.#options
    try {
      if (tcp !== null) await this.#listener.open(host, tcp)
    } catch (cause) {
      throw new OtaError('CONFIG_INVALID', `cannot listen on ${host ?? '*'}:${tcp} (TCP)`, {
        hint: 'give --tcp a port that no other program uses; those below 1024 need root',
        cause
      })
    }
  }

  dial(): void {
    this.#dialler.start()
  }

  /** Closes all connections, and makes none until `listen` or `dial` is called again. */
  close(): void {
    this.#dialler.close()
    this.#listener.close()
    for (const stream of this.#streams) stream.destroy()
  }

  /** Call when a swarm connection has closed, since that peer may also have a TCP address. */
  connectionClosed(key: Bytes): void {
    this.#dialler.connectionClosed(key)
  }

  #needsConnection(key: Bytes): boolean {
    const { pair, connections } = this.#deps
    return !equal(key, pair()?.key ?? key) && connections.peerWith(key) === null
  }

  async #handshake(socket: Socket, isInitiator: boolean): Promise<NoiseStream | null> {
    const pair = this.#deps.pair()
    if (pair !== null)
      return await openNoiseStream(this.#context.clock, socket, { isInitiator, pair, ...timing })
    socket.destroy()
    return null
  }

  async #greet(socket: Socket): Promise<void> {
    const host = socket.remoteAddress ?? ''
    const stream = await this.#handshake(socket, false)
    if (stream === null || stream.destroyed) return
    stream.onIncomplete = (bytes) => this.#limitIncomplete(stream, bytes)
    this.#adopt(stream, host)
  }

  #adopt(stream: NoiseStream, host: string): void {
    this.#streams.add(stream)
    this.#deps.connections.accept(stream, { tcpHost: host })
    stream.on('close', () => {
      this.#streams.delete(stream)
      this.#incomplete.delete(stream)
      this.#dialler.connectionClosed(stream.remotePublicKey)
    })
  }

  /** Anyone can complete a handshake, announce 16 MiB and never send the end. */
  #limitIncomplete(stream: NoiseStream, bytes: number): void {
    this.#incomplete.delete(stream)
    if (bytes <= frameBytesMax) return
    if (this.#deps.connections.peerWith(stream.remotePublicKey)?.member) return
    this.#incomplete.set(stream, bytes)
    let total = [...this.#incomplete.values()].reduce((sum, length) => sum + length, 0)
    for (const [oldest, length] of this.#incomplete) {
      if (total <= tcpIncompleteBytesMax) return
      total -= length
      this.#incomplete.delete(oldest)
      oldest.destroy()
    }
  }
}
