/**
 * Looks for a gross rise in memory, CPU time or error output. Such a rise may be intended or
 * harmless, so it only blocks the rollout. Exceptions and a worker's errors are also judged by
 * `error-output.ts`.
 */
import { formatSize, MIB, MINUTE } from '../../../base/units.ts'
import type { AnalysisSettings } from '../../plan/analysis-settings.ts'
import * as json from '../../../records/json-format.ts'
import { awaitsVerification, isWatchOver, type Analysis } from '../analysis.ts'
import { isIgnored, lastingRow, waitsForOldWorker } from '../blame.ts'
import {
  addUsage,
  describeErrorRise,
  errorLineLimit,
  figure,
  hasEnoughUsage,
  loadOf,
  noUsage,
  peakRatio,
  usageFormat,
  type Usage,
  isComparisonDue
} from '../usage.ts'
import type { Check, CheckWindow } from './check.ts'

const resourcesFormat = json.struct({
  /** The old version: all of its history, and the highest rates per millisecond of any block. */
  baseline: usageFormat,
  peakCpu: json.number,
  peakErrorLines: json.number,
  /** How long the new version has been observed. */
  ageMs: json.number,
  /** The new version since the last comparison. */
  recent: usageFormat,
  /** Whether the last comparison found a rise. */
  isRising: json.boolean,
  /** The rise that holds the rollout, in words. */
  hold: json.nullable(json.string),
  isAboutOutput: json.withDefault(json.boolean, false)
})

type ResourceCheck = json.Infer<typeof resourcesFormat>

/** Null if resources are not, or no longer, compared. */
const format = json.struct({ resources: json.orNull(resourcesFormat) })

declare module '../analysis.ts' {
  interface CheckStates extends json.Infer<typeof format> {}
}

export const resourceCheck: Check<json.Infer<typeof format>> = {
  format,
  begin: ({ usage }, settings) => ({ resources: beginResourceCheck(usage, settings) }),
  observe: checkResources,
  hold: ({ resources }) => resources?.hold ?? null,
  isWatching: ({ resources }) => resources !== null,
  // Without traffic, this check is all that precedes the node's report.
  needsShortWindows: ({ resources, watchMs }, { periodMs }) =>
    resources !== null && resources.ageMs < periodMs && watchMs === 0,
  end: () => ({ resources: null })
}

const memoryMargins = { ratio: 2, bytes: 64 * MIB }
const cpuMargins = { ratio: 3, cores: 0.05 }
/** A version says little about the memory of one that has run this many times as long. */
const comparableAge = 3

/** Null if the old version was observed too briefly. */
function beginResourceCheck(
  blocks: readonly Usage[],
  settings: AnalysisSettings
): ResourceCheck | null {
  if (!hasEnoughUsage(blocks, settings)) return null
  const peak = (count: (usage: Usage) => number): number =>
    Math.max(...blocks.map((block) => count(block) / Math.max(block.durationMs, MINUTE)))
  return {
    baseline: blocks.reduce(addUsage, noUsage),
    peakCpu: peak(({ cpuMs }) => cpuMs),
    peakErrorLines: peak(({ errorLines }) => errorLines ?? 0),
    ageMs: 0,
    recent: noUsage,
    isRising: false,
    hold: null,
    isAboutOutput: false
  }
}

/**
 * A rise in memory blocks the rollout at once. CPU time and error output must be high in two comparisons in a
 * row, and one comparison without a rise ends the block.
 */
function observeUsage(
  before: ResourceCheck,
  usage: Usage,
  settings: AnalysisSettings
): ResourceCheck {
  const ageMs = before.ageMs + usage.durationMs
  if (before.ageMs < settings.minWarmUpMs) return { ...before, ageMs }
  const check = { ...before, ageMs, recent: addUsage(before.recent, usage) }
  const memory = memoryRise(check)
  if (!isComparisonDue(check.recent, settings.watchWindowMs))
    return { ...check, hold: check.hold ?? memory }
  const printed = errorOutputRise(check)
  const rise = printed ?? cpuRise(check)
  const hold = memory ?? (check.isRising ? rise : null)
  const isAboutOutput = hold !== null && hold === printed
  return { ...check, recent: noUsage, isRising: rise !== null, hold, isAboutOutput }
}

