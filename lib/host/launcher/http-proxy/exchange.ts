/**
 * One request's trip through the HTTP proxy: to an app process and back, with its outcome and latency
 * recorded.
 */

import type { ClientConnection, ClientListener } from './client-connection.ts'
import {
  hasResponseBody,
  headersOf,
  isLocalRequest,
  keepsConnection,
  type MessageHead
} from '../http/http1.ts'
import { MeasuredRequest, MeasuredStream } from '../measure/measured-request.ts'
import { isRedirect } from '../measure/outcomes.ts'
import type { RequestMeter } from '../measure/request-meter.ts'
import { batchTimeMs, flushSoon, type Chunk } from '../sockets/io.ts'
import {
  AppConnection,
  type AppListener,
  type Backend,
  type GoneCause,
  type BackendOutcome,
  type Transfer
} from './backend.ts'
import {
  bufferedBytesMax,
  HeaderFields,
  interimHead,
  isCongested,
  MessageBuffer,
  requestHead,
  responseHead,
  type ProxiedRequest
} from './message.ts'

interface ExchangeOptions {
  readonly backend: Backend
  readonly port: number
  readonly meter: RequestMeter
  /** When the request arrived. */
  readonly sinceMs: number
  /** Called when the head of the response arrives. */
  readonly onAnswer: ((result: 'answered') => void) | undefined
  /** Called exactly once. */
  readonly onEnd: (outcome: BackendOutcome) => void
}

/** The headers that `drain` of `upswell/app` sends; the incarnation number is unknown here. */
const upgraded = 'retry-after: 0\r\nota-upgraded: 0\r\n'
/** The app would close the connection before the pool does. */
const shortKeepAlive = /timeout=[01]\b/
/** A client that sends FIN this soon after its request has half-closed, and not given up. */
const halfCloseMs = 50

/**
 * Forwards one request and its response. After an upgrade request, raw bytes pass only if the app
 * answers 101. Any other response ends the connection, so no later request bypasses the proxy.
 */
export class Exchange implements Transfer, ClientListener, AppListener {
  index = -1
  hasResponded = false
  readonly startedMs = batchTimeMs()
  readonly #request: ProxiedRequest
  readonly #client: ClientConnection
  readonly #options: ExchangeOptions
  readonly #output = new MessageBuffer()
  /** Null once the app's part is over. */
  #app: AppConnection | null = null
  /** Null until the first part of the request is sent. */
  #measured: MeasuredRequest | null = null
  #tunnel: MeasuredStream | null = null
  #isSent = false
  #isContinued = false
  /** The client's FIN has been passed on. */
  #isHalfClosed = false
  /** Of the final response; 0 before it. */
  #status = 0
  #isChunked = false
  #endsWithClose = false
  #canReuse = false
  /** The app has accepted an upload early, and may still read it. */
  #wantsBody = false
  #isComplete = false
  #isEnded = false

  constructor(request: ProxiedRequest, client: ClientConnection, options: ExchangeOptions) {
    this.#request = request
    this.#client = client
    this.#options = options
  }

  get isLongLived(): boolean {
    return this.#measured?.isLongLived === true
  }

  get isCongested(): boolean {
    return this.#app !== null && isCongested(this.#app.socket)
  }

