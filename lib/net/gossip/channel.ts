import Protomux, { type Encoding, type Message, type MuxChannel } from 'protomux'
import { alloc, concat, copy, fromText, type Bytes } from '../../core/base/bytes.ts'
import { inBackground } from '../../core/base/resource.ts'
import { FRAME, type FrameNumber } from '../../core/records/frames/frame-numbers.ts'

export const gossipProtocol = 'upswell/gossip/1'
/** Queue length at which evidence frames are dropped. */
const dropThreshold = 256
/** Queue length at which logs and signers' messages are dropped, so that they never delay a rollout. */
const bulkDropThreshold = 16
const bulkFrames: ReadonlySet<number> = new Set([
  FRAME.remoteAnswer,
  FRAME.signingQuery,
  FRAME.signingReply
])
/** Queue length at which the peer is considered stuck and is disconnected. */
const maxQueueLength = 1_024
/** Frames that are safe to drop, because anti-entropy or a retry repairs the loss. */
const droppableFrames: ReadonlySet<number> = new Set([
  FRAME.push,
  FRAME.have,
  FRAME.want,
  FRAME.sums,
  FRAME.buckets,
  FRAME.ids,
  FRAME.status,
  FRAME.statusHave,
  FRAME.statusWant,
  FRAME.statusPoll,
  FRAME.failuresWant,
  FRAME.failures,
  FRAME.names,
  FRAME.namesHave,
  FRAME.namesWant,
  FRAME.remoteRequest,
  FRAME.peerTestRequest,
  FRAME.peerTestAnswer,
  FRAME.groupRequest,
  FRAME.groupAnswer
])

/** Passes bytes through. A decoder that threw would close the connection, replication included. */
const rawEncoding: Encoding = {
  preencode(state, value) {
    state.end += value.byteLength
  },
  encode(state, value) {
    state.buffer?.set(value, state.start)
    state.start += value.byteLength
  },
  decode(state) {
    const bytes = copy((state.buffer ?? alloc(0)).subarray(state.start, state.end))
    state.start = state.end
    return bytes
  }
}

export interface ChannelEvents {
  /** Receives the peer's encoded HELLO. */
  opened(hello: Bytes): void
  frame(number: FrameNumber, bytes: Bytes): void
  /** A frame of this size was sent. */
  sent?(bytes: number): void
  closed(): void
  /** The peer stopped reading or a handler failed. The connection must be closed. */
  broken(reason: string): void
}

/** The gossip protomux channel on one connection. Handles back-pressure and handler errors. */
export class GossipChannel {
  readonly #mux: Protomux
  readonly #channel: MuxChannel
  readonly #messages: readonly Message[]
  readonly #events: ChannelEvents
  readonly #queue: { readonly number: FrameNumber; readonly bytes: Bytes }[] = []
  #drained = true

  private constructor(mux: Protomux, network: Bytes, events: ChannelEvents) {
    this.#mux = mux
    this.#events = events
    const channel = mux.createChannel({
      protocol: gossipProtocol,
      id: network,
      handshake: rawEncoding,
      onopen: (hello) => this.#guard(() => events.opened(hello)),
      onclose: () => this.#guard(() => events.closed()),
      ondrain: () => this.#guard(() => this.#flush())
    })
    if (channel === null) throw new Error('gossip channel is open already')
    this.#channel = channel
    this.#messages = Object.values(FRAME).map((number) =>
      channel.addMessage({
        encoding: rawEncoding,
        onmessage: (bytes) => this.#guard(() => events.frame(number, bytes))
      })
    )
  }

  /** Creates the channel, of which a connection has one at a time. `sendHello` then opens it. */
  static open(stream: object, network: Bytes, events: ChannelEvents): GossipChannel {
    return new GossipChannel(Protomux.from(stream), network, events)
  }

  sendHello(hello: Bytes): void {
    this.#channel.open(hello)
  }

  /** Number of channels opened by the peer and not paired locally. Used to detect floods. */
  get backlog(): number {
    // oxlint-disable-next-line no-underscore-dangle -- no public way; a contract test holds it
    return this.#mux._remoteBacklog
  }

  get closed(): boolean {
    return this.#channel.closed
  }

  send(number: FrameNumber, bytes: Bytes): void {
    if (this.closed) return
    if (this.#drained) {
      this.#write(number, bytes)
      return
    }
    if (this.#queue.length >= bulkDropThreshold && bulkFrames.has(number)) return
    if (this.#queue.length >= dropThreshold && droppableFrames.has(number)) return
    if (this.#queue.length >= maxQueueLength) return this.#events.broken('peer does not read')
    this.#queue.push({ number, bytes })
  }

  /** The frames that `send` writes during the call share one encrypted message. */
  batch(send: () => void): void {
    this.#mux.cork()
    try {
      send()
    } finally {
      this.#mux.uncork()
      this.#drained &&= this.#channel.drained
    }
  }

  close(): void {
    if (!this.closed) this.#channel.close()
  }

  #flush(): void {
    this.#drained = true
    while (this.#drained && !this.closed) {
      const next = this.#queue.shift()
      if (next === undefined) return
      this.#write(next.number, next.bytes)
    }
  }

  #write(number: FrameNumber, bytes: Bytes): void {
    this.#drained = this.#messages[number]?.send(bytes) ?? true
    this.#events.sent?.(bytes.byteLength)
  }

  #guard(handler: () => void): void {
    try {
      handler()
    } catch (error) {
      // Handlers deal with bad frames themselves, so this is a local bug.
      this.#events.broken('handler failed')
      inBackground(error)
    }
  }
}

/** Input for the per-connection secret that keys short ids. */
export function linkKeyInput(handshakeHash: Bytes): Bytes {
  return concat([fromText('upswell/gossip/k'), handshakeHash])
}
