/**
 * Compares the level of a reading (an app metric with a `bad` direction in `ota.json`) with the old
 * version's. The usual range comes from the two-minute blocks of that version's history. A reading fails if
 * it stays twice as bad as the worst normal value for its grace time, unless other nodes' trends show the
 * same change. The caller decides what follows.
 */
import { medianBy, median } from '../../../../base/collections.ts'
import * as json from '../../../../records/json-format.ts'
import type { MetricTotals } from '../../../../records/measurement.ts'
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import { blockMs } from '../../baseline.ts'
import { addSamples, emptySample, readingsOf, type Sample } from '../../sample.ts'

export type Direction = 'down' | 'up'

/** Each reading as a multiple of its usual value on one node; null if both are zero. */
export type Trends = ReadonlyMap<string, number | null>

const minReadings = 3
/** A mean within this many standard errors of zero comes from a few bursts, and is not compared. */
const steadyErrors = 3
/** A reading is not steady if its worst normal value is below this share of the usual one. */
const steadyShare = 1 / 10
/** The range reaches this many times as far beyond the quartile as that is from the median. */
const spreadSteps = 3
const trendMax = 1_000
const worstFirstOrder = {
  down: (a: number, b: number) => a - b,
  up: (a: number, b: number) => b - a
}

export function meanOf({ count, sum }: Pick<MetricTotals, 'count' | 'sum'>): number | null {
  return count === 0 ? null : sum / count
}

export function meansOf(blocks: readonly Sample[], name: string): readonly number[] {
  return blocks.flatMap((block) => meanOf(readingsOf(block, name)) ?? [])
}

/** `stretchMs` is the length of the old version's longest bad stretch, which `worst` leaves out. */
type UsualRange = Pick<ReadingCheck, 'usual' | 'worst'> & { readonly stretchMs: number }

/** Null without enough readings, or if a fall could not be told from an ordinary pause. */
function usualRange(blocks: readonly Sample[], name: string, bad: Direction): UsualRange | null {
  const { count, sum, sumOfSquares } = readingsOf(blocks.reduce(addSamples, emptySample), name)
  const means = meansOf(blocks, name)
  const byBadness = worstFirstOrder[bad]
  const worstFirst = means.toSorted(byBadness)
  const [usual, middle] = [worstFirst[means.length >> 2], medianBy(means, byBadness)]
  if (usual === undefined || middle === undefined || count < minReadings) return null
  // One stretch may be a start or an outage. It makes the check wait longer, but does not blind it.
  const { from, length } = longestRun(means.map((mean) => isWorse(mean, usual, bad)))
  // An hour seldom includes the worst minutes of an uneven reading, so its spread widens the range too.
  const widened = usual > 0 && middle > 0 ? usual * (usual / middle) ** spreadSteps : usual
  const [worst = usual] = [widened, ...means.toSpliced(from, length)].toSorted(byBadness)
  const range = { usual, worst, stretchMs: length * blockMs }
  if (bad === 'up') return range
  const mean = sum / count
  const standardError = Math.sqrt(Math.max(0, sumOfSquares / count - mean ** 2) / count)
  const isSteady = Math.abs(mean) > steadyErrors * standardError && worst / usual >= steadyShare
  return usual !== 0 && isSteady ? range : null
}

function longestRun(flags: readonly boolean[]): { readonly from: number; readonly length: number } {
  let [longest, length] = [{ from: 0, length: 0 }, 0]
  for (const [index, flag] of flags.entries()) {
    length = flag ? length + 1 : 0
    if (length > longest.length) longest = { from: index + 1 - length, length }
  }
  return longest
}

/** Whether `value` is under half of `usual`, or over twice that. */
export function isWorse(value: number, usual: number, bad: Direction): boolean {
  return bad === 'down' ? value < usual - Math.abs(usual) / 2 : value > usual + Math.abs(usual)
}

/** Compares `recent` with the median of the earlier blocks. */
export function trendsOf(
  earlier: readonly Sample[],
  recent: Sample,
  names: readonly string[]
): Trends {
  const trends = new Map<string, number | null>()
  for (const name of names) {
    const [usual, now] = [median(meansOf(earlier, name)), meanOf(readingsOf(recent, name))]
    if (usual === undefined || now === null || usual < 0 || now < 0) continue
    trends.set(name, usual + now === 0 ? null : Math.min(trendMax, now / usual))
  }
  return trends
}

/**
 * The change in the bad direction that most other nodes share; 1 if they share none. Null if fewer than two
 * nodes give a trend, since this node's own fault could affect a single one.
 */
