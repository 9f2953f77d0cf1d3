/**
 * Times how long the app has been healthy without a break. A node of a cluster counts as available to the
 * others only once that has lasted long enough.
 */
import type { Clock } from '../../../core/base/ports.ts'
import { SECOND } from '../../../core/base/units.ts'
import { appState } from '../../../core/cutover/guard/app-state.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import type { GroupPort, StopLimit } from './group-port.ts'

/**
 * A restarted app counts as available after this long, since it may pass its probe before it sees that it is
 * behind.
 */
const settleMs = 30 * SECOND

type Probes = Pick<GroupPort, 'hasFailedProbe' | 'passingForMs'>

export class HealthTimer {
  readonly #clock: Clock
  readonly #state: () => CutoverState
  readonly #probes: Probes
  #sinceMs: number | null = null

  constructor(clock: Clock, state: () => CutoverState, probes: Probes) {
    this.#clock = clock
    this.#state = state
    this.#probes = probes
  }

  /** Undefined unless the app serves. Call it at every reconcile, so that it sees each restart. */
  read(): number | undefined {
    const nowMs = this.#clock.steadyMs()
    const isServing = appState(this.#state()) === 'serving'
    this.#sinceMs = isServing && !this.#probes.hasFailedProbe() ? (this.#sinceMs ?? nowMs) : null
    if (!isServing) return undefined
    // A probe can fail and pass again between two readings.
    const passingForMs = this.#probes.passingForMs?.() ?? Infinity
    return Math.floor(Math.min(nowMs - (this.#sinceMs ?? nowMs), passingForMs))
  }

  /** Whether the app serves, but not yet for long enough to count as available under the limit. */
  isSettling(limit: StopLimit | null): boolean {
    if (limit === null) return false
    return (this.read() ?? Infinity) < Math.min(settleMs, limit.trialMs ?? Infinity)
  }
}
