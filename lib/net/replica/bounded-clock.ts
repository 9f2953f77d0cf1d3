/**
 * The clock of a node or a library: wall time bounded by signed dates, and the detection of jumps
 * between wall time and monotonic time.
 */
import type { Clock } from '../../core/base/ports.ts'
import { SECOND } from '../../core/base/units.ts'
import { maxClockSkewMs } from '../../core/evidence/gossip-interface.ts'
import { signedDateMs } from '../../core/trust/queries/trust-dates.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'

/**
 * The system clock, bounded below by the newest quorum-signed date. While the system clock is
 * before that date, time runs on from the date at the rate of the monotonic clock.
 */
export class BoundedClock implements Clock {
  readonly #system: Clock
  #authority: { readonly trustState: TrustState } | null = null
  #trustState: TrustState | null = null
  #signedMs = 0
  /** The estimated time minus monotonic time. */
  #offsetMs = -Infinity

  constructor(system: Clock) {
    this.#system = system
  }

  /** Sets the source of signed dates. Until then this is the system clock. */
  follow(authority: { readonly trustState: TrustState }): this {
    this.#authority = authority
    return this
  }

  /** How far the system clock is known to be behind. */
  get behindMs(): number {
    return Math.max(0, this.wallMs() - this.#system.wallMs())
  }

  systemMs(): number {
    return this.#system.wallMs()
  }

  wallMs(): number {
    this.#readSignedDate()
    const systemMs = this.#system.wallMs()
    return systemMs >= this.#signedMs ? systemMs : this.steadyMs() + this.#offsetMs
  }

  steadyMs(): number {
    return this.#system.steadyMs()
  }

  after(delayMs: number, fn: () => void): () => void {
    return this.#system.after(delayMs, fn)
  }

  #readSignedDate(): void {
    const trustState = this.#authority?.trustState ?? null
    if (trustState === null || trustState === this.#trustState) return
    const signedMs = signedDateMs(trustState)
    // The date falls when its signers are removed, and no estimate based on it may remain.
    const keptMs = signedMs < this.#signedMs ? -Infinity : this.#offsetMs
    this.#offsetMs = Math.max(keptMs, signedMs - this.steadyMs())
    this.#signedMs = signedMs
    this.#trustState = trustState
  }
}

/**
 * How far this node's clock is at least ahead of every one of several peers, negative if it is behind.
 * Zero within the tolerance, or if the peers do not agree on the direction.
 */
export function clockErrorMs(peers: readonly { readonly skewMs: number }[], behindMs = 0): number {
  const skews = peers.length < 2 ? [0] : peers.map(({ skewMs }) => skewMs)
  const lateMs = behindMs + Math.max(0, Math.min(...skews))
  if (lateMs > maxClockSkewMs) return -Math.round(lateMs)
  const earlyMs = -Math.max(...skews)
  return earlyMs > maxClockSkewMs ? Math.round(earlyMs) : 0
}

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
