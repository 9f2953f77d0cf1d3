import { bytesOf, type Chunk } from '../socket-io.ts'
import type { Head } from './head.ts'
import { llhttp, type NativeParser } from './llhttp.ts'
import { parseSimple, type SimpleMessage } from './simple-message.ts'

export interface MessageHandler {
  onBegin?(): void
  /** Returns false if the message has no body whatever its headers say, as in a reply to HEAD. */
  onHead(head: Head): boolean
  /** Receives the body without chunk framing. If absent, bodies are skipped without a copy. */
  onBody?(bytes: Chunk): void
  onEnd(trailers: readonly string[]): void
}

export interface ParserOptions {
  readonly headBytesMax: number
  /** Accepts ambiguous framing. Not safe for messages that are forwarded. */
  readonly isLenient: boolean
  /** Accepts LF alone as the end of a line in a head (RFC 9112, 2.2). See `hasBareLf`. */
  readonly allowsBareLf?: boolean
}

export type ParseError = 'invalid' | 'too-large'

type NativeHead = [
  major: number,
  minor: number,
  headers: string[] | undefined,
  method: number | undefined,
  url: string | undefined,
  status: number | undefined,
  reason: string | undefined,
  isUpgrade: boolean,
  keepAlive: boolean
]

/** Above the limits of common servers, so that the app decides what is too large. */
export const maxHeadBytes = 262_144

const none: readonly string[] = []
/** llhttp numbers the RTSP methods between these two, and Node's list leaves them out. */
const [sourceMethod, queryMethod] = [33, 46]

/** Parses one direction of an HTTP/1 connection. It holds native memory until it is closed. */
export class MessageParser {
  readonly #native: NativeParser
  readonly #type: 'REQUEST' | 'RESPONSE'
  readonly #handler: MessageHandler
  readonly #bodyCallback: number
  readonly #reset: () => void
  readonly #headLines: HeadLines | null
  /** Long header lists and trailers arrive in parts. */
  #fields = none
  #url = ''
  #isAtStart = true
  #isInBody = false
  #keepAlive = true
  #isUpgrade = false
  #isAtUpgrade = false
  #isRunning = false
  #isClosed = false

