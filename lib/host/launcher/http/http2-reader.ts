import { FrameReader, type FrameHandler } from './frame-reader.ts'
import { HpackDecoder } from './hpack.ts'

export interface Http2Handler {
  /** A head or trailers. `isLast`: this side has finished the stream. */
  onHeaders(stream: number, fields: ReadonlyMap<string, string>, isLast: boolean): void
  onData(stream: number, hasBytes: boolean, isLast: boolean): void
  onReset(stream: number, code: number): void
  onGoAway(lastStream: number): void
  /** Nothing after this can be read. */
  onInvalid(): void
}

const frameHeadBytes = 9
const frames = { data: 0, headers: 1, reset: 3, pushPromise: 5, goAway: 7, continuation: 9 }
const flags = { endStream: 0x1, endHeaders: 0x4, padded: 0x8, priority: 0x20 }
const keptFrames = new Set(Object.values(frames).filter((type) => type !== frames.data))
const maxBlockBytes = 131_072
const streamMask = 0x7fffffff

/** Reads one direction of an HTTP/2 connection (RFC 9113). Bodies are skipped. */
export class Http2Reader implements FrameHandler {
  readonly #handler: Http2Handler
  readonly #frames: FrameReader
  readonly #decoder = new HpackDecoder()
  /** The payload of the current frame, if it is needed. */
  #payload: Buffer | null = null
  #payloadLength = 0
  /** The fragments of a header block so far, and the frame that began it. */
  #block: Buffer | null = null
  #isPromise = false
  #isLast = false

  constructor(handler: Http2Handler, skipBytes = 0) {
    this.#handler = handler
    this.#frames = new FrameReader(frameHeadBytes, this, skipBytes)
  }

  read(bytes: Buffer): void {
    this.#frames.read(bytes)
  }

  stop(): void {
    this.#frames.stop()
  }

  onHead(head: Buffer): number {
    const length = head.readUIntBE(0, 3)
    this.#payload = null
    this.#payloadLength = 0
    if (!keptFrames.has(head.readUInt8(3))) return length
    if (length + (this.#block?.length ?? 0) > maxBlockBytes) this.#handler.onInvalid()
    else this.#payload = Buffer.allocUnsafe(length)
    return length
  }

  onPayload(bytes: Buffer): void {
    if (this.#payload !== null)
      this.#payloadLength += bytes.copy(this.#payload, this.#payloadLength)
  }

  onEnd(head: Buffer): void {
    const type = head.readUInt8(3)
    const set = head.readUInt8(4)
    const stream = head.readUInt32BE(5) & streamMask
    const payload = this.#payload
    if (type === frames.data) {
      this.#handler.onData(stream, head.readUIntBE(0, 3) > 0, (set & flags.endStream) !== 0)
    } else if (payload === null) return
    else if (type !== frames.reset && type !== frames.goAway) {
      this.#addFragment(type, set, payload)
      if ((set & flags.endHeaders) !== 0) this.#endBlock(stream)
    } else if (payload.length < 4) this.#handler.onInvalid()
    else if (type === frames.reset) this.#handler.onReset(stream, payload.readUInt32BE(0))
    else this.#handler.onGoAway(payload.readUInt32BE(0) & streamMask)
  }

  #addFragment(type: number, set: number, payload: Buffer): void {
    if (type === frames.continuation) {
      this.#block &&= Buffer.concat([this.#block, payload])
      return
    }
    this.#isPromise = type === frames.pushPromise
    this.#isLast = (set & flags.endStream) !== 0
    const isPadded = (set & flags.padded) !== 0
    const prefixBytes = this.#isPromise ? 4 : (set & flags.priority) === 0 ? 0 : 5
    const end = payload.length - (isPadded ? (payload[0] ?? 0) : 0)
    this.#block = payload.subarray(prefixBytes + (isPadded ? 1 : 0), Math.max(0, end))
  }

  /** Every block is decoded, because later ones refer to it. */
  #endBlock(stream: number): void {
    const fields = this.#block === null ? null : this.#decoder.decode(this.#block)
    this.#block = null
    if (fields === null) this.#handler.onInvalid()
    else if (!this.#isPromise) this.#handler.onHeaders(stream, fields, this.#isLast)
  }
}
