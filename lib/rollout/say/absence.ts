import { DAY, HOUR } from '../../base/units.ts'
import { censusInterval } from '../../crowd/sets/census.ts'
import { isClockOff } from '../decide/against.ts'
import type { DecideInput } from '../decide/input.ts'
import type { RolloutMemory } from '../decide/memory.ts'

/** Absent for more hours than that, a node is silent in the first two censuses that draw a lot. */
const nightFrom = 3

/**
 * Absent for more hours than that, a node is as new: the fleet keeps reports of a rollout for a
 * week after its end, and a key younger than a week reports on nothing. Machines that are off at
 * night, over a weekend or for some holidays stay below; if they counted, such a fleet would never
 * fill a stage.
 */
const lostFrom = (7 * DAY) / HOUR

/** Censuses that whoever comes back lets pass. */
const quietFor = 2

/** What a node remembers of an absence, by intervals of the census; absent: there was none. */
export interface Quiet {
  /** The first one in which it takes part in the lottery again. */
  readonly quietUntil?: number
  /** The first one in which it may report on a release, after more than a week. */
  readonly reportsFrom?: number
  /** The latest one it ever knew, while its clock is behind that and no peer confirms it. */
  readonly seen?: number
}

/**
 * Hours since the last census for which this node was there; 0 if there was none, or the clock was
 * set back: a fresh install was not away.
 */
export function absentFor({ census }: RolloutMemory, nowMs: number): number {
  if (census === null) return 0
  return Math.max(0, censusInterval(nowMs) - Math.max(census.interval, census.seen ?? 0))
}

/** It is the first look after an absence of more than a week: how long that was, in ms; else 0. */
export function backAfterMs({ self, network }: DecideInput): number {
  const hours = self.member && !isClockOff(network.clockSkewMs) ? (self.absentFor ?? 0) : 0
  return hours > lostFrom ? hours * HOUR : 0
}

/** What the memory of a census in `interval` says of an absence, now or shortly before. */
export function quietIn({ memory, self, network }: DecideInput, interval: number): Quiet {
  const { census } = memory
  const hours = self.absentFor ?? 0
  const quietUntil = hours > nightFrom ? interval + quietFor : census?.quietUntil
  const reportsFrom = hours > lostFrom ? interval + quietFor : census?.reportsFrom
  // A machine without a battery starts in the past: until peers agree with its clock, the latest
  // hour it knew stays, else setting the clock right would look like an absence.
  const seen = Math.max(census?.interval ?? 0, census?.seen ?? 0)
  return {
    ...(isAhead(quietUntil, interval) ? { quietUntil } : {}),
    ...(isNear(reportsFrom, interval) ? { reportsFrom } : {}),
    ...(seen > interval && network.clockSkewMs === null ? { seen } : {})
  }
}

/** Whether a mark lies ahead, and has to be waited for. */
export function isAhead(mark: number | undefined, interval: number): mark is number {
  return isNear(mark, interval) && mark > interval
}

/** A clock that was far ahead for a while leaves marks in the future: they count for nothing. */
function isNear(mark: number | undefined, interval: number): mark is number {
  return mark !== undefined && mark <= interval + quietFor
}

/**
 * From when on this node may be drawn as a reporter, in unix ms, after it was away for more than a
 * week; null: it never was (S45). The node itself holds to it, for others cannot tell: of a large
 * fleet only a lottery speaks in each census, and they keep one for three hours.
 */
export function reportsFromMs({ memory, nowMs }: DecideInput): number | null {
  const from = memory.census?.reportsFrom
  return isNear(from, censusInterval(nowMs)) ? from * HOUR : null
}

/** How long whoever comes back says nothing, at most, in ms. */
export const quietMs = quietFor * HOUR
