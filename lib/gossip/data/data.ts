import { connect, type Socket } from 'node:net'
import { compare, equal } from '../../base/bytes.ts'
import { errorMessage } from '../../base/errors.ts'
import { MINUTE, SECOND } from '../../base/units.ts'
import { inBackground } from '../../base/life.ts'
import { HELLO_FEATURE } from '../../records/frames/hello.ts'
import { FRAME } from '../../records/frames/index.ts'
import { encodeData } from '../../records/frames/link.ts'
import type { KeyPair } from '../../trust/keys.ts'
import { Later } from '../later.ts'
import type { Peer } from '../peer.ts'
import type { WireOptions } from '../options.ts'
import type { Hub } from '../ports.ts'
import { Listener } from './listener.ts'
import { Moderation } from './moderation.ts'
import { secure, type DataStream } from './secure.ts'

/** A peer that could not be reached, or hung up at once, is not dialled again for so long. */
const restMs = 5 * MINUTE
/** A connection that lasted so long was welcome. */
const provenMs = 10 * SECOND
/** One over which nothing went for so long is closed. */
const idleMs = 90 * SECOND
const lookEveryMs = 30 * SECOND
/** Both ways between two looks, without anything asked: signs of life, and what is held. */
const idleBytes = 4_096

type DataOptions = Pick<WireOptions, 'host' | 'dataPort'>

export interface DataPorts {
  /** The swarm key in use; null where it is an app's, which takes no such connections. */
  readonly pair: () => KeyPair | null
  readonly opened: (stream: DataStream, peer: Peer) => void
}

/** What a data connection goes over, and whether it was dialled from here. */
interface Way {
  readonly socket: Socket
  readonly outbound: boolean
}

/** A peer of the swarm, and the data connection to it. */
interface Line {
  readonly peer: Peer
  /** Where it takes them; null: it has not said so. */
  port: number | null
  stream: DataStream | null
  /** The open one was dialled from here. */
  outbound: boolean
  isDialling: boolean
  openedMs: number
  /** Not dialled before. */
  untilMs: number
  usedMs: number
  /** Bytes that had passed at the last look. */
  bytes: number
}

/**
 * Data connections: TCP beside the swarm, for the blocks of releases, which cost less processor
 * time so. There is at most one to each peer, made when that peer is asked for something; only the
 * key of a peer that gossip passes to and from right now opens one, and it ends with that.
 */
export class Data {
  readonly #hub: Pick<Hub, 'clock' | 'log'>
  readonly #options: DataOptions
  readonly #ports: DataPorts
  readonly #lines = new Map<Peer, Line>()
  readonly #listener: Listener
  readonly #later: Later
  readonly #moderation: Moderation

