/**
 * Looks for a lasting rise in the error output of processes whose requests are not measured. For a
 * queue worker, that is the only sign that its jobs fail. Dropped connections count as errors too.
 */
import { MINUTE } from '../../base/units.ts'
import type { AnalysisSettings } from '../plan/analysis-settings.ts'
import { heldConnections, unusualDrops, type HeldConnections } from './dropped-connections.ts'
import { describeErrorRise, errorLineLimit, type Usage } from './resources.ts'

export const outputSignal = 'error output'

/** Rates are in lines per millisecond. */
export interface OutputCheck {
  /** Whether the `start` process counts too, beside the further processes. */
  readonly includesMain: boolean
  /** The old version's mean rate, and that of its busiest block. */
  readonly usualRate: number
  readonly peakRate: number
  readonly held: HeldConnections | null
  /** Whether dropped connections have been counted. */
  readonly hasDrops: boolean
  /** How long the serving version has been observed. */
  readonly ageMs: number
  /** Since the last comparison. */
  readonly lines: number
  readonly durationMs: number
  /** The number of comparisons in a row that found a rise, and the rate at the last of them. */
  readonly rises: number
  readonly risenRate: number
  /** Whether the last window alone was above the limit, even at the start. */
  readonly isHigh: boolean
}

/** The whole fleet is watched at once after the period, so a short outage must not count then. */
const risesToRegress = { inPeriod: 2, later: 6 }

function linesOf(usage: Usage, includesMain: boolean): number {
  return (includesMain ? usage.errorLines : usage.processErrorLines) ?? 0
}

function errorsOf({ includesMain, held }: OutputCheck, usage: Usage): number {
  return linesOf(usage, includesMain) + unusualDrops(held, usage)
}

/** `blocks` are those of the old version. Null if its output was not counted. */
export function beginOutputCheck(
  blocks: readonly Usage[],
  includesMain: boolean
): OutputCheck | null {
  if (blocks.length === 0 || blocks.some(({ errorLines }) => errorLines === null)) return null
  const lines = (block: Usage): number => linesOf(block, includesMain)
  const sum = (count: (block: Usage) => number): number =>
    blocks.reduce((total, block) => total + count(block), 0)
  return restarted({
    includesMain,
    usualRate: sum(lines) / sum(({ durationMs }) => durationMs),
    peakRate: Math.max(...blocks.map((block) => lines(block) / Math.max(block.durationMs, MINUTE))),
    held: heldConnections(blocks),
    hasDrops: false,
    risenRate: 0
  })
}

/** The same limits, for a process that has just started. */
export function restarted(
  check: Omit<OutputCheck, 'ageMs' | 'lines' | 'durationMs' | 'rises' | 'isHigh'>
): OutputCheck {
  return { ...check, ageMs: 0, lines: 0, durationMs: 0, rises: 0, isHigh: false }
}

function add(check: OutputCheck, usage: Usage): OutputCheck {
  return {
    ...check,
    lines: check.lines + errorsOf(check, usage),
    hasDrops: check.hasDrops || unusualDrops(check.held, usage) > 0,
    durationMs: check.durationMs + usage.durationMs
  }
}

/** Timers are not exact, so a window that is a little short completes a comparison too. */
function isComparisonDue({ durationMs }: OutputCheck, settings: AnalysisSettings): boolean {
  return durationMs >= 0.9 * settings.watchWindowMs
}

/** Half a comparison is left out, so that warnings at the start cause one rise at most. */
export function observeOutput(
  before: OutputCheck,
  usage: Usage,
  settings: AnalysisSettings
): OutputCheck {
  const ageMs = before.ageMs + usage.durationMs
  const isStarting = ageMs - usage.durationMs / 2 < settings.watchWindowMs / 2
  const limit = errorLineLimit(before, settings.watchWindowMs) * usage.durationMs
  const isHigh = errorsOf(before, usage) > limit
  const check = { ...(isStarting ? before : add(before, usage)), ageMs, isHigh }
  if (!isComparisonDue(check, settings)) return check
  const rate = check.lines / check.durationMs
  const next = { ...check, lines: 0, durationMs: 0 }
  return rate > errorLineLimit(check, check.durationMs)
    ? { ...next, rises: check.rises + 1, risenRate: rate }
    : { ...next, rises: 0 }
}

/** Whether a young version prints too many errors, but not yet for long enough to count. */
export function isOutputUndecided(
  { isHigh, rises, ageMs }: OutputCheck,
  settings: AnalysisSettings
): boolean {
  return (isHigh || rises > 0) && ageMs < (risesToRegress.inPeriod + 2) * settings.watchWindowMs
}

export function hasRegressed({ rises, ageMs }: OutputCheck, settings: AnalysisSettings): boolean {
  return rises >= risesToRegress[ageMs <= settings.periodMs ? 'inPeriod' : 'later']
}

/**
 * Tells whether the rate is now nearer to its limit than to the regression, on a log scale. Null
 * between comparisons, and while the output may come from the start.
 */
export function checkOutputRecovery(
  before: OutputCheck,
  usage: Usage,
  settings: AnalysisSettings
): readonly [OutputCheck, 'recovered' | 'affected' | null] {
  const check = { ...add(before, usage), ageMs: before.ageMs + usage.durationMs }
  if (!isComparisonDue(check, settings)) return [check, null]
  const next = { ...check, lines: 0, durationMs: 0 }
  const limit = Math.sqrt(errorLineLimit(check, check.durationMs) * check.risenRate)
  if (check.lines / check.durationMs <= limit) return [next, 'recovered']
  return [{ ...next, rises: check.rises + 1 }, check.rises === 0 ? null : 'affected']
}

export function describeOutput({ usualRate, risenRate, hasDrops }: OutputCheck): string {
  const what = hasDrops ? 'errors and dropped connections' : 'errors'
  return describeErrorRise(usualRate, risenRate, what)
}