export function sharedTrend(
  others: readonly Trends[],
  name: string,
  bad: Direction
): number | null {
  const trends = others
    .map((one) => one.get(name))
    .flatMap((trend) => (trend === null && bad === 'up' ? 1 : (trend ?? [])))
  const middle = medianBy(trends, worstFirstOrder[bad])
  if (middle === undefined || trends.length < 2) return null
  return bad === 'down' ? Math.min(1, middle) : Math.max(1, middle)
}

export interface DeclaredReading {
  readonly name: string
  readonly bad: Direction
  /** `ratio`: a counter with `per`, or a histogram. */
  readonly source: 'gauge' | 'counter' | 'ratio'
  readonly intervalMs: number
  /** Whether it must keep rising. Without the key, the node goes by the reading's record. */
  readonly progress?: boolean | undefined
  /** A bound on the usual time between its rises. It comes from single scrapes, which show shorter gaps than windows. */
  readonly maxGapMs?: number
}

const sliceFormat = json.struct({ durationMs: json.number, count: json.count, sum: json.number })

type Slice = json.Infer<typeof sliceFormat>

/** `shared`: worse, but on most other nodes too. `failed`: worse for longer than `graceMs`. */
const readingStates = ['pending', 'passed', 'worse', 'shared', 'failed'] as const

const storedReading = json.struct({
  name: json.string,
  bad: json.oneOf('down', 'up'),
  /** The quartile of the old version's blocks on the bad side. */
  usual: json.number,
  /** The worst value that is normal. A regression is twice as bad. */
  worst: json.optional(json.number),
  /** Unused, but the last release requires it. */
  mustGrow: json.boolean,
  /** The time that `recent` covers. */
  spanMs: json.number,
  /** The time that a version gets to reach the usual value, for example by finding peers. */
  graceMs: json.number,
  state: json.oneOf(...readingStates),
  /** The last windows, oldest first. */
  recent: json.array(sliceFormat),
  /** The time since the start, or since the last window in which it passed. */
  unpassedMs: json.number,
  /** While the old version is checked: the value with which the new one failed. */
  failedValue: json.nullable(json.number),
  /** While the old version is checked: the time after `startMs` for which it must not be worse. */
  holdMs: json.withDefault(json.number, 0),
  /** The time for which it was worse after the start; null until it has passed. */
  startMs: json.orNull(json.number)
})

export type ReadingCheck = Required<json.Infer<typeof storedReading>>

/** Version 0.30.0 stored no `worst`. */
export const readingFormat = json.converted(
  storedReading,
  (stored): ReadingCheck => ({ worst: stored.usual, ...stored }),
  (check) => check
)

/** As long as a block of the baseline, with the default plan. */
export const spanWindows = 12
const minScrapes = 3
/** If other nodes have changed by more than this factor, the state is `shared` and not `failed`. */
const sharedFactor = 4

/** A bad stretch is a regression only beyond this multiple of the old version's longest. */
const stretchSlack = 2
/** A reading that varies by more than this share can be worse for minutes by chance, and gets twice the time. */
const evenShare = 1 / 3

/** However slow a version has been before, a fault must be found within two periods. */
export function boundedGraceMs(wantedMs: number, { periodMs }: AnalysisSettings): number {
  return Math.min(2 * periodMs, wantedMs)
}

export function spanOf(
  { intervalMs }: Pick<DeclaredReading, 'intervalMs'>,
  { windowMs }: AnalysisSettings
): number {
  return Math.max(spanWindows * windowMs, minScrapes * intervalMs)
}

/** Null if the reading cannot be compared. `blocks` are the old version's. */
export function beginReading(
  reading: DeclaredReading,
  blocks: readonly Sample[],
  settings: AnalysisSettings
): ReadingCheck | null {
  const { name, bad } = reading
  const [range, spanMs] = [usualRange(blocks, name, bad), spanOf(reading, settings)]
  if (range === null || spanMs > settings.periodMs) return null
  const { usual, worst, stretchMs } = range
  const stretchLimitMs = boundedGraceMs(spanMs + stretchSlack * stretchMs, settings)
  const graceMs = Math.max((isUneven(range) ? 2 : 1) * settings.maxWarmUpMs, spanMs, stretchLimitMs)
  return { name, bad, usual, worst, spanMs, graceMs, mustGrow: false, ...unmeasured }
}

function isUneven({ usual, worst }: Pick<ReadingCheck, 'usual' | 'worst'>): boolean {
  return Math.abs(worst - usual) > Math.abs(usual) * evenShare && usual !== 0
}

export const unmeasured = {
  state: 'pending',
  recent: [],
  unpassedMs: 0,
  failedValue: null,
  holdMs: 0,
  startMs: null
} as const

/** The check of the old version. A reading that comes in bursts can pass once by chance, so its pass must last. */
export function onOldVersion(check: ReadingCheck): ReadingCheck {
  const failedValue = ['failed', 'shared'].includes(check.state) ? recentValue(check) : null
  const holdMs = failedValue !== null && hasBurst(check, failedValue) ? 2 * check.spanMs : 0
  return { ...check, ...unmeasured, failedValue, holdMs }
}

