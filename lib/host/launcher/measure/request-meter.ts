import {
  latencyBucket,
  latencyBuckets,
  type RequestCounts,
  type UnmeasuredReason
} from '../../../core/records/measurement.ts'
import { ActiveList, type Listed } from '../active-list.ts'
import type { OutcomeSink } from './outcomes.ts'
import { RedirectLoops } from './redirects.ts'

/** A request or connection whose outcome is not known yet. */
export interface OpenRequest extends Listed {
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
  readonly open = new ActiveList<OpenRequest>()
  readonly redirects = new RedirectLoops()
  #unreadable: UnmeasuredReason | null = null

  constructor(outcomes: Sink) {
    this.outcomes = outcomes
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
