import type { Clock } from '../../core/base/ports.ts'
import { SECOND } from '../../core/base/units.ts'

/** Smaller differences between wall and monotonic time are not treated as a jump. */
const toleranceMs = SECOND

/**
 * The time base of stored timestamps and deadlines. When the wall clock jumps, it continues on
 * monotonic time until its owner has shifted the stored values, so no duration changes.
 */
export class Timeline {
  readonly #clock: Clock
  #offsetMs: number

  /** `lastMs` is the last time before a restart. A clock that is now earlier has jumped back. */
  constructor(clock: Clock, lastMs = 0) {
    this.#clock = clock
    this.#offsetMs = Math.max(clock.wallMs(), lastMs) - clock.steadyMs()
  }

  nowMs(): number {
    const wallMs = this.#clock.wallMs()
    return wallMs - this.#jumpAt(wallMs)
  }

  /** The size of a jump that has not been accepted yet, or 0. */
  jumpMs(): number {
    return this.#jumpAt(this.#clock.wallMs())
  }

  /** Follows a jump. Returns the function that the owner must apply to every stored time. */
  accept(jumpMs: number): (ms: number) => number {
    this.#offsetMs += jumpMs
    return (ms) => Math.max(0, ms + jumpMs)
  }

  #jumpAt(wallMs: number): number {
    const jumpMs = Math.round(wallMs - this.#clock.steadyMs() - this.#offsetMs)
    return Math.abs(jumpMs) > toleranceMs ? jumpMs : 0
  }
}
