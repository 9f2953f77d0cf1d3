/** Parses HTTP/1 messages: the most common form directly, and all others with llhttp, the parser inside Node. */
import { createRequire } from 'node:module'
import { bytesOf, type Chunk } from '../sockets/io.ts'

/** The start line and headers of a request or response. Text is decoded as Latin-1. */
export interface MessageHead {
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

/** The first value of a header. `name` is in lower case. */
export function headerOf({ headers }: MessageHead, name: string): string | null {
  for (let i = 0; i < headers.length; i += 2) {
    const found = headers[i] ?? ''
    if (found.length === name.length && found.toLowerCase() === name) return headers[i + 1] ?? ''
  }
  return null
}

export function headersOf(head: MessageHead): (name: string) => string | null {
  return (name) => headerOf(head, name)
}

/** Whether a response with this status to a request with this method can have a body. */
export function hasResponseBody(method: string, status: number): boolean {
  return status >= 200 && status !== 204 && status !== 304 && method !== 'HEAD'
}

/** Whether another response can follow. llhttp cannot know that a reply to HEAD needs no length. */
export function keepsConnection(method: string, head: MessageHead): boolean {
  if (head.keepAlive || method !== 'HEAD' || !head.isHttp11) return head.keepAlive
  const { headers } = head
  return !headers.some(
    (name, i) => i % 2 === 0 && /^connection$/i.test(name) && /close/i.test(headers[i + 1] ?? '')
  )
}

/**
 * The headers in which proxies describe the original request. CGI and WSGI servers read other separators
 * as hyphens, so those spellings match too.
 */
export const forwardingNames =
  'forwarded|x-forwarded(?:-[^:]*)?|x-real-ip|(?:x-)?client-ip|x-(?:url-)?scheme|front-end-https'.replaceAll(
    '-',
    '[-_.]'
  )
const forwardingName = new RegExp(`^(?:${forwardingNames})$`, 'i')

export function isForwardingHeader(name: string): boolean {
  return forwardingName.test(name)
}

const loopbackHost = /^(?:localhost|127(?:\.\d+){3}|\[::1\])(?::\d+)?$/i

/**
 * Whether a request comes from a client on this machine. The address cannot tell, since a local proxy
 * has the same. A proxy passes the public host on, adds a forwarding header, or speaks HTTP/1.0.
 */
export function isLocalRequest(head: MessageHead): boolean {
  if (!head.isHttp11 || !loopbackHost.test(headerOf(head, 'host') ?? '')) return false
  return !head.headers.some((name, index) => index % 2 === 0 && isForwardingHeader(name))
}

// Reads the most common form of message without llhttp, whose callbacks cost several times more.
// It accepts a strict subset of what llhttp does, and leaves everything else to it.

/** The pattern of a word in any case. The `i` flag would also apply to the start line. */
function anyCase(pattern: string): string {
  return pattern.replaceAll(/[a-z]/g, (letter) => `[${letter}${letter.toUpperCase()}]`)
}

const value = String.raw`[!-~][ -~]*(?<! )\r\n`
const hopOrFraming = '(?:proxy-)?connection|keep-alive|content-length|transfer-encoding|upgrade'
const plainLines = String.raw`(?:(?!(?:${anyCase(hopOrFraming)}):)[\w-]+: ${value})*`
const hopLine = String.raw`${anyCase('connection: keep-alive')}\r\n|${anyCase('keep-alive')}: ${value}`
const lengthLine = String.raw`${anyCase('content-length')}: (\d{1,4})\r\n`
const section = `(${plainLines}(?:${lengthLine}${plainLines})?)`
/** Captures 3 to 7: a section and its length, the hop-by-hop lines, another section and length. */
const fieldLines = String.raw`\r\n${section}(?:((?:${hopLine})+)${section})?\r\n`
const forms = {
  REQUEST: new RegExp(String.raw`^(GET|POST|PUT|PATCH|DELETE) (/[!-~]*) HTTP/1\.1${fieldLines}`),
  RESPONSE: new RegExp(String.raw`^HTTP/1\.1 (?!204|304)([2-5]\d\d) ([!-~][ -~]*)${fieldLines}`)
}

/** A whole message. Its headers are split only on demand. */
export class SimpleMessage implements MessageHead {
  readonly isHttp11 = true
  readonly isUpgrade = false
  readonly keepAlive = true
  readonly method: string
  readonly url: string
  readonly status: number
  readonly reason: string
  /** The value of `Content-Length`. */
  readonly length: string | null
  /** As Latin-1. */
  readonly body: string
  readonly #match: RegExpExecArray

