/**
 * An era is a change of the app's behaviour that all nodes make at the same time. This computes each era's
 * phase from the signed plans, the clock, the app's counters and the fleet's support.
 */
import {
  initialLockIn,
  needsLockIn,
  lockInDeadlineMs,
  updateLockIn,
  type Backing
} from './lock-in.ts'
import { compareEraStart, type EraDate, type EraPlan } from './plans.ts'
import { stringify } from '../../records/json-format.ts'
import { eraPlanFormat } from './memory-format.ts'
import type { EraMemory, StoredEra } from './memory.ts'

export const noEras: EraMemory = { v: 1, eras: [] }

/**
 * `signalling`: the fleet has yet to confirm the date. `locked-in`: it has. `postponed` and
 * `failed`: it did not in time. `lapsed`: a newer statement was seen earlier, or the signers no
 * longer form a quorum.
 */
export type EraPhase =
  | 'announced'
  | 'dated'
  | 'signalling'
  | 'locked-in'
  | 'active'
  | 'postponed'
  | 'failed'
  | 'cancelled'
  | 'void'
  | 'disputed'
  | 'lapsed'

export interface EraState {
  readonly plan: EraPlan
  readonly phase: EraPhase
  readonly begunMs: number | null
  /** The date has passed, but the era waits until the local clock skew is resolved. */
  readonly waitsForClock: boolean
}

export interface EraInput {
  /** Null if the statements are unreadable. The last valid plans then still apply. */
  readonly plans: readonly EraPlan[] | null
  readonly memory: EraMemory
  /** Unix ms, never earlier than the newest quorum-signed date. */
  readonly nowMs: number
  /** The local clock is far from the peers' median. */
  readonly isClockOff: boolean
  /** The latest counter values reported by the app. */
  readonly counters: Readonly<Record<string, number>>
  /** Called only for eras that need lock-in. */
  readonly backing: (plan: EraPlan) => Backing
}

export interface EraStep {
  readonly memory: EraMemory
  /** In the order in which they begin. */
  readonly eras: readonly EraState[]
  /** The next date or lock-in deadline in unix ms, or null. */
  readonly untilMs: number | null
  /** A pending era depends on a counter, so the caller must keep polling counters. */
  readonly countsOn: boolean
}

/**
 * The same statements, time and counters give the same result on every node. An active era is never
 * re-evaluated, even if its signers are removed.
 */
export function stepEras(input: EraInput): EraStep {
  const { memory } = input
  const names = new Set([
    ...(input.plans ?? []).map(({ name }) => name),
    ...memory.eras.map(({ plan }) => plan.name)
  ])
  const results = [...names].map((name) => evaluateEra(name, input))
  const stored = results.map((era) => era.stored).toSorted(compareEraStart)
  const isSame =
    stored.length === memory.eras.length && stored.every((era, index) => era === memory.eras[index])
  const eras = results.map((era) => era.state).toSorted(compareEraStart)
  const open = eras.filter(({ phase }) => pendingPhases.has(phase))
  const times = open.flatMap(({ plan }) => transitionTimes(plan)).filter((ms) => ms > input.nowMs)
  return {
    memory: isSame ? memory : { v: 1, eras: stored },
    eras,
    untilMs: times.length === 0 ? null : Math.min(...times),
    countsOn: open.some(({ plan }) => plan.date?.source === 'counter')
  }
}

/** Phases from which an era may still begin. */
const pendingPhases: ReadonlySet<EraPhase> = new Set([
  'dated',
  'signalling',
  'locked-in',
  'postponed'
])

function evaluateEra(name: string, input: EraInput): { stored: StoredEra; state: EraState } {
  const previous = input.memory.eras.find(({ plan }) => plan.name === name) ?? null
  if (previous !== null && previous.begunMs !== null) return withPhase(previous, 'active')
  const signed = input.plans?.find((plan) => plan.name === name) ?? null
  const plan = input.plans === null ? (previous?.plan ?? null) : signed
  if (plan === null || (previous !== null && plan.seq < previous.plan.seq)) {
    if (previous === null) throw new Error(`era "${name}" is neither planned nor stored`)
    return withPhase(previous, 'lapsed')
  }
  const isNew = previous === null || !isSamePlan(previous.plan, plan)
  const stored: StoredEra = isNew ? { plan, begunMs: null, ...initialLockIn } : previous
  if (plan.date === null) return withPhase(stored, plan.status === 'dated' ? 'void' : plan.status)
  return evaluateDated(stored, plan.date, input)
}

function evaluateDated(
  stored: StoredEra,
  date: EraDate,
  input: EraInput
): { stored: StoredEra; state: EraState } {
  const { plan } = stored
  const signals = needsLockIn(plan)
  const { nowMs } = input
  const signal = signals
    ? updateLockIn(stored, plan, { backing: input.backing(plan), nowMs })
    : { signalsLockIn: false, locked: true }
  const isSame = (['signalsLockIn', 'locked', 'maxFleetSize'] as const).every(
    (name) => signal[name] === stored[name]
  )
  const updated = isSame ? stored : { ...stored, ...signal }
  const isDue = isDateReached(date, input)
  const waitsForClock = isDue && date.source === 'time' && input.isClockOff
  if (isDue && signal.locked && !waitsForClock) {
    // Record the scheduled time, so that all nodes agree however late they evaluate it.
    return withPhase({ ...updated, begunMs: date.source === 'time' ? date.atMs : nowMs }, 'active')
  }
  const missedPhase = plan.onShort === 'fail' ? 'failed' : 'postponed'
  const pendingPhase = signals ? (signal.locked ? 'locked-in' : 'signalling') : 'dated'
  return withPhase(updated, isDue && !signal.locked ? missedPhase : pendingPhase, waitsForClock)
}

function isDateReached(date: EraDate, { nowMs, counters }: EraInput): boolean {
  if (date.source === 'time') return nowMs >= date.atMs
  return Object.hasOwn(counters, date.counter) && (counters[date.counter] ?? 0) >= date.at
}

function withPhase(
  stored: StoredEra,
  phase: EraPhase,
  waitsForClock = false
): { stored: StoredEra; state: EraState } {
  const { plan, begunMs } = stored
  return { stored, state: { plan, phase, begunMs, waitsForClock } }
}

/** Compares content too, because conflicting statements can share a name and sequence number. */
function isSamePlan(a: EraPlan, b: EraPlan): boolean {
  return a.seq === b.seq && stringify(eraPlanFormat, a) === stringify(eraPlanFormat, b)
}

/** The times at which the phase can change: the lock-in deadline and the date. */
function transitionTimes(plan: EraPlan): readonly number[] {
  if (plan.date?.source !== 'time') return []
  const byMs = needsLockIn(plan) ? lockInDeadlineMs(plan) : null
  return byMs === null ? [plan.date.atMs] : [byMs, plan.date.atMs]
}
