import {
  latencyBucket,
  latencyBuckets,
  type RequestCounts,
  type UnmeasuredReason
} from '../../../records/measurement.ts'

/** One side has stalled if the other has waited this long for it. */
const stallMs = 1_000

/** Counts the requests of one version in constant memory. */
export class RequestMeter {
  #counts = zeroCounts()
  #unreadable: UnmeasuredReason | null = null
  #generation = 0

  get counts(): RequestCounts {
    return { ...this.#counts, latency: [...this.#counts.latency] }
  }

  get isEmpty(): boolean {
    return this.#counts.requests + this.#counts.resets + this.#counts.aborted === 0
  }

  /** Increases whenever the counts return to zero. */
  get generation(): number {
    return this.#generation
  }

  /** Set if the app has answered connections, but none of them in readable HTTP. */
  get unmeasured(): UnmeasuredReason | null {
    return this.#counts.requests > this.#counts.resets ? null : this.#unreadable
  }

  clear(): void {
    this.#counts = zeroCounts()
    this.#unreadable = null
    this.#generation++
  }

  /** The head of a final response arrived. */
  answered(status: number, waitedMs: number): void {
    this.#counts.requests++
    if (isServerError(status)) this.#counts.serverErrors++
    this.#addLatency(waitedMs)
  }

  /** The app did not finish a response that was counted with this status. */
  truncated(status: number): void {
    if (!isServerError(status)) this.#counts.resets++
  }

  /** The app closed without a response, which is correct if the client stalled in its request. */
  dropped(isRequestComplete: boolean, waitedMs: number): void {
    if (!isRequestComplete && waitedMs >= stallMs) this.#counts.aborted++
    else {
      this.#counts.requests++
      this.#counts.resets++
    }
  }

  /** The client left before a response. */
  aborted(isRequestComplete: boolean, waitedMs: number): void {
    this.#counts.aborted++
    if (isRequestComplete && waitedMs >= stallMs) this.#addLatency(waitedMs)
  }

  unreadable(reason: UnmeasuredReason): void {
    this.#unreadable = reason
  }

  /** Adds counts taken in another process. */
  add(more: RequestCounts): void {
    const counts = this.#counts
    for (const key of ['requests', 'serverErrors', 'resets', 'aborted', 'latencySumMs'] as const) {
      counts[key] += more[key]
    }
    counts.latency = counts.latency.map((count, bucket) => count + (more.latency[bucket] ?? 0))
  }

  #addLatency(ms: number): void {
    const { latency } = this.#counts
    const bucket = latencyBucket(ms)
    latency[bucket] = (latency[bucket] ?? 0) + 1
    this.#counts.latencySumMs += ms
  }
}

function zeroCounts() {
  const latency = Array.from({ length: latencyBuckets }, () => 0)
  return { requests: 0, serverErrors: 0, resets: 0, aborted: 0, latency, latencySumMs: 0 }
}

function isServerError(status: number): boolean {
  return status >= 500 && status <= 599
}