/** Whether CPU time or error output is high but does not block yet, even in an unfinished comparison. */
export function isRiseUndecided(check: ResourceCheck): boolean {
  if (check.hold !== null) return false
  if (check.isRising) return true
  return check.recent.durationMs > 0 && (errorOutputRise(check) ?? cpuRise(check)) !== null
}

/** How many times as many requests the new version serves, and at least 1. */
function loadRatio({ baseline, recent }: ResourceCheck): number {
  return Math.max(1, loadOf(recent) / loadOf(baseline))
}

function memoryRise(check: ResourceCheck): string | null {
  const { baseline, recent, ageMs, hold } = check
  const age = hold === null ? ageMs / (comparableAge * baseline.durationMs) : 1
  const ratio = memoryMargins.ratio * Math.max(1, age, loadRatio(check) / 2)
  const limit = Math.max(ratio * baseline.memoryBytes, baseline.memoryBytes + memoryMargins.bytes)
  if (baseline.memoryBytes === 0 || recent.memoryBytes <= limit) return null
  return `memory rose from ${formatSize(baseline.memoryBytes)} to ${formatSize(recent.memoryBytes)}`
}

function cpuRise(check: ResourceCheck): string | null {
  const { baseline, recent, peakCpu } = check
  const [old, now] = [baseline.cpuMs / baseline.durationMs, recent.cpuMs / recent.durationMs]
  const limit = Math.max(cpuMargins.ratio * old, peakRatio * peakCpu, old + cpuMargins.cores)
  if (now <= limit * loadRatio(check)) return null
  if (baseline.requests === 0 || recent.requests === 0) {
    return `CPU use rose from ${figure(100 * old)} to ${figure(100 * now)} % of a core`
  }
  const [from, to] = [baseline.cpuMs / baseline.requests, recent.cpuMs / recent.requests]
  return `CPU time per request rose from ${figure(from)} to ${figure(to)} ms`
}

function errorOutputRise(check: ResourceCheck): string | null {
  const { baseline, recent, peakErrorLines } = check
  if (baseline.errorLines === null || recent.errorLines === null) return null
  const now = recent.errorLines / recent.durationMs
  const rates = { usualRate: baseline.errorLines / baseline.durationMs, peakRate: peakErrorLines }
  if (now <= errorLineLimit(rates, recent.durationMs, loadRatio(check))) return null
  return `error output rose ${describeErrorRise(rates.usualRate, now)}`
}

/** Resources are compared for the period, for the watch, and for as long as they block. */
function checkResources(analysis: Analysis, window: CheckWindow): Analysis {
  const { usage, context, settings } = window
  if (analysis.resources === null || usage === undefined) return analysis
  const blocks = lastingRow('resources', context).action === 'ask'
  const counted = {
    ...usage,
    errorLines: countedErrorLines(usage, window),
    ...(!blocks && { cpuMs: 0, memoryBytes: 0 }),
    // The command's requests bypass the proxy, so nothing would explain their CPU time.
    ...(awaitsVerification(analysis) && { cpuMs: 0 })
  }
  const resources = observeUsage(analysis.resources, counted, settings)
  const isCalm = resources.hold === null && !resources.isRising
  const isOver = isCalm && isWatchOver(analysis, resources.ageMs, settings)
  return { ...analysis, resources: isOver ? null : resources }
}

function countedErrorLines(usage: Usage, window: CheckWindow): number | null {
  if (usage.errorLines === null || isIgnored('error-lines', window.context)) return null
  const ignoresWords = isIgnored('failure-words', window.context)
  const all = usage.errorLines - (ignoresWords ? usage.wordLines : 0)
  const ofWorkers = usage.processErrorLines - (ignoresWords ? usage.processWordLines : 0)
  return waitsForOldWorker('error-lines', window) ? all - ofWorkers : all
}