  /** The response is complete, and the app needs no more of the request. */
  get #isDone(): boolean {
    return this.#isComplete && (this.#isSent || !this.#wantsBody)
  }

  start(): void {
    const { backend, port } = this.#options
    // Many servers stop parsing HTTP on a connection after an upgrade request, even a declined one.
    const { isUpgrade, isRepeated, isRepeatable } = this.#request
    this.#app =
      isUpgrade || isRepeated
        ? new AppConnection(port, backend.upstream.host)
        : backend.acquire(port, isRepeatable)
    this.#app.attach(this)
    this.#client.listener = this
    this.onAppWritable()
  }

  cut(): void {
    if (this.#isComplete) this.flush()
    this.#fail(503, upgraded)
  }

  repeatIfUnanswered(): void {
    if (this.#status === 0) this.#repeat()
  }

  flush(): void {
    if (this.#isEnded) return
    this.#writeRequest()
    if (this.#app !== null && (this.#isComplete || !this.#output.isEmpty)) this.#writeResponse()
    if (!this.#isEnded) this.#client.updateReading()
  }

  onClientData(): void {
    this.#write(this.#request.output)
  }

  onClientDrain(): void {
    this.#measured?.setBlocked(false, performance.now())
    this.#app?.socket.resume()
  }

  onClientGone(): void {
    if (!this.#isComplete) this.#measured?.aborted(this.#client.endedMs ?? performance.now())
    this.#end('left')
  }

  onAppWritable(): void {
    flushSoon(this)
  }

  onHead(head: MessageHead): boolean {
    const { status } = head
    const request = this.#request
    if (this.#measured === null) {
      // A response before the request, such as 408 on a pooled connection.
      this.#end('unsent')
      return false
    }
    // Some servers announce in this way that they are closing an idle connection.
    if (status === 408 && this.#app?.isReused === true && this.#repeat()) return false
    if (status >= 200) return this.#onResponse(head)
    if (status === 101 && request.isUpgrade && head.isUpgrade) {
      this.#onAnswered(status, '')
      this.#tunnel = new MeasuredStream(this.#options.meter, performance.now())
      this.#output.addText(interimHead(head))
      this.#client.startTunnel()
      this.onAppWritable()
    } else if (status < 100 || status === 101) this.onAppGone('app')
    else if (request.head.isHttp11) this.#output.addText(interimHead(head))
    this.#isContinued ||= status === 100
    return false
  }

  onBody(bytes: Chunk): void {
    this.#measured?.received(batchTimeMs())
    this.#output.addBody(bytes, this.#isChunked)
  }

  onEnd(trailers: readonly string[]): void {
    if (this.#isChunked) this.#output.endChunks(trailers)
    this.#measured?.ended(batchTimeMs())
    this.#isComplete = true
  }

  onAppRead(): void {
    this.#write(this.#output)
  }

  onAppGone(cause: GoneCause): void {
    if (cause === 'stale' && !this.#isHalfClosed) this.#options.backend.onClosedIdle()
    if (!this.#client.hasEnded) this.#tunnel?.endedByApp(performance.now())
    this.#isComplete ||= this.#status === 101
    this.#wantsBody = false
    if (this.#isComplete) this.#writeResponse()
    else if (this.#measured === null) this.#end('unsent')
    else if (cause !== 'stale' || !this.#repeat()) this.#onUnfinished(cause)
  }

  /** Ends this attempt if the request may be sent again (RFC 9112, 9.3.1) and is still wanted. */
  #repeat(): boolean {
    const waitedMs = (this.#client.endedMs ?? 0) - this.#options.sinceMs
    if (!this.#request.isRepeatable || (this.#isHalfClosed && waitedMs > halfCloseMs)) return false
    this.#request.isRepeated = true
    return this.#end('stale')
  }

  #onUnfinished(cause: GoneCause): void {
    if (this.#isHalfClosed) {
      this.#writeResponse()
      this.onClientGone()
      this.#client.abort(this.#endsWithClose ? 'reset' : 'close')
    } else {
      if (cause === 'app') this.#measured?.dropped(performance.now())
      this.#writeResponse()
      this.#fail(502)
    }
  }

  /** Bulk data is written at once, so that it does not pile up in memory. */
  #write(output: MessageBuffer): void {
    if (output.bodyBytes >= bufferedBytesMax) this.flush()
    else flushSoon(this)
  }

  #writeRequest(): void {
    const { output, isComplete } = this.#request
    const app = this.#app
    if (app === null || this.#isDone) output.clear()
    else if (app.isConnected) {
      if (this.#measured === null) {
        const isTrusted = this.#client.isAmong(this.#options.backend.trustedProxies)
        output.prepend(requestHead(this.#request, this.#client, isTrusted))
      }
      if (!this.#isSent && (isComplete || !output.isEmpty)) this.#onSent(isComplete)
      this.#isSent = isComplete
      output.writeTo(app.socket)
      // Only the app can tell a client that half-closes from one that has left.
      if (!this.#client.hasEnded || (this.#request.isUpgrade && this.#status !== 101)) return
      this.#isHalfClosed = true
      app.socket.end()
    }
  }

  #writeResponse(): void {
    const { socket } = this.#client
    this.#output.writeTo(socket)
    this.hasResponded = this.#status !== 0
    const nowMs = batchTimeMs()
    if (!this.#isDone) {
      if (this.#isComplete || !isCongested(socket)) return
      this.#measured?.setBlocked(true, nowMs)
      this.#app?.socket.pause()
      return
    }
    this.#releaseApp(nowMs)
    // A drain, and the client's next request, wait until the kernel has the whole response.
    if (socket.writableLength === 0) this.#pass(nowMs)
    else {
      this.#client.updateReading()
      socket.write('', (error) => error ?? this.#pass(performance.now()))
    }
  }

  #onResponse(head: MessageHead): boolean {
    const request = this.#request
    const { method, isHttp11 } = request.head
    const fields = new HeaderFields(head)
    if (fields.isAmbiguous) {
      this.onAppGone('app')
      return false
    }
    this.#onAnswered(head.status, fields.contentType)
    if (isRedirect(head.status))
      this.#measured?.redirected(headersOf(request.head), headersOf(head), batchTimeMs())
    // A client that waits for 100 Continue may or may not send its body now.
    const mayWait = request.fields.expect !== null && !this.#isContinued
    if (mayWait) request.keepAlive &&= request.isComplete
    this.#wantsBody = head.status < 300 && !mayWait
    const hasBody = hasResponseBody(method, head.status)
    if (hasBody && fields.length === null) {
      this.#isChunked = isHttp11 && !request.isUpgrade
      this.#endsWithClose = !this.#isChunked
      request.keepAlive &&= this.#isChunked
    }
    // After an early answer, the app might take the rest of the body for another request.
    this.#canReuse =
      this.#isSent &&
      !request.isUpgrade &&
      keepsConnection(method, head) &&
      !shortKeepAlive.test(fields.hopLines)
    this.#output.addText(responseHead(head, fields, this.#isChunked, request.keepAlive))
    return hasBody
  }

  #onSent(isComplete: boolean): void {
    const { method, url } = this.#request.head
    const nowMs = batchTimeMs()
    this.#measured ??= new MeasuredRequest(this.#options.meter, method, url, nowMs)
    this.#measured.isLocal = this.#client.isLocal ??= isLocalRequest(this.#request.head)
    this.#measured.sent(nowMs, isComplete)
  }

  #onAnswered(status: number, contentType: string): void {
    this.#status = status
    this.#measured?.answered(status, contentType, batchTimeMs())
    this.#options.onAnswer?.('answered')
  }

  #releaseApp(nowMs: number): void {
    const { backend, port } = this.#options
    const app = this.#app
    this.#app = null
    app?.detach()
    const isClean = this.#canReuse && !this.#isHalfClosed && app?.socket.writableLength === 0
    if (isClean && app.isReusable) backend.release(port, app, nowMs)
    else if (this.#wantsBody && app?.socket.writableLength !== 0) app?.closeAfterWrites()
    else app?.close()
  }

  #pass(nowMs: number): void {
    if (this.#end('passed')) this.#client.finish(nowMs)
  }

  #fail(status: number, lines = ''): void {
    if (!this.#end('lost')) return
    // Without framing, the client would take a normal close for the end of a complete body.
    if (this.hasResponded) this.#client.abort(this.#endsWithClose ? 'reset' : 'close')
    else this.#client.reject(status, lines)
  }

  #end(outcome: BackendOutcome): boolean {
    if (this.#isEnded) return false
    this.#isEnded = true
    this.#measured?.cancel()
    this.#tunnel?.ended()
    this.#client.listener = null
    this.#app?.detach()
    this.#app?.close()
    this.#app = null
    this.#options.onEnd(outcome)
    return true
  }
}