/** Whether one of the last windows was twice as good as `mean`. */
function hasBurst({ recent, bad }: ReadingCheck, mean: number): boolean {
  return recent.some((slice) => isWorse(mean, meanOf(slice) ?? mean, bad))
}

/** The mean of the last windows; null if they had no reading. */
export function recentValue({ recent }: Pick<ReadingCheck, 'recent'>): number | null {
  const total = (key: 'count' | 'sum'): number => recent.reduce((sum, one) => sum + one[key], 0)
  return meanOf({ count: total('count'), sum: total('sum') })
}

/** Whether the trends of other nodes will soon be needed. */
export function needsTrends({ state, unpassedMs, graceMs, spanMs }: ReadingCheck): boolean {
  return state !== 'pending' && state !== 'passed' && unpassedMs >= graceMs - spanMs
}

/** Whether a reading that has passed is worse in the second half of its span, given the trend of others. */
export function hasFallen(check: ReadingCheck, trend = 1): boolean {
  const { recent, spanMs, worst, bad, startMs } = check
  const value = recentValue({ recent: lastSlices(recent, spanMs / 2) })
  return startMs !== null && value !== null && isWorse(value, worst * trend, bad)
}

/** A reading that has yet to pass may be warming up, and an uneven one needs its whole span. */
export function isClearlyWorse(
  check: ReadingCheck,
  { trends }: Pick<ReadingWindow, 'trends'>
): boolean {
  const { state, name, bad, usual, startMs } = check
  if (state !== 'pending') return state === 'failed' || (state === 'worse' && startMs !== null)
  if (isUneven(check) || hasBurst(check, usual)) return false
  return hasFallen(check, sharedTrend(trends ?? [], name, bad) ?? 1)
}

export interface ReadingWindow {
  readonly durationMs: number
  readonly sample: Sample
  /** Those of other nodes; null until they have had time to answer. */
  readonly trends: readonly Trends[] | null
  /** False if anyone can join the network. Trends may then delay a result, but not decide it. */
  readonly areTrusted: boolean
  /** The grace time after a start, going by what other nodes needed on this release. */
  readonly startGraceMs: number
}

export function observeReading(before: ReadingCheck, window: ReadingWindow): ReadingCheck {
  const { durationMs, sample } = window
  const { count, sum } = readingsOf(sample, before.name)
  const recent = lastSlices([...before.recent, { durationMs, count, sum }], before.spanMs)
  const check = { ...before, recent, unpassedMs: before.unpassedMs + durationMs }
  const state = stateOf(check, window)
  const { holdMs, unpassedMs } = before
  if (state === 'pending') return { ...check, state }
  if (state !== 'passed') return { ...check, state, startMs: holdMs > 0 ? null : check.startMs }
  const startMs = before.startMs ?? unpassedMs
  if (holdMs > 0 && unpassedMs < startMs + holdMs) return { ...check, state: 'pending', startMs }
  return { ...check, state, unpassedMs: 0, holdMs: 0, startMs }
}

function lastSlices(slices: readonly Slice[], spanMs: number): readonly Slice[] {
  let [start, coveredMs] = [slices.length, 0]
  while (start > 0 && coveredMs < spanMs) coveredMs += slices[--start]?.durationMs ?? 0
  return slices.slice(start)
}

/** The span and its second half must agree, so that neither a burst nor a change under way decides. */
function stateOf(
  check: ReadingCheck,
  { trends, areTrusted, startGraceMs }: ReadingWindow
): ReadingCheck['state'] {
  const { name, bad, worst, recent, spanMs, graceMs, unpassedMs, failedValue } = check
  const half = lastSlices(recent, spanMs / 2)
  if (half.length === recent.length) return 'pending'
  const trend = sharedTrend(trends ?? [], name, bad) ?? 1
  const isComparable = areTrusted
    ? trend >= 1 / sharedFactor && trend <= sharedFactor
    : !isWorse(trend, 1, bad)
  const isGood = (value: number | null): boolean =>
    value !== null &&
    !isWorse(value, isComparable && areTrusted ? worst * trend : worst, bad) &&
    (failedValue === null || isWorse(failedValue, value, bad))
  const results = [recent, half].map((slices) => isGood(recentValue({ recent: slices })))
  if (!results.includes(false)) return 'passed'
  if (results.includes(true)) return 'pending'
  if (!isComparable) return 'shared'
  const limitMs = Math.max(graceMs, check.startMs === null ? startGraceMs : 0)
  return unpassedMs < limitMs + (trends === null ? spanMs : 0) ? 'worse' : 'failed'
}
