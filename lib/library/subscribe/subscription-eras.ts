/**
 * Follows eras for a subscription. An era is a change of the app's behaviour that all nodes make together, at
 * a signed time or counter value (such as a block height), provided that enough of the fleet supports it.
 */

import type { Pool } from '../../core/evidence/pool.ts'
import { isClockOff } from '../../core/rollout/approval/authority-checks.ts'
import type { EraFacts } from '../../core/rollout/state/input.ts'
import { noBacking } from '../../core/rollout/eras/lock-in.ts'
import { stepEras, type EraState } from '../../core/rollout/eras/state-machine.ts'
import { dateText, eraPlans } from '../../core/rollout/eras/plans.ts'
import { eraBacking, eraBitsOf } from '../../core/rollout/eras/fleet-support.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { EventStream } from './event-stream.ts'
import type { SubscriptionStateFile } from './state-file.ts'
import type { EraInfo } from './subscribe-types.ts'

interface EraContext {
  readonly trustState: TrustState
  readonly pool: Pick<Pool, 'eraCensus' | 'memberOf'>
  readonly clockSkewMs: number | null
  /** The initial sync with peers has finished. */
  readonly isSettled: boolean
  readonly nowMs: number
}

/** Tracks eras for a subscription, persisting each change and emitting it once. */
export class SubscriptionEras {
  readonly #events: EventStream
  readonly #supported: readonly string[]
  readonly #counters: Record<string, number> = {}
  #states: readonly EraState[] = []

  constructor(events: EventStream, supported: readonly string[]) {
    this.#events = events
    this.#supported = supported
  }

  /** Active and upcoming eras, in order. */
  get list(): readonly EraInfo[] {
    return this.#states.map((state) => this.#describe(state))
  }

  count(counter: string, value: number): void {
    this.#counters[counter] = value
  }

  /** Advances the eras. Returns the decision inputs and the time of the next update (unix ms). */
  update(
    stateFile: SubscriptionStateFile,
    context: EraContext
  ): { readonly facts: EraFacts; readonly untilMs: number | null } {
    const { trustState, pool, clockSkewMs, isSettled, nowMs } = context
    const step = stepEras({
      plans: trustState.trust === null ? null : eraPlans(trustState),
      memory: stateFile.value.eras,
      nowMs,
      isClockOff: isClockOff(clockSkewMs),
      counters: this.#counters,
      backing: (plan) => (isSettled ? eraBacking(pool, plan, nowMs) : noBacking)
    })
    stateFile.set({ eras: step.memory })
    const before = new Map(this.#states.map((state) => [state.plan.name, this.#describe(state)]))
    this.#states = step.eras
    for (const era of this.list) {
      const previous = before.get(era.name)
      const hasChanged = previous?.phase !== era.phase || previous.date !== era.date
      if (hasChanged) this.#events.emit({ tag: 'era', era })
    }
    return { facts: this.#facts(stateFile, nowMs), untilMs: step.untilMs }
  }

  #facts(stateFile: SubscriptionStateFile, nowMs: number): EraFacts {
    const supports = (name: string): boolean => this.#supported.includes(name)
    const inactive = this.#states.filter(({ phase }) => phase !== 'active')
    const dates = inactive.flatMap(({ plan: { name, date } }) =>
      date?.source === 'time' && date.atMs > nowMs && supports(name) ? [date.atMs] : []
    )
    return {
      bits: eraBitsOf(this.#states, stateFile.value.eras, { nowMs, supports }),
      ahead: inactive.some(({ phase }) => phase !== 'cancelled' && phase !== 'lapsed'),
      active: this.#states.filter(({ phase }) => phase === 'active').map(({ plan }) => plan.name),
      nextMs: dates.length === 0 ? null : Math.min(...dates)
    }
  }

  #describe({ plan: { name, date }, phase }: EraState): EraInfo {
    const supported = this.#supported.includes(name)
    return { name, phase, date: date === null ? null : dateText(date), supported }
  }
}
