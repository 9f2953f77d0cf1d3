import { llhttp } from './llhttp.ts'
import { hasResponseBody, keepsConnection, MessageParser, type Head } from './message-parser.ts'
import type { RequestMeter } from './request-meter.ts'

interface PendingRequest {
  readonly method: string
  readonly keepAlive: boolean
  isComplete: boolean
  /** When its latest bytes arrived, or when the response before it ended. */
  sinceMs: number
}

/** Lenient, because the app and its client decide what is valid. */
const parserOptions = { headBytesMax: 65_536, isLenient: true }
const pipelineMax = 128
const tlsHandshake = 0x16

/**
 * Counts the HTTP requests of a relayed connection from its bytes. It has no access to the sockets
 * and keeps no bodies. When it cannot follow the connection, it ignores the rest.
 */
export class ConnectionObserver {
  readonly #meter: RequestMeter
  #requests: MessageParser | null = null
  #responses: MessageParser | null = null
  /** Requests without a final response, oldest first. */
  readonly #pending: PendingRequest[] = []
  /** The request whose body is arriving. */
  #incoming: PendingRequest | null = null
  /** The status of the final response whose body is arriving. */
  #status: number | null = null
  #keepAlive = true
  #nowMs = 0
  #clientEndedMs: number | null = null
  #followsClient = true
  #isStopped = false

  constructor(meter: RequestMeter) {
    this.#meter = meter
    if (llhttp() !== null) return
    meter.unreadable('no-parser')
    this.stop()
  }

  fromClient(bytes: Uint8Array, nowMs: number): void {
    if (!this.#followsClient) return
    this.#nowMs = nowMs
    if (this.#incoming !== null) this.#incoming.sinceMs = nowMs
    this.#requests ??= new MessageParser(
      'REQUEST',
      { onHead: (head) => this.#onRequest(head), onEnd: () => this.#onRequestEnd() },
      parserOptions
    )
    // HTTP continues after an upgrade request if the app declines it.
    for (let rest = bytes; ;) {
      const consumed = this.#requests.parse(rest)
      if (consumed === rest.length) return
      if (typeof consumed !== 'number') break
      rest = rest.subarray(consumed)
    }
    // The app may close at any point after an invalid request.
    this.#ignoreClient()
  }

  fromApp(bytes: Uint8Array, nowMs: number): void {
    if (this.#isStopped) return
    this.#nowMs = nowMs
    const isFirst = this.#responses === null
    this.#responses ??= new MessageParser(
      'RESPONSE',
      { onHead: (head) => this.#onResponse(head), onEnd: () => this.#onResponseEnd() },
      parserOptions
    )
    const consumed = this.#responses.parse(bytes)
    if (consumed === bytes.length || this.#isStopped) return
    if (isFirst && this.#pending.length === 0 && this.#status === null) {
      this.#meter.unreadable(bytes[0] === tlsHandshake ? 'tls' : 'not-http')
    }
    if (consumed === 'too-large') this.stop()
    else this.appFailed(nowMs)
  }

  /** The client sent FIN. It may still read a response, but the app may take it for an abort. */
  clientEnded(nowMs: number): void {
    this.#clientEndedMs ??= nowMs
  }

  clientClosed(nowMs: number): void {
    const request = this.#pending[0]
    if (request !== undefined && this.#status === null) {
      this.#meter.aborted(request.isComplete, (this.#clientEndedMs ?? nowMs) - request.sinceMs)
    }
    this.stop()
  }

  /** The app sent FIN. */
  appEnded(nowMs: number): void {
    this.#responses?.finish()
    this.appFailed(nowMs)
  }

  /** Counts at most one reset: the app may never have seen the requests pipelined behind it. */
  appFailed(nowMs: number): void {
    const request = this.#pending[0]
    if (this.#clientEndedMs !== null || !this.#followsClient) this.clientClosed(nowMs)
    else if (this.#status !== null) this.#meter.truncated(this.#status)
    else if (request !== undefined) this.#meter.dropped(request.isComplete, nowMs - request.sinceMs)
    this.stop()
  }

  /** Frees the parsers and counts nothing more. */
  stop(): void {
    this.#isStopped = true
    this.#pending.length = 0
    this.#ignoreClient()
    this.#responses?.close()
  }

  #ignoreClient(): void {
    this.#followsClient = false
    this.#requests?.close()
  }

  #onRequest({ method, keepAlive }: Head): boolean {
    if (this.#pending.length >= pipelineMax) this.#ignoreClient()
    else {
      this.#incoming = { method, keepAlive, isComplete: false, sinceMs: this.#nowMs }
      this.#pending.push(this.#incoming)
    }
    return true
  }

  #onRequestEnd(): void {
    if (this.#incoming !== null) this.#incoming.isComplete = true
    this.#incoming = null
  }

  #onResponse(head: Head): boolean {
    const { status } = head
    if (status < 200 && status !== 101) return false
    const request = this.#pending.shift()
    if (request === undefined) {
      this.stop()
      return false
    }
    this.#meter.answered(status, this.#nowMs - request.sinceMs)
    this.#status = status
    this.#keepAlive = request.keepAlive && keepsConnection(request.method, head)
    if (status === 101 || (request.method === 'CONNECT' && status < 300)) this.stop()
    return hasResponseBody(request.method, status)
  }

  #onResponseEnd(): void {
    if (this.#status === null) return
    this.#status = null
    const next = this.#pending[0]
    if (!this.#keepAlive) this.stop()
    else if (next !== undefined) next.sinceMs = this.#nowMs
  }
}
