import { STATUS_CODES } from 'node:http'
import type { ClientRequest, IncomingMessage, OutgoingMessage, ServerResponse } from 'node:http'
import { whenConnected, type Outcome, type Transfer, type TransferOptions } from './backend.ts'
import { encodeHead, hasBody, pairsOf, responseHeaders, statusLine } from './headers.ts'

/** The headers that `drain` of `upswell/app` sends; the incarnation number is unknown here. */
const upgraded = { 'retry-after': '0', 'ota-upgraded': '0' }
const empty = Buffer.alloc(0)

/** Forwards one request and its response. */
export class Exchange implements Transfer {
  readonly #request: IncomingMessage
  readonly #response: ServerResponse
  readonly #options: TransferOptions
  #upstream: ClientRequest | null = null
  #answer: IncomingMessage | null = null
  #ended = false

  constructor(request: IncomingMessage, response: ServerResponse, options: TransferOptions) {
    this.#request = request
    this.#response = response
    this.#options = options
  }

  get isLongLived(): boolean {
    return /^text\/event-stream/i.test(this.#answer?.headers['content-type'] ?? '')
  }

  get #isHttp11(): boolean {
    return this.#request.httpVersion === '1.1'
  }

  start(): void {
    const request = this.#request
    const response = this.#response
    if (request.socket.destroyed) {
      this.#end('left')
      return
    }
    const upstream = this.#options.backend.request(this.#options.port, request, 'plain')
    if (upstream === null) {
      this.#fail('left', 400)
      return
    }
    this.#upstream = upstream
    let isSent = false
    whenConnected(upstream, () => {
      isSent = true
      if (hasBody(request)) forwardBody(request, upstream)
      else upstream.end()
    })
    upstream.on('error', () => {
      if (!isSent) this.#end('unsent')
      else if (this.#answer?.complete !== true) this.#fail('lost', 502)
    })
    // An unrequested 101 response closes the connection without an error.
    upstream.on('close', () => {
      if (this.#answer === null) this.#fail('lost', 502)
    })
    upstream.on('information', (interim) => {
      if (!this.#isHttp11) return
      response.socket?.write(encodeHead(statusLine(interim), interim.rawHeaders))
    })
    upstream.on('response', (answer) => this.#respond(answer))
    response.on('close', this.#onClose)
  }

  cut(): void {
    this.#fail('lost', 503, upgraded)
  }

  readonly #onClose = (): void => {
    this.#end(this.#response.writableFinished ? 'passed' : 'left')
  }

  #respond(answer: IncomingMessage): void {
    const response = this.#response
    this.#answer = answer
    answer.on('error', () => this.#fail('lost', 502))
    response.sendDate = false
    const headers = responseHeaders(answer, this.#isHttp11)
    try {
      response.writeHead(answer.statusCode ?? 502, answer.statusMessage, headers)
    } catch {
      // Node parses some heads that it refuses to send, such as a status below 100.
      this.#fail('lost', 502)
      return
    }
    forwardBody(answer, response)
  }

  #fail(outcome: Outcome, status: number, extra: Readonly<Record<string, string>> = {}): void {
    if (!this.#end(outcome)) return
    const response = this.#response
    if (!response.headersSent) {
      const headers = { connection: 'close', 'content-length': '0', ...extra }
      response.writeHead(status, STATUS_CODES[status], headers).end()
      return
    }
    // An HTTP/1.0 client would take a normal close for the end of a complete body.
    if (!this.#isHttp11) response.socket?.resetAndDestroy()
    response.destroy()
  }

  #end(outcome: Outcome): boolean {
    if (this.#ended) return false
    this.#ended = true
    this.#response.off('close', this.#onClose)
    this.#upstream?.destroy()
    this.#options.onEnd(outcome)
    return true
  }
}

/** Streams a body and its trailers. The head goes out alone only if no body arrived with it. */
function forwardBody(from: IncomingMessage, to: OutgoingMessage): void {
  from.on('end', () => {
    if (from.rawTrailers.length > 0) to.addTrailers(pairsOf(from.rawTrailers))
  })
  from.pipe(to)
  setImmediate(() => {
    if (from.complete || from.readableDidRead || to.destroyed) return
    // Unlike `flushHeaders`, an empty write does not re-encode header bytes as UTF-8.
    to.write(empty)
  })
}