  /** Throws unless `llhttp()` is available. */
  constructor(type: 'REQUEST' | 'RESPONSE', handler: MessageHandler, options: ParserOptions) {
    const library = llhttp()
    if (library === null) throw new Error('this version of Node has no usable HTTP parser')
    const { HTTPParser, methods } = library
    const native = new HTTPParser()
    const flags = options.isLenient ? HTTPParser.kLenientAll : 0
    this.#native = native
    this.#type = type
    this.#headLines = options.allowsBareLf === true ? new HeadLines() : null
    this.#handler = handler
    this.#bodyCallback = HTTPParser.kOnBody
    this.#reset = () => native.initialize(HTTPParser[type], {}, options.headBytesMax, flags)
    this.#reset()
    native[HTTPParser.kOnMessageBegin] = (): void => {
      this.#isAtStart = false
      handler.onBegin?.()
    }
    native[HTTPParser.kOnHeaders] = (fields: string[], url: string): void => {
      this.#fields = this.#fields.concat(fields)
      this.#url += url
    }
    native[HTTPParser.kOnHeadersComplete] = (...fields: NativeHead): number =>
      this.#isClosed || handler.onHead(this.#head(fields, methods)) ? 0 : 1
    native[HTTPParser.kOnBody] =
      handler.onBody &&
      ((bytes: Buffer): void => {
        if (!this.#isClosed) handler.onBody?.(bytes)
      })
    native[HTTPParser.kOnMessageComplete] = (): void => {
      this.#isInBody = false
      this.#isAtUpgrade = this.#isUpgrade
      this.#isAtStart = this.#keepAlive && !this.#isUpgrade
      if (!this.#isClosed) handler.onEnd(this.#takeFields())
    }
  }

  /** Whether the next byte begins a message on a connection that stays open. */
  get isAtStart(): boolean {
    return this.#isAtStart
  }

  /** Whether a head had a line that ended in LF alone. Its sender may see other messages. */
  get hasBareLf(): boolean {
    return this.#headLines?.hasBareLf === true
  }

  /**
   * Calls the handler and returns the number of bytes consumed: all of them, unless an upgrade
   * message ended earlier. An error closes the parser.
   */
  parse(chunk: Chunk): number | ParseError {
    if (this.#isClosed) return 'invalid'
    const simple =
      this.#isAtStart && typeof chunk === 'string' ? parseSimple(this.#type, chunk) : null
    if (simple !== null) return this.#deliver(simple, chunk.length)
    const bytes = bytesOf(chunk)
    const result = this.#headLines ? this.#runByHead(bytes, this.#headLines) : this.#run(bytes)
    if (typeof result === 'number' && this.#isAtUpgrade) {
      this.#isAtUpgrade = false
      // Node reports no errors while llhttp's upgrade flag is set.
      if (!this.#isClosed) this.#reset()
      return result
    }
    if (result === bytes.length) return result
    this.close()
    const isOverflow = typeof result === 'object' && result.code === 'HPE_HEADER_OVERFLOW'
    return isOverflow ? 'too-large' : 'invalid'
  }

  /** Calls `listener` at the next bytes of a body. For a handler without `onBody`. */
  onceBody(listener: () => void): void {
    this.#native[this.#bodyCallback] = (): void => {
      this.#native[this.#bodyCallback] = undefined
      if (!this.#isClosed) listener()
    }
  }

  /** Signals the end of the stream, which completes a body that has no declared length. */
  finish(): void {
    if (this.#isClosed) return
    this.#isRunning = true
    this.#native.finish()
    this.#afterRun()
  }

  /** Idempotent, and safe to call from the handler. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    if (!this.#isRunning) this.#native.close()
  }

  #deliver(message: SimpleMessage, length: number): number | ParseError {
    const handler = this.#handler
    const { body } = message
    handler.onBegin?.()
    const hasBody = this.#isClosed || handler.onHead(message)
    if (hasBody && body !== '' && !this.#isClosed) handler.onBody?.(body)
    if (!this.#isClosed) handler.onEnd(none)
    if (hasBody || body === '') return length
    const rest = this.parse(body)
    return typeof rest === 'number' ? length - body.length + rest : rest
  }

  #run(bytes: Buffer): number | NodeJS.ErrnoException {
    this.#isRunning = true
    const result = this.#native.execute(bytes)
    this.#afterRun()
    return result
  }

  /** Like `#run`, but passes each head by itself, with its lines ending in CRLF. */
  #runByHead(bytes: Buffer, heads: HeadLines): number | NodeJS.ErrnoException {
    for (let at = 0; at < bytes.length && !this.#isClosed;) {
      const rest = bytes.subarray(at)
      if (this.#isInBody) {
        const result = this.#run(rest)
        return typeof result === 'number' ? at + result : result
      }
      const { lines, length } = heads.take(rest)
      const result = this.#run(lines)
      if (result !== lines.length) return typeof result === 'number' ? at : result
      at += length
      if (this.#isAtUpgrade) return at
    }
    return bytes.length
  }

  #afterRun(): void {
    this.#isRunning = false
    if (this.#isClosed) this.#native.close()
  }

  #head(fields: NativeHead, methods: readonly string[]): Head {
    const url = fields[4] ?? this.#url
    const method = fields[3] ?? Infinity
    const status = fields[5] ?? 0
    this.#isUpgrade = fields[7] || status === 101
    this.#keepAlive = fields[8]
    this.#isInBody = true
    return {
      isHttp11: fields[0] === 1 && fields[1] === 1,
      headers: fields[2] ?? this.#takeFields(),
      method:
        method <= sourceMethod ? (methods[method] ?? '') : method === queryMethod ? 'QUERY' : '',
      url,
      status,
      reason: fields[6] ?? '',
      isUpgrade: fields[7],
      keepAlive: fields[8]
    }
  }

  #takeFields(): readonly string[] {
    const fields = this.#fields
    this.#fields = none
    this.#url = ''
    return fields
  }
}

const [cr, lf] = [0x0d, 0x0a]
const carriageReturn = Buffer.of(cr)

/**
 * Ends each line of a message head with CRLF. llhttp can accept LF alone by itself, but then also
 * does in chunk framing, and does not tell whether it has.
 */
class HeadLines {
  /** Whether a line has ended in LF alone. */
  hasBareLf = false
  /** Of the current line so far. */
  #lineLength = 0
  #endsInCr = false
  /** Empty lines before the start line do not end a head. */
  #hasBegun = false

  /** Takes the bytes up to the end of the head, or all if it does not end in them. */
  take(bytes: Buffer): { readonly lines: Buffer; readonly length: number } {
    const parts: Buffer[] = []
    let [copied, at, isComplete] = [0, 0, false]
    while (at < bytes.length && !isComplete) {
      const found = bytes.indexOf(lf, at)
      const end = found < 0 ? bytes.length : found
      this.#lineLength += end - at
      if (end > at) this.#endsInCr = bytes[end - 1] === cr
      at = Math.min(end + 1, bytes.length)
      if (found < 0) break
      if (!this.#endsInCr) {
        parts.push(bytes.subarray(copied, end), carriageReturn)
        copied = end
        this.hasBareLf = true
      }
      isComplete = this.#endLine()
    }
    const rest = bytes.subarray(copied, at)
    return { lines: parts.length === 0 ? rest : Buffer.concat([...parts, rest]), length: at }
  }

  /** Returns true if that line ends the head. */
  #endLine(): boolean {
    const isEmpty = this.#lineLength === (this.#endsInCr ? 1 : 0)
    const isLast = isEmpty && this.#hasBegun
    this.#hasBegun = !isEmpty
    this.#lineLength = 0
    this.#endsInCr = false
    return isLast
  }
}
