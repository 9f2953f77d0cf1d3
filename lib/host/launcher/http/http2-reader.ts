/** Splits a byte stream into frames, and reads those of HTTP/2. */

export interface FrameHandler {
  /** Returns the length of the payload. `head` is valid until the next frame. */
  onHead(head: Buffer): number
  /** Valid only in the call. */
  onPayload?(bytes: Buffer): void
  onEnd?(head: Buffer): void
}

/** Splits a byte stream into frames that have a head of fixed size, without keeping payloads. */
export class FrameReader {
  readonly #head: Buffer
  readonly #handler: FrameHandler
  #headLength = 0
  #remaining: number
  #isStopped = false

  /** Ignores the first `skipBytes`. */
  constructor(headBytes: number, handler: FrameHandler, skipBytes = 0) {
    this.#head = Buffer.alloc(headBytes)
    this.#handler = handler
    this.#remaining = skipBytes
  }

  /** The bytes that certainly belong to the current frame; 0 between two frames. */
  get pendingBytes(): number {
    if (this.#remaining > 0 || this.#headLength === 0) return this.#remaining
    return this.#head.length - this.#headLength
  }

  read(bytes: Buffer): void {
    const head = this.#head
    for (let at = 0; at < bytes.length && !this.#isStopped;) {
      if (this.#remaining > 0) {
        const end = Math.min(bytes.length, at + this.#remaining)
        if (this.#headLength > 0) this.#handler.onPayload?.(bytes.subarray(at, end))
        this.#remaining -= end - at
        at = end
      } else {
        head[this.#headLength++] = bytes[at++] ?? 0
        if (this.#headLength === head.length) this.#remaining = this.#handler.onHead(head)
      }
      if (this.#headLength < head.length || this.#remaining > 0) continue
      this.#headLength = 0
      this.#handler.onEnd?.(head)
    }
  }

  stop(): void {
    this.#isStopped = true
  }
}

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
const settingsFrame = 4
const goAwayPayloadBytes = 8

/** A GOAWAY without an error. By default it refuses no stream that is already on its way. */
export function goAwayFrame(lastStream = streamMask): Buffer {
  const frame = Buffer.alloc(frameHeadBytes + goAwayPayloadBytes)
  frame.writeUIntBE(goAwayPayloadBytes, 0, 3)
  frame.writeUInt8(frames.goAway, 3)
  frame.writeUInt32BE(lastStream, frameHeadBytes)
  return frame
}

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
  #firstFrame: number | null = null

  constructor(handler: Http2Handler, skipBytes = 0) {
    this.#handler = handler
    this.#frames = new FrameReader(frameHeadBytes, this, skipBytes)
  }

  /**
   * The least number of bytes that must pass before a frame can be inserted. That is possible between
   * two frames, after the opening SETTINGS and outside a header block.
   */
  get bytesBeforeGap(): number {
    if ((this.#firstFrame ?? settingsFrame) !== settingsFrame) return Infinity
    const { pendingBytes } = this.#frames
    const needsFrame = this.#firstFrame === null || this.#block !== null
    return pendingBytes === 0 && needsFrame ? frameHeadBytes : pendingBytes
  }

  read(bytes: Buffer): void {
    this.#frames.read(bytes)
  }

  stop(): void {
    this.#frames.stop()
  }

  onHead(head: Buffer): number {
    const length = head.readUIntBE(0, 3)
    this.#firstFrame ??= head.readUInt8(3)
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

// Decodes HTTP/2 header blocks (RFC 7541). Node does not expose its own decoder.

type Field = readonly [name: string, value: string]

/** Appendix A. */
const staticTable = `:authority|:method=GET|:method=POST|:path=/|:path=/index.html|:scheme=http|
:scheme=https|:status=200|:status=204|:status=206|:status=304|:status=400|:status=404|:status=500|
accept-charset|accept-encoding=gzip, deflate|accept-language|accept-ranges|accept|
access-control-allow-origin|age|allow|authorization|cache-control|content-disposition|
content-encoding|content-language|content-length|content-location|content-range|content-type|cookie|
date|etag|expect|expires|from|host|if-match|if-modified-since|if-none-match|if-range|
if-unmodified-since|last-modified|link|location|max-forwards|proxy-authenticate|proxy-authorization|
range|referer|refresh|retry-after|server|set-cookie|strict-transport-security|transfer-encoding|
user-agent|vary|via|www-authenticate`
  .split(/\|\n?/)
  .map((entry): Field => [entry.split('=')[0] ?? '', entry.split('=')[1] ?? ''])

/**
 * The length of each symbol's Huffman code in appendix B, from A for 5 bits to Z for 30. The code
 * is canonical, so the lengths determine it.
 */
const codeLengths =
  'ISXXXXXXXTZXXZXXXXXXXXZXXXXXXXXXBFFHIBDGFFDGDBBBAAABBBBBBBCDKBHFIBCCCCCCCCCCCCCCCCCCCCCCDCDI' +
  'OIJBKABABABBBACCBBBABCBAABCCCCCKGJIXPRPPRRRSRSSSSSTSTTRSTSSSSQRSRSSTRQPRRSSQSRRTQRSSQQRQSRSS' +
  'PRRRSRRSVVPORSRUVVVWWVTUOQVWWVWTQQVVXWWWPTPQRQQSRRUUTTVSVWVVWWWWWXWWWWWVZ'
/** By code length, the symbols in the order of their codes. */
const symbolsByLength = Array.from({ length: 31 }, (_, bits) =>
  Array.from({ length: codeLengths.length }, (_item, symbol) => symbol).filter(
    (symbol) => codeLengths.charCodeAt(symbol) - 60 === bits
  )
)

const entryOverheadBytes = 32
const defaultTableBytes = 4_096
/** What browsers offer. It bounds the memory of a connection. */
const maxTableBytes = 65_536

/** Keeps the dynamic table of one direction of a connection. */
class HpackDecoder {
  /** Oldest first. */
  readonly #table: Field[] = []
  #tableBytes = 0
  #capacity = defaultTableBytes
  #block: Buffer = Buffer.alloc(0)
  #at = 0

  /** The last value of each field, as Latin-1. Null if invalid; the decoder is then unusable. */
  decode(block: Buffer): ReadonlyMap<string, string> | null {
    const fields = new Map<string, string>()
    this.#block = block
    for (this.#at = 0; this.#at < block.length;) {
      const first = block.readUInt8(this.#at)
      if ((first & 0xe0) === 0x20) {
        this.#capacity = this.#integer(5)
        if (this.#capacity > maxTableBytes) return null
      } else {
        const field = first >= 0x80 ? this.#entry(this.#integer(7)) : this.#literal(first >= 0x40)
        if (field === undefined) return null
        fields.set(field[0], field[1])
      }
      while (this.#tableBytes > this.#capacity) this.#tableBytes -= sizeOf(this.#table.shift())
    }
    return fields
  }

  #entry(index: number): Field | undefined {
    if (index <= staticTable.length) return staticTable[index - 1]
    return this.#table[this.#table.length + staticTable.length - index]
  }

  #literal(isIndexed: boolean): Field | undefined {
    const index = this.#integer(isIndexed ? 6 : 4)
    const name = index === 0 ? this.#string() : this.#entry(index)?.[0]
    const value = this.#string()
    if (name === undefined || value === undefined) return undefined
    const field = [name, value] as const
    if (isIndexed) {
      this.#table.push(field)
      this.#tableBytes += sizeOf(field)
    }
    return field
  }

  #string(): string | undefined {
    const isHuffman = (this.#block[this.#at] ?? 0) >= 0x80
    const length = this.#integer(7)
    const bytes = this.#block.subarray(this.#at, (this.#at += length))
    if (bytes.length !== length) return undefined
    return (isHuffman ? decodeHuffman(bytes) : bytes).toString('latin1')
  }

  /** Infinity if it is cut off or too long. */
  #integer(prefixBits: number): number {
    const limit = (1 << prefixBits) - 1
    let value = (this.#block[this.#at++] ?? limit) & limit
    if (value < limit) return value
    for (let shift = 0; shift <= 21 && this.#at < this.#block.length; shift += 7) {
      const byte = this.#block.readUInt8(this.#at++)
      value += (byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
    return Infinity
  }
}

function sizeOf([name, value]: Field = ['', '']): number {
  return name.length + value.length + entryOverheadBytes
}

function decodeHuffman(bytes: Buffer): Buffer {
  const text = Buffer.allocUnsafe(2 * bytes.length)
  let length = 0
  let bits = 0
  // The code so far, counted from the first code of its length.
  let rank = 0
  for (const byte of bytes) {
    for (let bit = 7; bit >= 0; bit--) {
      rank = 2 * rank + ((byte >> bit) & 1)
      const symbols = symbolsByLength[++bits] ?? []
      if (rank >= symbols.length) rank -= symbols.length
      else {
        text[length++] = symbols[rank] ?? 0
        bits = 0
        rank = 0
      }
    }
  }
  return text.subarray(0, length)
}
