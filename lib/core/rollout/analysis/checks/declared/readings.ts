/** Compares one reading that has `bad` in `ota.json` with its usual value. It only states facts. */
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import { readingsOf, type Sample } from '../../sample.ts'
import {
  isWorse,
  meanOf,
  sharedTrend,
  usualRange,
  type Direction,
  type Trends
} from './usual-readings.ts'
import * as json from '../../../../records/json-format.ts'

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

export type ReadingCheck = Required<Omit<json.Infer<typeof storedReading>, 'mustGrow'>>

/** Version 0.30.0 stored no `worst`. */
export const readingFormat = json.converted(
  storedReading,
  ({ mustGrow: _mustGrow, worst, ...rest }): ReadingCheck => ({
    ...rest,
    worst: worst ?? rest.usual
  }),
  (check) => ({ ...check, mustGrow: false })
)

/** As long as a block of the baseline, with the default plan. */
export const spanWindows = 12
const minScrapes = 3
/** Beyond this factor, what is left of the demand allows no comparison. */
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
  return { name, bad, usual, worst, spanMs, graceMs, ...unmeasured }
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
