/** The channel on which two peers ask each other for the blocks of installed folders. */
import type Protomux from 'protomux'
import type { Message, MuxChannel } from 'protomux'
import { alloc, type Bytes } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import { chunkBytesMax } from '../../../core/base/limits.ts'
import { noop } from '../../../core/base/noop.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { KIB, SECOND } from '../../../core/base/units.ts'
import { encodeAndDecode, readWhole, struct } from '../../../core/records/codec/codec.ts'
import { opt } from '../../../core/records/codec/collections.ts'
import { blob, key, uint } from '../../../core/records/codec/primitives.ts'

const protocol = 'upswell/folder/1'
/** Pending requests fail once the peer has answered none for this long. */
const silenceMs = 30 * SECOND
/** Further requests of a peer are ignored. */
const queuedMax = 64

/** `tree` is the key of the signed tree core. A null `block` asks for the number of blocks. */
export interface FolderRequest {
  readonly tree: Bytes
  readonly block: number | null
}

const request = struct({ id: uint, tree: key, block: opt(uint) })
/** An empty body is a refusal. */
const answer = struct({ id: uint, body: blob(chunkBytesMax + KIB) })
export const [encodeRequest, decodeRequest] = encodeAndDecode('request', request, 64)
export const [encodeAnswer, decodeAnswer] = encodeAndDecode('answer', answer, Infinity, readWhole)

export interface FolderLinkDeps {
  readonly clock: Clock
  readonly mux: Protomux
  readonly network: Bytes
  /** Null refuses the request. */
  readonly serve: (request: FolderRequest) => Promise<Bytes | null>
}

interface Channel {
  readonly channel: MuxChannel
  readonly requests: Message
}

/** Either end opens the channel at its first request. A peer before 0.33.0 rejects it. */
export class FolderLink {
  readonly #deps: FolderLinkDeps
  readonly #name: { readonly protocol: string; readonly id: Bytes }
  readonly #pending = new Map<number, (body: Bytes | null) => void>()
  readonly #queue = new SerialQueue()
  #current: Channel | null = null
  #nextId = 0
  #queued = 0
  #onDrain: () => void = noop
  #cancelTimeout: () => void = noop
  #isClosed = false

  constructor(deps: FolderLinkDeps) {
    this.#deps = deps
    this.#name = { protocol, id: deps.network }
    deps.mux.pair(this.#name, () => {
      this.#current?.channel.close()
      this.#open()
    })
  }

  /** Null if the peer refuses, is silent or has left. */
  async ask(query: FolderRequest): Promise<Bytes | null> {
    const current = this.#isClosed ? null : (this.#current ?? this.#open())
    if (current === null) return null
    const id = this.#nextId++
    const answered = new Promise<Bytes | null>((resolve) => this.#pending.set(id, resolve))
    if (this.#pending.size === 1) this.#restartTimeout()
    current.requests.send(encodeRequest({ ...query, id }))
    return await answered
  }

  /** Leaves the connection open. */
  close(): void {
    this.#isClosed = true
    this.#deps.mux.unpair(this.#name)
    this.#current?.channel.close()
  }

  #open(): Channel | null {
    const channel = this.#deps.mux.createChannel({
      ...this.#name,
      ondrain: () => this.#onDrain(),
      onclose: () => {
        this.#current = null
        this.#onDrain()
        this.#failPending()
      }
    })
    if (channel === null) return null
    const requests = channel.addMessage({
      onmessage: (bytes) => void this.#answer(bytes, channel, answers).catch(inBackground)
    })
    const answers = channel.addMessage({ onmessage: (bytes) => this.#receive(bytes) })
    channel.open()
    return (this.#current = { channel, requests })
  }

  /** One at a time, so that a peer which does not read holds one block in memory. */
  async #answer(bytes: Bytes, channel: MuxChannel, answers: Message): Promise<void> {
    const query = orNull(() => decodeRequest(bytes))
    if (query === null || this.#queued >= queuedMax) return
    this.#queued += 1
    await this.#queue.run(async () => {
      this.#queued -= 1
      const body = channel.closed ? null : await this.#deps.serve(query)
      const isDrained = answers.send(encodeAnswer({ id: query.id, body: body ?? alloc(0) }))
      if (!isDrained && !channel.closed) await new Promise<void>((done) => (this.#onDrain = done))
    })
  }

  #receive(bytes: Bytes): void {
    const reply = orNull(() => decodeAnswer(bytes))
    const resolve = reply && this.#pending.get(reply.id)
    if (!resolve) return
    this.#pending.delete(reply.id)
    this.#restartTimeout()
    resolve(reply.body.byteLength === 0 ? null : reply.body)
  }

  #restartTimeout(): void {
    this.#cancelTimeout()
    if (this.#pending.size > 0)
      this.#cancelTimeout = this.#deps.clock.after(silenceMs, () => this.#failPending())
  }

  #failPending(): void {
    this.#cancelTimeout()
    for (const resolve of this.#pending.values()) resolve(null)
    this.#pending.clear()
  }
}
