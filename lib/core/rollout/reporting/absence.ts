/**
 * Tracks how long a node was offline, by the census, an hourly count in which nodes announce themselves.
 * After a long absence the node keeps a quiet period of up to two hours, in which it stays out of a sampled
 * census or, after more than a week, also sends no reports.
 */
import { DAY, HOUR } from '../../base/units.ts'
import { censusInterval } from '../../evidence/census/census-set.ts'
import { isClockOff } from '../approval/authority-checks.ts'
import type { DecideInput } from '../state/input.ts'
import type { RolloutMemory, AbsenceState } from '../state/memory.ts'

/** After a longer absence, a node skips the next two sampled censuses. */
const shortAbsenceHours = 3

/**
 * After a longer absence a node is treated as new: reports are kept for a week after a rollout, and
 * keys younger than a week do not report. Nights, weekends and short holidays must stay below this
 * limit, or such fleets would never fill a stage.
 */
const longAbsenceHours = (7 * DAY) / HOUR

/** The number of censuses a returning node skips. */
const quietIntervals = 2

/**
 * Hours since the last census at which this node was online. Returns 0 on a fresh install or if the
 * clock was set back.
 */
export function absentFor({ census }: RolloutMemory, nowMs: number): number {
  if (census === null) return 0
  return Math.max(0, censusInterval(nowMs) - Math.max(census.interval, census.seen ?? 0))
}

/** On the first decision after more than a week offline, the absence in ms; otherwise 0. */
export function longAbsenceMs({ self, network }: DecideInput): number {
  const hours = self.member && !isClockOff(network.clockSkewMs) ? (self.absentFor ?? 0) : 0
  return hours > longAbsenceHours ? hours * HOUR : 0
}

/** The absence state to store with the census of `interval`. */
export function absenceStateAt(
  { memory, self, network }: DecideInput,
  interval: number
): AbsenceState {
  const { census } = memory
  const hours = self.absentFor ?? 0
  const quietUntil = hours > shortAbsenceHours ? interval + quietIntervals : census?.quietUntil
  const reportsFrom = hours > longAbsenceHours ? interval + quietIntervals : census?.reportsFrom
  // A host without a clock battery boots in the past. Keep the latest known hour until peers
  // confirm the clock, or correcting it would look like an absence.
  const seen = Math.max(census?.interval ?? 0, census?.seen ?? 0)
  return {
    ...(isFutureInterval(quietUntil, interval) ? { quietUntil } : {}),
    ...(isPlausible(reportsFrom, interval) ? { reportsFrom } : {}),
    ...(seen > interval && network.clockSkewMs === null ? { seen } : {})
  }
}

/** Whether `mark` is a plausible future interval. */
export function isFutureInterval(mark: number | undefined, interval: number): mark is number {
  return isPlausible(mark, interval) && mark > interval
}

/** Rejects marks far in the future, left by a clock that was temporarily ahead. */
function isPlausible(mark: number | undefined, interval: number): mark is number {
  return mark !== undefined && mark <= interval + quietIntervals
}

/**
 * When this node may report again after more than a week offline, in unix ms, or null. The
 * node enforces this itself: peers cannot detect an absence, because large censuses are sampled and
 * kept for only three hours.
 */
export function reportsFromMs({ memory, nowMs }: DecideInput): number | null {
  const from = memory.census?.reportsFrom
  return isPlausible(from, censusInterval(nowMs)) ? from * HOUR : null
}

/** The maximum length of the quiet period. */
export const quietMs = quietIntervals * HOUR
