import { grpcStatusName } from '../../../core/records/grpc-status.ts'
import { latencyBucket } from '../../../core/records/measurement.ts'
import {
  outcomeOfGrpcStatus,
  outcomeOfStatus,
  outcomes,
  type HeaderOf,
  type RequestOutcome
} from './outcomes.ts'
import { requestKey } from './route-table.ts'
import { PendingOutcome, stallMs, type RequestMeter } from './request-meter.ts'

const eventStream = /^text\/event-stream/i
/** A later cut is probably a write timeout, which a short baseline may not have shown yet. */
const brokenWithinMs = 60_000

/** Follows one HTTP request of any version, and counts it overall and on its route. */
export class MeasuredRequest {
  /** Of the final response; 0 before it. */
  status = 0
  /** An event stream or a tunnel: it is not expected to end by itself. */
  isLongLived = false
  /** It comes from a client on this machine. */
  isLocal = false
  readonly method: string
  readonly #target: string
  readonly #meter: RequestMeter
  readonly #outcome: PendingOutcome
  #isSent = false
  #sentMs: number
  #hasBody = false
  #isGrpc = false
  #isLoop = false
  #blockedMs: number | null = null
  #hasClientStalled = false

  constructor(meter: RequestMeter, method: string, target: string, nowMs: number) {
    this.method = method
    this.#target = target
    this.#meter = meter
    this.#sentMs = nowMs
    this.#outcome = new PendingOutcome(meter, requestKey(method, target), nowMs)
  }

  get hasBody(): boolean {
    return this.#hasBody
  }

  /** More of the request reached the app. With `isComplete`, it is now the app's turn. */
  sent(nowMs: number, isComplete: boolean): void {
    if (this.status === 0) this.#sentMs = nowMs
    this.#isSent = isComplete
    this.#outcome.sinceMs = nowMs
    this.#outcome.isWaiting = isComplete && this.#blockedMs === null
  }

  /** The head of the final response arrived. Streams count now, because they need not end. */
  answered(status: number, contentType: string, nowMs: number): void {
    const { counters } = this.#meter
    this.status = status
    counters.requests++
    if (isServerError(status)) counters.serverErrors++
    if (this.isLocal && status < 400) counters.local++
    this.#outcome.bucket = this.#meter.addLatency(nowMs - this.#sentMs)
    this.#outcome.progressed(nowMs)
    this.#hasBody = this.method === 'HEAD'
    this.isLongLived =
      status === 101 ||
      (status === 200 &&
        (this.method === 'CONNECT' || (contentType !== '' && eventStream.test(contentType))))
    if (this.isLongLived) this.#outcome.end(outcomes.success, nowMs)
  }

  /** The response is a redirect. A form that is sent to its own address is no loop. */
  redirected(request: HeaderOf, response: HeaderOf, nowMs: number): void {
    if (this.method !== 'GET' && this.method !== 'HEAD') return
    this.#isLoop = this.#meter.redirects.closesLoop(this.#target, request, response, nowMs)
  }

  /** The response is that of a gRPC call, whose status follows in the trailers. */
  expectGrpcStatus(): void {
    this.#isGrpc = this.status === 200
  }

  /** Part of the body arrived. */
  received(nowMs: number): void {
    if (this.#outcome.index < 0) return
    this.#timeGrpcAnswer(nowMs)
    this.#hasBody = true
    this.#outcome.progressed(nowMs)
  }

  /** While the proxy waits for a slow client, the app's silence is not its fault. */
  setBlocked(isBlocked: boolean, nowMs: number): void {
    if (isBlocked === (this.#blockedMs !== null)) return
    this.#hasClientStalled ||= nowMs - (this.#blockedMs ?? nowMs) >= stallMs
    this.#blockedMs = isBlocked ? nowMs : null
    this.#outcome.progressed(nowMs)
    this.#outcome.isWaiting = this.#isSent && !isBlocked
  }

  /** The response is complete. */
  ended(nowMs: number, grpcCode?: string): void {
    this.#timeGrpcAnswer(nowMs)
    const status = this.#isGrpc && grpcCode !== undefined ? grpcStatusName(grpcCode) : undefined
    const outcome = this.#isGrpc ? outcomeOfGrpcStatus(status) : this.#outcomeSoFar
    if (this.#isGrpc && outcome === outcomes.failure) this.#meter.counters.serverErrors++
    this.#outcome.end(outcome, nowMs, outcome === outcomes.success ? undefined : status)
  }

  /** The app closed before the end of its response, which is correct if the client had stalled. */
  dropped(nowMs: number): void {
    const { counters } = this.#meter
    this.setBlocked(false, nowMs)
    const isUploadStalled = this.status === 0 && !this.#isSent && nowMs - this.#sentMs >= stallMs
    if (isUploadStalled || this.#hasClientStalled) {
      if (this.status === 0) counters.aborted++
      this.cancel()
      return
    }
    if (this.status === 0) counters.requests++
    if (!isServerError(this.status)) counters.resets++
    const isEventStream = this.isLongLived && this.status === 200 && this.method !== 'CONNECT'
    if (!isEventStream) this.#outcome.end(outcomes.failure, nowMs)
    else if (nowMs - this.#sentMs < brokenWithinMs) this.#outcome.markBroken(nowMs)
  }

  /** The client left before the end of the response. */
  aborted(nowMs: number): void {
    const waitedMs = nowMs - this.#sentMs
    if (this.status === 0) {
      this.#meter.counters.aborted++
      if (this.#isSent && waitedMs >= stallMs) this.#meter.addLatency(waitedMs)
    }
    const isAnswered = this.#hasBody || this.status > 200
    this.#outcome.abandon(nowMs, isAnswered ? this.#outcomeSoFar : null)
  }

  /** Counts nothing more: the proxy cut it off, or will send it again. */
  cancel(): void {
    this.#outcome.cancel()
  }

  get #outcomeSoFar(): RequestOutcome {
    return this.#isLoop ? outcomes.failure : outcomeOfStatus(this.status, this.#hasBody)
  }

  /** Some gRPC servers send their head before they begin to work. */
  #timeGrpcAnswer(nowMs: number): void {
    if (this.#isGrpc && !this.#hasBody) this.#outcome.bucket = latencyBucket(nowMs - this.#sentMs)
  }
}

function isServerError(status: number): boolean {
  return status >= 500 && status <= 599
}

/** Long enough to check a client's login, and shorter than the usual idle timeouts. */
const droppedWithinMs = 3_000

/** Follows a WebSocket, or a connection of an unknown protocol, from its start to its end. */
export class MeasuredStream {
  readonly #meter: RequestMeter
  readonly #startMs: number
  #isOpen = true

  constructor(meter: RequestMeter, nowMs: number) {
    this.#meter = meter
    this.#startMs = nowMs
    meter.streams.opened++
  }

  /** The app has ended it, although the client had not. */
  endedByApp(nowMs: number): void {
    if (this.#isOpen && nowMs - this.#startMs < droppedWithinMs) this.#meter.streams.dropped++
    this.ended()
  }

  ended(): void {
    if (this.#isOpen) this.#meter.streams.closed++
    this.#isOpen = false
  }
}