  constructor(isRequest: boolean, match: RegExpExecArray, body: string) {
    const first = match[1] ?? ''
    const second = match[2] ?? ''
    this.method = isRequest ? first : ''
    this.url = isRequest ? second : ''
    this.status = isRequest ? 0 : decimal(first)
    this.reason = isRequest ? '' : second
    this.length = match[4] ?? match[7] ?? null
    this.body = body
    this.#match = match
  }

  /** The lines of `Connection` and `Keep-Alive`. */
  get hopLines(): string {
    return this.#match[5] ?? ''
  }

  /** All other header lines. */
  get lines(): string {
    return (this.#match[3] ?? '') + (this.#match[6] ?? '')
  }

  get headers(): readonly string[] {
    const text = this.#match[0]
    const headers: string[] = []
    for (let at = text.indexOf('\n') + 1; text[at] !== '\r';) {
      const colon = text.indexOf(':', at)
      const end = text.indexOf('\r', colon)
      headers.push(text.slice(at, colon), text.slice(colon + 2, end))
      at = end + 2
    }
    return headers
  }
}

/** Null unless the text is exactly one HTTP/1.1 message that keeps the connection open. */
export function parseSimple(type: keyof typeof forms, text: string): SimpleMessage | null {
  const isRequest = type === 'REQUEST'
  const match = (isRequest ? forms.REQUEST : forms.RESPONSE).exec(text)
  if (match === null || (match[4] !== undefined && match[7] !== undefined)) return null
  const length = match[4] ?? match[7]
  if (length === undefined && !isRequest) return null
  const headBytes = match[0].length
  if (text.length - headBytes !== decimal(length ?? '')) return null
  return new SimpleMessage(isRequest, match, text.slice(headBytes))
}

/** `Number` calls into the runtime for each new string. */
function decimal(digits: string): number {
  let number = 0
  for (let index = 0; index < digits.length; index++)
    number = 10 * number + digits.charCodeAt(index) - 0x30
  return number
}

/** Callbacks are assigned to the numeric keys that the class names. */
export interface NativeParser {
  [callback: number]: unknown
  initialize(type: number, resource: object, headBytesMax: number, lenientFlags: number): void
  /** Returns the number of bytes consumed. */
  execute(bytes: Uint8Array): number | NodeJS.ErrnoException
  finish(): unknown
  close(): void
}

export interface Llhttp {
  readonly methods: readonly string[]
  readonly HTTPParser: {
    new (): NativeParser
    readonly REQUEST: number
    readonly RESPONSE: number
    readonly kOnMessageBegin: number
    readonly kOnHeaders: number
    readonly kOnHeadersComplete: number
    readonly kOnBody: number
    readonly kOnMessageComplete: number
    readonly kLenientAll: number
  }
}

let loaded: Llhttp | null | undefined

/** Loads the parser on first use. Null if it is missing or does not behave as expected. */
export function llhttp(): Llhttp | null {
  if (loaded !== undefined) return loaded
  try {
    // The self-test checks the shape.
    const candidate = createRequire(import.meta.url)('node:_http_common') as Llhttp
    loaded = passesSelfTest(candidate) ? candidate : null
  } catch {
    loaded = null
  }
  return loaded
}

function passesSelfTest({ HTTPParser, methods }: Llhttp): boolean {
  const seen: unknown[] = []
  const parser = new HTTPParser()
  parser.initialize(HTTPParser.REQUEST, {}, 1_024, 0)
  parser[HTTPParser.kOnHeadersComplete] = (...fields: unknown[]): number => {
    seen.push(...fields.with(3, methods[Number(fields[3])]).slice(0, 9))
    return 0
  }
  parser[HTTPParser.kOnBody] = (body: Buffer): void => void seen.push(body)
  parser[HTTPParser.kOnMessageComplete] = (): void => void seen.push('end')
  const request = Buffer.from('PUT /a HTTP/1.1\r\nContent-Length: 2\r\n\r\nok')
  const consumed = parser.execute(request)
  parser.close()
  // Bodies must be copies, because read buffers are reused.
  request.fill(0)
  const expected = '1 1 Content-Length,2 PUT /a   false true ok end'
  // oxlint-disable-next-line messages/no-matching -- It compares the events of a parser.
  return consumed === request.length && seen.join(' ') === expected
}

export interface MessageHandler {
  onBegin?(): void
  /** Returns false if the message has no body whatever its headers say, as in a reply to HEAD. */
  onHead(head: MessageHead): boolean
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

export type HttpParseError = 'invalid' | 'too-large'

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
  parse(chunk: Chunk): number | HttpParseError {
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

  #deliver(message: SimpleMessage, length: number): number | HttpParseError {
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

  #head(fields: NativeHead, methods: readonly string[]): MessageHead {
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
