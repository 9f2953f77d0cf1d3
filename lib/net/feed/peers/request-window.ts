/** Two requests keep even a slow peer busy. */
const minWindow = 2
/** Target time that a request spends queued at the peer. */
const targetQueueMs = 300
/** Weight of the newest sample in the moving averages. */
const smoothing = 0.25
/** Each unqueued response raises the minimum latency by this factor, so old minima expire. */
const minLatencyGrowth = 1.1

/**
 * Adapts the number of requests in flight to one peer to slightly above its bandwidth-delay
 * product. The peer never idles, and a slow peer does not tie up blocks that others could send.
 */
export class RequestWindow {
  readonly #maxWindow: number
  #window = minWindow
  #latencyMs: number | null = null
  #minLatencyMs = Infinity

  /** `maxWindow` caps the requests in flight. Values below 2 are raised to 2. */
  constructor(maxWindow: number) {
    this.#maxWindow = Math.max(minWindow, maxWindow)
  }

  get window(): number {
    return Math.round(this.#window)
  }

  /** Number of requests that saturates the peer. Further ones only queue. */
  get saturation(): number {
    const share = Number.isFinite(this.#minLatencyMs)
      ? this.#minLatencyMs / (this.#minLatencyMs + targetQueueMs)
      : 1
    return 2 * Math.max(minWindow, Math.ceil(this.#window * share))
  }

  /** Smoothed response time, or null before the first response. */
  get answerMs(): number | null {
    return this.#latencyMs
  }

  /** Records a response time. `inflight` counts the pending requests when this one was sent. */
  recordResponse(elapsedMs: number, inflight: number): void {
    const ms = Math.max(1, elapsedMs)
    const previous = this.#latencyMs ?? ms
    this.#latencyMs = previous + smoothing * (ms - previous)
    this.#minLatencyMs = Math.min(
      ms,
      this.#minLatencyMs * (inflight <= minWindow ? minLatencyGrowth : 1)
    )
    const target = (inflight * (this.#minLatencyMs + targetQueueMs)) / ms + 1
    const next = this.#window + smoothing * (target - this.#window)
    this.#window = Math.min(this.#maxWindow, Math.max(minWindow, next))
  }
}
