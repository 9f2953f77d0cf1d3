/**
 * Divides a series of request counts into stretches with a similar share of failures, to tell usual failures
 * from incidents (stretches with clearly more). Both `status` and the canary analysis use it.
 */
import { MINUTE, SECOND } from '../../base/units.ts'
import { ln, upperBound } from './sequential-test.ts'

export interface FailureCount {
  readonly failed: number
  readonly requests: number
}

export interface RiseLimits {
  /** Of the odds of a failure. */
  readonly factor: number
  /** A log-likelihood ratio. */
  readonly evidence: number
}

/** Chance reaches this evidence in about one of a million tests. */
export const riseLimits: RiseLimits = { factor: 2, evidence: 12 }
/** A rise has ended once it would have failed about this many more requests. */
export const endLimits: RiseLimits = { factor: 2, evidence: 7 }
export const minRise = { failed: 5, share: 0.01 }
/** If at least this share of the requests fails, that is taken for an outage and not as usual. */
export const outageShare = 0.25
/** An incident counts as recurring after `count` bursts, with pauses of at most `pauseMs`. */
const recurring = { count: 3, pauseMs: 10 * MINUTE }
/** If failures have fallen within this time, the last reading is taken to include the incident's end. */
const lastReadingMs = 35 * SECOND

export const noTally: FailureCount = { failed: 0, requests: 0 }

export function addTallies(a: FailureCount, b: FailureCount): FailureCount {
  return { failed: a.failed + b.failed, requests: a.requests + b.requests }
}

export function shareOf({ failed, requests } = noTally): number {
  return failed === 0 ? 0 : failed / requests
}

/** Whether clearly more requests fail in `a` than in `b`. */
export function isAbove(
  a: FailureCount,
  b: FailureCount,
  { factor, evidence } = riseLimits
): boolean {
  if (a.failed < minRise.failed || a.failed < minRise.share * a.requests) return false
  const [odds, otherOdds] = [a.failed * (b.requests - b.failed), b.failed * (a.requests - a.failed)]
  return odds >= factor * otherOdds && evidenceOfChange(a, b) >= evidence
}

/** Whether the share has halved, by any number of requests or none. */
export function failsFarLess(now: FailureCount, before: FailureCount): boolean {
  return before.failed > 0 && 2 * now.failed * before.requests <= before.failed * now.requests
}

/** The upper confidence bound of the share of failures. */
export function boundOf({ failed, requests }: FailureCount): number {
  return upperBound(failed / requests, requests)
}

/** The log-likelihood ratio of two shares of failures against one. */
export function evidenceOfChange(a: FailureCount, b: FailureCount): number {
  return a.failed + b.failed === 0 ? 0 : fit(a) + fit(b) - fit(addTallies(a, b))
}

function fit({ failed, requests }: FailureCount): number {
  const term = (part: number): number => (part <= 0 ? 0 : part * ln(Math.max(1, requests / part)))
  return -term(failed) - term(requests - failed)
}

export interface Division {
  /** By the index in the series. */
  readonly isUsual: readonly boolean[]
  /** The index from which an incident that goes on has had its present level. */
  readonly incidentFrom: number | null
  /** Whether that incident comes and goes. */
  readonly isRecurring: boolean
}

/** Consecutive entries of a series that fail alike. */
interface Stretch extends FailureCount {
  readonly from: number
  readonly end: number
}

/**
 * The usual share of failures is the lowest that the series has clearly had, however briefly and
 * whenever. Null if the share has never changed.
 */
export function divide(
  series: readonly FailureCount[],
  durationsMs: readonly number[]
): Division | null {
  if (series.reduce(addTallies, noTally).failed < minRise.failed) return null
  const runs = withEnd(runsOf(series), series)
  const [calm] = runs.toSorted((a, b) => boundOf(a) - boundOf(b))
  const risen = runs.filter((run) => calm !== undefined && isAbove(run, calm, endLimits))
  const last = risen.at(-1)
  if (last === undefined) return null
  const isUsual = series.map((_, at) => !risen.some(({ from, end }) => from <= at && at < end))
  const before = runs[runs.indexOf(last) - 1]
  const lastMs = durationsMs.slice(last.from).reduce((sum, ms) => sum + ms, 0)
  const isEnding =
    before !== undefined && lastMs > 0 && lastMs <= lastReadingMs && isAbove(before, last)
  const current = last.end === series.length && !isEnding ? last.from : null
  const from = recurringFrom(isUsual, durationsMs)
  return { isUsual, incidentFrom: from ?? current, isRecurring: from !== null }
}

/** Joins the most similar neighbours, until all that remain clearly differ. */
function runsOf(series: readonly FailureCount[]): readonly Stretch[] {
  const starts = series.flatMap(({ requests }, index) => (requests > 0 ? [index] : []))
  const runs = starts.map((index, at): Stretch => {
    const { failed, requests } = series[index] ?? noTally
    return { failed, requests, from: at === 0 ? 0 : index, end: starts[at + 1] ?? series.length }
  })
  const distanceAt = (index: number): number => {
    const [a, b] = [runs[index], runs[index + 1]]
    if (a === undefined || b === undefined) return Infinity
    const evidence = evidenceOfChange(a, b)
    return evidence >= riseLimits.evidence && (isAbove(a, b) || isAbove(b, a)) ? Infinity : evidence
  }
  const distances = runs.map((_, index) => distanceAt(index))
  for (let least = Math.min(...distances); least < Infinity; least = Math.min(...distances)) {
    const index = distances.indexOf(least)
    const joined = runs
      .slice(index, index + 2)
      .reduce((a, b) => ({ ...addTallies(a, b), from: a.from, end: b.end }))
    runs.splice(index, 2, joined)
    distances.splice(index, 2, distanceAt(index))
    if (index > 0) distances[index - 1] = distanceAt(index - 1)
  }
  return runs
}

/** Separates a recovery that is too recent for a run of its own. */
function withEnd(runs: readonly Stretch[], series: readonly FailureCount[]): readonly Stretch[] {
  const last = runs.at(-1)
  if (last === undefined) return runs
  let tail = noTally
  for (let from = last.end - 1; from > last.from; from--) {
    tail = addTallies(tail, series[from] ?? noTally)
    const head = { failed: last.failed - tail.failed, requests: last.requests - tail.requests }
    if (isAbove(head, tail, endLimits))
      return runs.toSpliced(-1, 1, { ...last, ...head, end: from }, { ...last, ...tail, from })
  }
  return runs
}

/** Where an incident began that has kept coming and going until now, or null. */
function recurringFrom(isUsual: readonly boolean[], durationsMs: readonly number[]): number | null {
  const stretches: { isUsual: boolean; from: number; ms: number }[] = []
  for (const [from, value] of isUsual.entries()) {
    if (stretches[0]?.isUsual !== value) stretches.unshift({ isUsual: value, from, ms: 0 })
    if (stretches[0]) stretches[0].ms += durationsMs[from] ?? 0
  }
  const end = stretches.findIndex((one) => one.isUsual && one.ms > recurring.pauseMs)
  const chain = end < 0 ? stretches : stretches.slice(0, end)
  const bursts = chain.filter((one) => !one.isUsual)
  const [latest, ...earlier] = chain.filter(({ from }) => from >= (bursts.at(-1)?.from ?? 0))
  const isInRhythm = earlier.some(
    (one) => one.isUsual === latest?.isUsual && 2 * one.ms >= latest.ms
  )
  return bursts.length >= recurring.count && isInRhythm ? (bursts.at(-1)?.from ?? null) : null
}
