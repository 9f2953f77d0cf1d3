import {
  noSignal,
  isSignalled,
  lockByMs,
  signalAfter,
  type Backing,
  type Signal
} from './signal.ts'
import { byBeginning, type EraDate, type EraPlan } from './table.ts'
import { stringify } from '../../records/json-format.ts'
import { eraPlanFormat } from './memory-format.ts'

/** What a node keeps of an era, so that it never begins twice and never ends. Plain JSON. */
export interface KeptEra extends Signal {
  readonly plan: EraPlan
  /** When it began here, unix ms; null: not yet. */
  readonly begunMs: number | null
}

export interface EraMemory {
  readonly v: 1
  readonly eras: readonly KeptEra[]
}

export const noEras: EraMemory = { v: 1, eras: [] }

/**
 * Where an era stands for this node. `signalling`: its fleet has to confirm the date, `locked-in`:
 * it did, `postponed` and `failed`: it did not. `lapsed`: a newer word of it was here before, or
 * its signers are no quorum any more.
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
  /** The date is there and this clock too far off to be believed: it begins when that is over. */
  readonly waitsForClock: boolean
}

export interface EraInput {
  /** Null: nothing that signers said can be read here; the last valid list stays (S84). */
  readonly plans: readonly EraPlan[] | null
  readonly memory: EraMemory
  /** The machine's clock, not below the newest quorum-signed date. */
  readonly nowMs: number
  /** It is far off the median of the peers. */
  readonly isClockOff: boolean
  /** Counters as the app told them last. */
  readonly counters: Readonly<Record<string, number>>
  /** Asked for eras whose date the fleet has to confirm, and for no other. */
  readonly backing: (plan: EraPlan) => Backing
}

export interface EraStep {
  readonly memory: EraMemory
  /** In the order in which they begin. */
  readonly eras: readonly EraState[]
  /** When the next one begins, unix ms; null: nobody knows. */
  readonly untilMs: number | null
  /** A counter decides about one of them: it is to be asked again and again. */
  readonly countsOn: boolean
}

/**
 * What has begun, and what is to come. The same statements, time and counters give the same answer
 * on every node; what has begun is never judged again, whatever becomes of its signers.
 */
export function stepEras(input: EraInput): EraStep {
  const { memory } = input
  const names = new Set([
    ...(input.plans ?? []).map(({ name }) => name),
    ...memory.eras.map(({ plan }) => plan.name)
  ])
  const looked = [...names].map((name) => look(name, input))
  const kept = looked.map((one) => one.kept).toSorted(byBeginning)
  const isSame =
    kept.length === memory.eras.length && kept.every((one, index) => one === memory.eras[index])
  const eras = looked.map((one) => one.state).toSorted(byBeginning)
  const open = eras.filter(({ phase }) => awaited.has(phase))
  const times = open.flatMap(({ plan }) => momentsOf(plan)).filter((ms) => ms > input.nowMs)
  return {
    memory: isSame ? memory : { v: 1, eras: kept },
    eras,
    untilMs: times.length === 0 ? null : Math.min(...times),
    countsOn: open.some(({ plan }) => plan.date?.source === 'counter')
  }
}

/** Phases from which an era may still begin. */
const awaited: ReadonlySet<EraPhase> = new Set(['dated', 'signalling', 'locked-in', 'postponed'])

function look(name: string, input: EraInput): { kept: KeptEra; state: EraState } {
  const held = input.memory.eras.find(({ plan }) => plan.name === name) ?? null
  if (held !== null && held.begunMs !== null) return shown(held, 'active')
  const told = input.plans?.find((plan) => plan.name === name) ?? null
  const plan = input.plans === null ? (held?.plan ?? null) : told
  if (plan === null || (held !== null && plan.seq < held.plan.seq)) {
    if (held === null) throw new Error(`era "${name}" is neither told nor kept`)
    return shown(held, 'lapsed')
  }
  const isNew = held === null || !isSamePlan(held.plan, plan)
  const kept: KeptEra = isNew ? { plan, begunMs: null, ...noSignal } : held
  if (plan.date === null) return shown(kept, plan.stand === 'dated' ? 'void' : plan.stand)
  return dated(kept, plan.date, input)
}

function dated(kept: KeptEra, date: EraDate, input: EraInput): { kept: KeptEra; state: EraState } {
  const { plan } = kept
  const signals = isSignalled(plan)
  const { nowMs } = input
  const signal = signals
    ? signalAfter(kept, plan, { backing: input.backing(plan), nowMs })
    : { backs: false, locked: true }
  const isSame = (['backs', 'locked', 'most'] as const).every((name) => signal[name] === kept[name])
  const now = isSame ? kept : { ...kept, ...signal }
  const isHere = hasCome(date, input)
  const waitsForClock = isHere && date.source === 'time' && input.isClockOff
  if (isHere && signal.locked && !waitsForClock) {
    // By time every node writes the same moment down, however late it looks.
    return shown({ ...now, begunMs: date.source === 'time' ? date.atMs : nowMs }, 'active')
  }
  const short = plan.onShort === 'fail' ? 'failed' : 'postponed'
  const coming = signals ? (signal.locked ? 'locked-in' : 'signalling') : 'dated'
  return shown(now, isHere && !signal.locked ? short : coming, waitsForClock)
}

function hasCome(date: EraDate, { nowMs, counters }: EraInput): boolean {
  if (date.source === 'time') return nowMs >= date.atMs
  return Object.hasOwn(counters, date.counter) && (counters[date.counter] ?? 0) >= date.at
}

function shown(
  kept: KeptEra,
  phase: EraPhase,
  waitsForClock = false
): { kept: KeptEra; state: EraState } {
  const { plan, begunMs } = kept
  return { kept, state: { plan, phase, begunMs, waitsForClock } }
}

/** Of one name and number there may be two after all, and terms of the lower id. */
function isSamePlan(a: EraPlan, b: EraPlan): boolean {
  return a.seq === b.seq && stringify(eraPlanFormat, a) === stringify(eraPlanFormat, b)
}

/** When something changes by itself: the date, and the end of the vote on it. */
function momentsOf(plan: EraPlan): readonly number[] {
  if (plan.date?.source !== 'time') return []
  const byMs = isSignalled(plan) ? lockByMs(plan) : null
  return byMs === null ? [plan.date.atMs] : [byMs, plan.date.atMs]
}
