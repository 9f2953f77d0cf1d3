/**
 * Tells whether a cluster's member (node) does its work, from `progress` readings: app metrics that should
 * keep rising, such as a block height. It learns the usual gap between rises, and calls a longer pause late
 * or stalled. That only delays other members' stops, so little evidence is needed. Times are on the monotonic
 * clock.
 */
import { DAY, MINUTE, SECOND } from '../../base/units.ts'
import type { WorkState } from '../../records/frames/group.ts'

const progressTimes = {
  /** A reading is late only after its usual gap plus this time, which allows for one scrape without a rise. */
  slackMs: 5 * SECOND,
  /** A member says `rising` for this long after a rise. A late member must ask more often than that. */
  risingMs: 20 * SECOND,
  /** The shortest pause after which a member is `stalled`, is listed as a problem, and takes a fix first. */
  stalledMs: MINUTE,
  /** A member whose own pause is this long no longer waits for a stalled one, unless another still works. */
  standstillMs: 5 * MINUTE
} as const

/**
 * The usual gap is this quantile of the gaps, weighted by their length, so a rare outage does not lengthen
 * it.
 */
const usualShare = 0.9
/** A reading is late after this multiple of its usual gap. */
const lateFactor = 1.5

/** When one reading has risen on this node. */
export interface Pace {
  /** Null until this daemon has read it. */
  readonly value: number | null
  /** Null until the first rise. */
  readonly roseMs: number | null
  /** A histogram of the time spent in the gaps between rises; see `boundMs`. */
  readonly spentMs: readonly number[]
  /** The last overdue gap. It may have been a fault, so it counts only once a similar one has followed. */
  readonly strayMs?: number
}

export const noPace: Pace = { value: null, roseMs: null, spentMs: [] }

/** One scrape of a reading. The value of a counter is its rate. */
export interface Scrape {
  readonly value: number
  readonly isGauge: boolean
  readonly nowMs: number
  /** For how long the app has passed every probe. A gap that includes a restart or a failure is not a usual one. */
  readonly healthyForMs: number
}

/** The longest gap that a bucket of the histogram takes. */
const boundMs = (bucket: number): number => SECOND * Math.SQRT2 ** bucket
const sum = (values: readonly number[]): number => values.reduce((total, one) => total + one, 0)

export function withScrape(pace: Pace, { value, isGauge, nowMs, healthyForMs }: Scrape): Pace {
  const hasRisen = value > (isGauge ? (pace.value ?? Infinity) : 0)
  if (!hasRisen) return { ...pace, value }
  const gapMs = nowMs - (pace.roseMs ?? -Infinity)
  if (gapMs > healthyForMs) return { ...pace, value, roseMs: nowMs }
  const isStray = gapMs >= lateAfterMs(pace) && gapMs > 2 * (pace.strayMs ?? 0)
  if (isStray) return { ...pace, value, roseMs: nowMs, strayMs: gapMs }
  // Halving lets the record follow a chain that changes its pace.
  const weight = sum(pace.spentMs) > DAY ? 0.5 : 1
  let bucket = 0
  while (boundMs(bucket) < gapMs) bucket++
  const spentMs = Array.from(
    { length: Math.max(bucket + 1, pace.spentMs.length) },
    (_, index) => weight * (pace.spentMs[index] ?? 0) + (index === bucket ? gapMs : 0)
  )
  return { ...pace, value, roseMs: nowMs, spentMs }
}

/** Infinite for a reading that has not risen twice, as on a member without keys. */
export function usualGapMs({ spentMs }: Pace): number {
  let leftMs = usualShare * sum(spentMs)
  const bucket = spentMs.findIndex((ms) => (leftMs -= ms) < 0)
  return bucket < 0 ? Infinity : boundMs(bucket)
}

function lateAfterMs(pace: Pace): number {
  const usualMs = usualGapMs(pace)
  return Math.max(lateFactor * usualMs, usualMs + progressTimes.slackMs)
}

export interface Work {
  /** Null if no reading has a pace yet. */
  readonly state: WorkState | null
  /** The reading that is late or stalled. */
  readonly overdue?: { readonly name: string; readonly forMs: number }
  /** As far as this member can tell, the readings of all members have stopped. */
  readonly isStandstill?: boolean
}

/** `othersRoseMs` is when another member last said that it is `rising`. */
export function judgeWork(
  paces: ReadonlyMap<string, Pace>,
  { nowMs, othersRoseMs }: { readonly nowMs: number; readonly othersRoseMs: number }
): Work {
  const readings = [...paces]
    .filter(([, { spentMs }]) => spentMs.length > 0)
    .map(([name, pace]) => ({ name, forMs: nowMs - (pace.roseMs ?? 0), lateMs: lateAfterMs(pace) }))
  if (readings.length === 0) return { state: null }
  const late = readings
    .filter(({ forMs, lateMs }) => forMs >= lateMs)
    .map(({ lateMs, ...one }) => ({
      ...one,
      limitMs: Math.max(progressTimes.stalledMs, 2 * lateMs)
    }))
  const sinceOthersMs = nowMs - othersRoseMs
  const stalled = late.find(({ forMs, limitMs }) => forMs - sinceOthersMs >= limitMs)
  const worst = stalled ?? late[0]
  if (worst !== undefined) {
    const { name, forMs, limitMs } = worst
    const isStandstill = stalled
      ? sinceOthersMs >= limitMs
      : forMs >= Math.max(progressTimes.standstillMs, limitMs)
    return { state: stalled ? 'stalled' : 'late', overdue: { name, forMs }, isStandstill }
  }
  const isRising = readings.some(({ forMs }) => forMs < progressTimes.risingMs)
  return { state: isRising ? 'rising' : 'steady' }
}

/** Of two members that want to stop, the one with the higher rank does less work, and goes first. */
export function idleRank(state: WorkState | null | undefined): number {
  return state === 'stalled' ? 2 : Number(state === 'late')
}

/**
 * Whether a healthy member counts as unavailable to one that wants to stop. `states` are those of all members.
 * If all are late, the whole group has stopped and must get its fix. Stalled members take turns with each other.
 */
export function doesNoWork(
  other: WorkState | null | undefined,
  own: WorkState | null | undefined,
  states: readonly (WorkState | null | undefined)[]
): boolean {
  if (own === 'stalled') return false
  return other === 'stalled' || (other === 'late' && isAnyWorking(states))
}

export function isAnyWorking(states: readonly (WorkState | null | undefined)[]): boolean {
  return states.some((state) => state === 'rising' || state === 'steady')
}
