import {
  hasResponseBody,
  headerOf,
  headersOf,
  isLocalRequest,
  keepsConnection,
  maxHeadBytes,
  MessageParser,
  SimpleMessage,
  type MessageHead
} from '../http/http1.ts'
import { bytesOf, type Chunk } from '../sockets/io.ts'
import { MeasuredRequest } from './measured-request.ts'
import type { ConnectionActivity, ProtocolObserver, RequestMeter } from './request-meter.ts'
import { isRedirect } from './outcomes.ts'

interface PendingRequest {
  readonly measured: MeasuredRequest
  readonly head: MessageHead
  readonly keepAlive: boolean
  isComplete: boolean
}

/** Lenient, because the app and its client decide what is valid. */
const parserOptions = { headBytesMax: maxHeadBytes, isLenient: true }
const pipelineMax = 128

/** Counts HTTP/1 requests. It keeps no bodies, and ignores the rest of what it cannot follow. */
export class Http1Observer implements ProtocolObserver {
  /** Whether the client has sent the head of a request. */
  isRecognised = false
  isUpgradedToHttp2 = false
  readonly #meter: RequestMeter
  readonly #requests: MessageParser
  #responses: MessageParser | null = null
  /** Requests without a complete response, oldest first. The app owes only the first an answer. */
  readonly #pending: PendingRequest[] = []
  /** The request whose body is arriving. */
  #incoming: PendingRequest | null = null
  #isInHead = false
  #keepAlive = true
  #nowMs = 0
  #followsClient = true
  #isStopped = false
  #isFinished = false
  #isTunnel = false
  /** Whether the first request came from a client on this machine. */
  #isLocal: boolean | null = null

  /** Throws unless `llhttp()` is available. */
  constructor(meter: RequestMeter) {
    this.#meter = meter
    const handler = {
      onBegin: () => void (this.#isInHead = true),
      onHead: (head: MessageHead) => this.#onRequest(head),
      onEnd: () => this.#onSent()
    }
    this.#requests = new MessageParser('REQUEST', handler, parserOptions)
  }

  get activity(): ConnectionActivity | null {
    if (this.#isFinished) return 'idle'
    if (this.#isTunnel) return 'stream'
    if (!this.#followsClient) return null
    const first = this.#pending[0]
    if (first === undefined) return this.#isInHead ? 'request' : 'idle'
    return first.measured.isLongLived ? 'stream' : 'request'
  }

  get isTunnel(): boolean {
    return this.#isTunnel
  }

  /** Every request has been sent and answered in full, and the connection stays open for more. */
  get isBetweenRequests(): boolean {
    return !this.#isStopped && this.#incoming === null && this.activity === 'idle'
  }

  fromClient(chunk: Chunk, nowMs: number): void {
    if (!this.#followsClient) return
    this.#nowMs = nowMs
    this.#incoming?.measured.sent(nowMs, false)
    // HTTP continues after an upgrade request if the app declines it.
    for (let rest = chunk; ;) {
      const consumed = this.#requests.parse(rest)
      if (consumed === rest.length) return
      if (typeof consumed !== 'number') break
      rest = bytesOf(rest).subarray(consumed)
    }
    // The app may close at any point after an invalid request.
    this.#ignoreClient()
  }

  fromApp(chunk: Chunk, nowMs: number): void {
    if (this.#isStopped) return
    this.#nowMs = nowMs
    this.#responses ??= new MessageParser(
      'RESPONSE',
      { onHead: (head) => this.#onResponse(head), onEnd: () => this.#onResponseEnd() },
      parserOptions
    )
    const first = this.#pending[0]?.measured
    if (first?.hasBody === true) first.received(nowMs)
    const consumed = this.#responses.parse(chunk)
    if (consumed === chunk.length || this.#isStopped) return
    if (consumed === 'too-large') this.stop()
    else this.appClosed(nowMs, false, null)
  }

  setBlocked(isBlocked: boolean, nowMs: number): void {
    this.#pending[0]?.measured.setBlocked(isBlocked, nowMs)
  }

  /** Counts at most one reset: the app may never have seen the requests pipelined behind it. */
  appClosed(nowMs: number, isOrderly: boolean, clientEndedMs: number | null): boolean | null {
    this.#nowMs = nowMs
    if (isOrderly) this.#responses?.finish()
    const isKnown = this.activity !== null
    const request = this.#pending[0]?.measured
    const isDropped = request !== undefined && clientEndedMs === null && this.#followsClient
    if (isDropped) request.dropped(nowMs)
    else request?.aborted(clientEndedMs ?? nowMs)
    this.stop()
    return isKnown ? isDropped : null
  }

  clientClosed(leftMs: number): void {
    this.#pending[0]?.measured.aborted(leftMs)
    this.stop()
  }

  stop(): void {
    this.#isStopped = true
    for (const { measured } of this.#pending.splice(0)) measured.cancel()
    this.#ignoreClient()
    this.#responses?.close()
  }

  #ignoreClient(): void {
    this.#followsClient = false
    this.#requests.close()
  }

  #onRequest(head: MessageHead): boolean {
    const { method, url, keepAlive } = head
    this.isRecognised = true
    this.#isInHead = false
    if (this.#pending.length >= pipelineMax) this.#ignoreClient()
    else {
      const measured = new MeasuredRequest(this.#meter, method, url, this.#nowMs)
      measured.isLocal = this.#isLocal ??= isLocalRequest(head)
      this.#incoming = { measured, head, keepAlive, isComplete: false }
      this.#pending.push(this.#incoming)
    }
    return true
  }

  #onSent(): void {
    const request = this.#incoming
    if (request === null) return
    this.#incoming = null
    request.isComplete = true
    if (request === this.#pending[0]) request.measured.sent(this.#nowMs, true)
  }

  #onResponse(head: MessageHead): boolean {
    const { status } = head
    if (status < 200 && status !== 101) return false
    const request = this.#pending[0]
    if (request === undefined) {
      this.stop()
      return false
    }
    const { measured } = request
    const { method } = measured
    // A whole response is no stream, whatever its type.
    const isWhole = head instanceof SimpleMessage
    measured.answered(status, isWhole ? '' : (headerOf(head, 'content-type') ?? ''), this.#nowMs)
    if (isRedirect(status))
      measured.redirected(headersOf(request.head), headersOf(head), this.#nowMs)
    this.#keepAlive = request.keepAlive && keepsConnection(method, head)
    this.#isTunnel = status === 101 || (method === 'CONNECT' && status < 300)
    if (status === 101) this.isUpgradedToHttp2 = headerOf(head, 'upgrade') === 'h2c'
    if (this.#isTunnel) this.stop()
    if (!hasResponseBody(method, status)) return false
    // Seeing a body costs a copy of its first part.
    const length = isWhole ? head.length : headerOf(head, 'content-length')
    if (length === null) this.#responses?.onceBody(() => measured.received(this.#nowMs))
    else if (isWhole ? head.body !== '' : Number(length) > 0) measured.received(this.#nowMs)
    return true
  }

  #onResponseEnd(): void {
    const measured = this.#pending[0]?.measured
    if (measured === undefined || measured.status === 0) return
    this.#pending.shift()
    measured.ended(this.#nowMs)
    const next = this.#pending[0]
    if (this.#keepAlive) next?.measured.sent(this.#nowMs, next.isComplete)
    else {
      this.#isFinished = true
      this.stop()
    }
  }
}
