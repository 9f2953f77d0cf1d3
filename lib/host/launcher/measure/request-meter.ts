/** Counts the requests of one version, and follows each one until its outcome is known. */
import {
  latencyBucket,
  latencyBuckets,
  unansweredAfterMs,
  type RequestCounts,
  type UnmeasuredReason
} from '../../../core/records/measurement.ts'
import { ActiveList, type Listed } from '../sockets/io.ts'
import { outcomes, RedirectLoops, type OutcomeSink, type RequestOutcome } from './outcomes.ts'

/** A request or connection whose outcome is not known yet. */
export interface UnfinishedRequest extends Listed {
  /** Counts it as unanswered if it has waited too long. */
  check(nowMs: number): void
}

/** See `MeasuredStream`. Dropped streams are among the closed ones. */
export interface StreamTotals {
  opened: number
  closed: number
  dropped: number
}

/** Counts the requests of one version over all routes, and keeps track of the open ones. */
export class RequestMeter<Sink extends OutcomeSink = OutcomeSink> {
  readonly outcomes: Sink
  counters = zeroCounts()
  streams = zeroStreams()
  readonly open = new ActiveList<UnfinishedRequest>()
  readonly redirects = new RedirectLoops()
  #unreadable: UnmeasuredReason | null = null

  constructor(sink: Sink) {
    this.outcomes = sink
  }

  get counts(): RequestCounts {
    return { ...this.counters, latency: [...this.counters.latency] }
  }

  get isEmpty(): boolean {
    const { requests, serverErrors, resets, aborted } = this.counters
    const { opened, closed } = this.streams
    return requests + serverErrors + resets + aborted + opened + closed === 0
  }

  /** Set if the app has answered connections, but none of them in readable HTTP. */
  get unmeasured(): UnmeasuredReason | null {
    return this.counters.requests > this.counters.resets ? null : this.#unreadable
  }

  clear(): void {
    this.counters = zeroCounts()
    this.streams = zeroStreams()
    this.#unreadable = null
  }

  /** To be called before the outcomes are read, so that they include requests that still hang. */
  checkOpen(nowMs: number): void {
    for (const request of this.open.items) request.check(nowMs)
  }

  unreadable(reason: UnmeasuredReason): void {
    this.#unreadable = reason
  }

  /** Adds counts taken in another process. */
  add(more: RequestCounts, streams = zeroStreams()): void {
    for (const key of ['opened', 'closed', 'dropped'] as const) this.streams[key] += streams[key]
    const counts = this.counters
    for (const key of ['requests', 'serverErrors', 'resets', 'aborted', 'latencySumMs'] as const) {
      counts[key] += more[key]
    }
    counts.local += more.local ?? 0
    counts.latency = counts.latency.map((count, bucket) => count + (more.latency[bucket] ?? 0))
  }

  /** Returns the bucket. */
  addLatency(ms: number): number {
    const { latency } = this.counters
    const bucket = latencyBucket(ms)
    latency[bucket] = (latency[bucket] ?? 0) + 1
    this.counters.latencySumMs += ms
    return bucket
  }
}

function zeroStreams(): StreamTotals {
  return { opened: 0, closed: 0, dropped: 0 }
}

function zeroCounts() {
  const latency = Array.from({ length: latencyBuckets }, () => 0)
  return { requests: 0, serverErrors: 0, resets: 0, aborted: 0, local: 0, latency, latencySumMs: 0 }
}

/** One side has stalled if the other has waited this long for it. */
export const stallMs = 1_000

/** Counts one request or connection on its route: once when it hangs, and once when it ends. */
export class PendingOutcome implements UnfinishedRequest {
  /** -1 once it has ended. */
  index = -1
  /** Whether it is the app's turn. */
  isWaiting = false
  /** The time of the latest progress on either side. */
  sinceMs: number
  /** The `latencyBucket` of its answer. */
  bucket = 0
  readonly #meter: RequestMeter
  readonly #key: string
  #isUnanswered = false

  constructor(meter: RequestMeter, key: string, nowMs: number) {
    this.#meter = meter
    this.#key = key
    this.sinceMs = nowMs
    meter.open.add(this)
  }

  check(nowMs: number, limitMs = unansweredAfterMs): void {
    const isOverdue = this.isWaiting && nowMs - this.sinceMs >= limitMs
    if (!isOverdue || this.#isUnanswered || this.index < 0) return
    this.#isUnanswered = true
    this.#meter.outcomes.count(this.#key, outcomes.unanswered, 0, nowMs)
  }

  progressed(nowMs: number): void {
    this.check(nowMs)
    this.sinceMs = nowMs
  }

  /** `grpcStatus` is the name of the status of a call that did not succeed. */
  end(outcome: RequestOutcome, nowMs: number, grpcStatus?: string): void {
    this.check(nowMs)
    if (!this.#meter.open.delete(this)) return
    const sink = this.#meter.outcomes
    if (this.#isUnanswered) sink.count(this.#key, outcomes.late, 0, nowMs)
    if (grpcStatus === undefined) sink.count(this.#key, outcome, this.bucket, nowMs)
    else sink.countCall?.(this.#key, outcome, grpcStatus, nowMs)
  }

  /** Turns the success with which it has ended into a failure. */
  markBroken(nowMs: number): void {
    this.#meter.outcomes.count(this.#key, outcomes.broken, this.bucket, nowMs)
  }

  /** The client left. `outcome` applies if it was receiving an answer at the time. */
  abandon(nowMs: number, outcome: RequestOutcome | null = null): void {
    this.check(nowMs, stallMs)
    if (outcome !== null && nowMs - this.sinceMs < stallMs) this.end(outcome, nowMs)
    else this.cancel()
  }

  /** Counts nothing more. */
  cancel(): void {
    this.#meter.open.delete(this)
  }
}

/** Counts what passes over a relayed connection. It has no access to the sockets. */
export interface ProtocolObserver {
  /** What is in progress; null if the protocol does not show it. */
  readonly activity: ConnectionActivity | null
  fromClient(bytes: Buffer, nowMs: number): void
  fromApp(bytes: Buffer, nowMs: number): void
  /**
   * `isOrderly`: the app sent FIN, which can end a body. Returns whether a waiting client lost a
   * request; null if the protocol does not show it.
   */
  appClosed(nowMs: number, isOrderly: boolean, clientEndedMs: number | null): boolean | null
  /** `leftMs` is when the client stopped waiting. */
  clientClosed(leftMs: number): void
  /** Frees its memory and counts nothing more. */
  stop(): void
}

/**
 * `request`: one that will end by itself. `stream`: only responses that need not end. `answered`:
 * the app sent last, and may or may not have finished.
 */
export type ConnectionActivity = 'idle' | 'request' | 'stream' | 'answered'
