import { llhttp, type NativeParser } from './llhttp.ts'

/** The start line and headers of a request or response. Text is decoded as Latin-1. */
export interface Head {
  readonly isHttp11: boolean
  /** Names alternate with values. */
  readonly headers: readonly string[]
  /** Empty in a response, and for a method of another protocol. */
  readonly method: string
  readonly url: string
  readonly status: number
  readonly reason: string
  /** Another protocol may follow this message. */
  readonly isUpgrade: boolean
  readonly keepAlive: boolean
}

export interface MessageHandler {
  onBegin?(): void
  /** Returns false if the message has no body whatever its headers say, as in a reply to HEAD. */
  onHead(head: Head): boolean
  /** Receives the body without chunk framing. If absent, bodies are skipped without a copy. */
  onBody?(bytes: Buffer): void
  onEnd(trailers: readonly string[]): void
}

export interface ParserOptions {
  readonly headBytesMax: number
  /** Accepts ambiguous framing. Not safe for messages that are forwarded. */
  readonly isLenient: boolean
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
  readonly #bodyCallback: number
  readonly #reset: () => void
  /** Long header lists and trailers arrive in parts. */
  #fields = none
  #url = ''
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
    this.#bodyCallback = HTTPParser.kOnBody
    this.#reset = () => native.initialize(HTTPParser[type], {}, options.headBytesMax, flags)
    this.#reset()
    native[HTTPParser.kOnMessageBegin] = handler.onBegin && (() => handler.onBegin?.())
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
      this.#isAtUpgrade = this.#isUpgrade
      if (!this.#isClosed) handler.onEnd(this.#takeFields())
    }
  }

  /**
   * Calls the handler and returns the number of bytes consumed: all of them, unless an upgrade
   * message ended earlier. An error closes the parser.
   */
  parse(bytes: Uint8Array): number | ParseError {
    if (this.#isClosed) return 'invalid'
    this.#isRunning = true
    const result = this.#native.execute(bytes)
    this.#afterRun()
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

  #afterRun(): void {
    this.#isRunning = false
    if (this.#isClosed) this.#native.close()
  }

  #head(fields: NativeHead, methods: readonly string[]): Head {
    const url = fields[4] ?? this.#url
    const method = fields[3] ?? Infinity
    const status = fields[5] ?? 0
    this.#isUpgrade = fields[7] || status === 101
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

/** The first value of a header. `name` is in lower case. */
export function headerOf({ headers }: Head, name: string): string | null {
  for (let i = 0; i < headers.length; i += 2) {
    const found = headers[i] ?? ''
    if (found.length === name.length && found.toLowerCase() === name) return headers[i + 1] ?? ''
  }
  return null
}

/** Whether a response with this status to a request with this method can have a body. */
export function hasResponseBody(method: string, status: number): boolean {
  return status >= 200 && status !== 204 && status !== 304 && method !== 'HEAD'
}

/** Whether another response can follow. llhttp cannot know that a reply to HEAD needs no length. */
export function keepsConnection(method: string, { keepAlive, isHttp11, headers }: Head): boolean {
  if (keepAlive || method !== 'HEAD' || !isHttp11) return keepAlive
  return !headers.some(
    (name, i) => i % 2 === 0 && /^connection$/i.test(name) && /close/i.test(headers[i + 1] ?? '')
  )
}