  constructor(hub: Pick<Hub, 'clock' | 'log'>, options: DataOptions, ports: DataPorts) {
    this.#hub = hub
    this.#options = options
    this.#ports = ports
    this.#later = new Later(hub.clock)
    this.#moderation = new Moderation(hub.clock)
    this.#listener = new Listener({
      isPeer: (host) => [...this.#lines.keys()].some((peer) => peer.host === host),
      greet: async (socket) => await this.#greet(socket)
    })
  }

  /** Listens; where that cannot be it says so, and only the swarm carries bytes to this node. */
  async listen(): Promise<void> {
    const { host, dataPort: port = 'any' } = this.#options
    if (port === 'off' || this.#ports.pair() === null) return
    this.#lookLater()
    try {
      await this.#listener.open(host ?? '0.0.0.0', port === 'any' ? 0 : port)
    } catch (error) {
      const text = errorMessage(error)
      this.#hub.log('gossip-data-port', { port, text })
    }
  }

  /** Ends all, and takes none until `listen`. */
  close(): void {
    this.#later.close()
    this.#listener.close()
    const lines = [...this.#lines.values()]
    // What is dialled now finds no peer.
    this.#lines.clear()
    for (const { stream } of lines) stream?.destroy()
  }

  joined(peer: Peer): void {
    const times = { openedMs: 0, untilMs: 0, usedMs: 0, bytes: 0 }
    const none = { port: null, stream: null, outbound: false, isDialling: false }
    this.#lines.set(peer, { peer, ...none, ...times })
    const { port } = this.#listener
    const isAsked = ((peer.hello?.features ?? 0) & HELLO_FEATURE.data) !== 0
    if (port !== null && isAsked) peer.send(FRAME.data, encodeData(port))
  }

  left(peer: Peer): void {
    const line = this.#lines.get(peer)
    this.#lines.delete(peer)
    line?.stream?.destroy()
  }

  /** DATA of a peer: it is dialled at the address it speaks from, and once told keeps its port. */
  told(peer: Peer, port: number): void {
    const line = this.#lines.get(peer)
    if (line !== undefined) line.port ??= port
  }

  /** The data connection to a peer that is about to be asked; null while there is none. */
  to(peer: Peer): DataStream | null {
    const line = this.#lines.get(peer)
    if (line === undefined) return null
    line.usedMs = this.#hub.clock.steadyMs()
    if (line.stream === null) this.#dial(line).catch(inBackground)
    return line.stream
  }

  /** Those that are open. */
  get open(): readonly { readonly peer: Peer; readonly stream: DataStream }[] {
    return [...this.#lines.values()].flatMap(({ peer, stream }) =>
      stream === null ? [] : [{ peer, stream }]
    )
  }

  async #dial(line: Line): Promise<void> {
    const { clock, log } = this.#hub
    const { port, peer } = line
    const pair = this.#ports.pair()
    if (this.#options.dataPort === 'off' || pair === null || port === null || peer.host === '')
      return
    if (line.isDialling || clock.steadyMs() < line.untilMs) return
    line.isDialling = true
    const socket = connect({ host: peer.host, port })
    const stream = await secure(clock, socket, { isInitiator: true, pair })
    line.isDialling = false
    if (stream !== null && equal(stream.remotePublicKey, peer.key)) {
      return this.#take(line, stream, { socket, outbound: true })
    }
    stream?.destroy()
    line.untilMs = clock.steadyMs() + restMs
    log('gossip-data', { peer: peer.label, port, open: false })
  }

  async #greet(socket: Socket): Promise<void> {
    const pair = this.#ports.pair()
    if (pair === null) return
    const stream = await secure(this.#hub.clock, socket, { isInitiator: false, pair })
    if (stream === null) return
    // A key that came anew has the line of its old connection for a moment more.
    const line = [...this.#lines.values()].findLast(({ peer }) =>
      equal(peer.key, stream.remotePublicKey)
    )
    if (line === undefined) stream.destroy()
    else this.#take(line, stream, { socket, outbound: false })
  }

  #take(line: Line, stream: DataStream, { socket, outbound }: Way): void {
    const { peer, stream: before } = line
    // Where both dialled, both keep the one that the lower key did.
    const isKept = outbound === compare(stream.publicKey, peer.key) < 0
    const isCrossing = before !== null && line.outbound !== outbound
    if (this.#lines.get(peer) !== line || (isCrossing && !isKept)) {
      stream.destroy()
      return
    }
    const nowMs = this.#hub.clock.steadyMs()
    Object.assign(line, { stream, outbound, openedMs: nowMs, usedMs: nowMs, bytes: 0 })
    before?.destroy()
    this.#moderation.watch(socket)
    stream.on('close', () => this.#closed(line, stream))
    this.#hub.log('gossip-data', { peer: peer.label, outbound, open: true })
    this.#ports.opened(stream, peer)
  }

  #closed(line: Line, stream: DataStream): void {
    if (line.stream !== stream) return
    line.stream = null
    const nowMs = this.#hub.clock.steadyMs()
    if (nowMs - line.openedMs < provenMs) line.untilMs = nowMs + restMs
  }

  #lookLater(): void {
    this.#later.once('look', lookEveryMs, () => {
      for (const line of this.#lines.values()) this.#look(line)
      this.#lookLater()
    })
  }

  #look(line: Line): void {
    if (line.stream === null) return
    const nowMs = this.#hub.clock.steadyMs()
    const bytes = line.stream.rawBytesRead + line.stream.rawBytesWritten
    if (bytes - line.bytes > idleBytes) line.usedMs = nowMs
    line.bytes = bytes
    if (nowMs - line.usedMs >= idleMs) line.stream.destroy()
  }
}
