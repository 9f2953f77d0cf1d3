import { assert } from '../../../core/base/assert.ts'
import { SECOND } from '../../../core/base/units.ts'

const defaultWindowMs = 5 * SECOND
/** Samples closer together than this are merged. */
const resolutionMs = 100

/** Measures throughput over a sliding window. Timestamps must be monotonic. */
export class RateMeter {
  readonly #windowMs: number
  readonly #startedMs: number
  #samples: { readonly ms: number; bytes: number }[] = []

  constructor(startedMs: number, window: number = defaultWindowMs) {
    this.#startedMs = startedMs
    this.#windowMs = window
  }

  add(bytes: number, nowMs: number): void {
    const last = this.#samples.at(-1)
    assert(last === undefined || nowMs >= last.ms, 'time is monotonic')
    if (last !== undefined && nowMs - last.ms < resolutionMs) last.bytes += bytes
    else this.#samples.push({ ms: nowMs, bytes })
    this.#dropExpired(nowMs)
  }

  /** Bytes per second, averaged over at least one second. */
  rate(nowMs: number): number {
    this.#dropExpired(nowMs)
    const spanMs = Math.min(this.#windowMs, nowMs - this.#startedMs)
    const bytes = this.#samples.reduce((sum, sample) => sum + sample.bytes, 0)
    return Math.round((bytes * SECOND) / Math.max(SECOND, spanMs))
  }

  #dropExpired(nowMs: number): void {
    const firstMs = nowMs - this.#windowMs
    if ((this.#samples[0]?.ms ?? nowMs) < firstMs) {
      this.#samples = this.#samples.filter(({ ms }) => ms >= firstMs)
    }
  }
}
