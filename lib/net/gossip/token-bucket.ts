import type { Clock } from '../../core/base/ports.ts'

export interface TokenRate {
  /** Capacity and initial number of tokens. */
  readonly burst: number
  /** Refill rate. A function, because rates scale with the rollout's `settle` time. */
  readonly perSecond: () => number
}

/** A token bucket rate limiter. */
export class TokenBucket {
  readonly #clock: Clock
  readonly #rate: TokenRate
  #tokens: number
  #refilledMs: number

  constructor(clock: Clock, rate: TokenRate) {
    this.#clock = clock
    this.#rate = rate
    this.#tokens = rate.burst
    this.#refilledMs = clock.steadyMs()
  }

  /** Takes `count` tokens if all are available. */
  take(count = 1): boolean {
    this.#refill()
    if (this.#tokens < count) return false
    this.#tokens -= count
    return true
  }

  /** Takes up to `count` tokens and returns the number taken. */
  takeSome(count: number): number {
    this.#refill()
    const taken = Math.min(count, Math.floor(this.#tokens))
    this.#tokens -= taken
    return taken
  }

  /** Time until `count` tokens, capped at the burst, are available. */
  waitMs(count = 1): number {
    this.#refill()
    const missing = Math.max(0, Math.min(count, this.#rate.burst) - this.#tokens)
    return Math.ceil((missing / this.#rate.perSecond()) * 1_000)
  }

  #refill(): void {
    const nowMs = this.#clock.steadyMs()
    const gained = ((nowMs - this.#refilledMs) / 1_000) * this.#rate.perSecond()
    this.#tokens = Math.min(this.#rate.burst, this.#tokens + gained)
    this.#refilledMs = nowMs
  }
}
