/** Estimates when a node's analysis of a good release has its result. */
import { SECOND } from '../../base/units.ts'
import { minRequests, type AnalysisSettings, type EarlyResult } from './analysis-settings.ts'

/** Whether a node with `rate` successful requests a second gets enough of them for a measurement. */
export function isMeasuredAt(rate: number, { periodMs }: AnalysisSettings): boolean {
  return rate * periodMs >= minRequests * SECOND
}

interface Progress {
  readonly rate: number
  readonly requests?: number
  readonly elapsedMs?: number
  readonly warmedUpMs?: number | null
}

interface NextResult {
  readonly leftMs: number
  readonly needed: number
}

/** The earliest of `results`, or the end of the period, for a node that gets measured. */
export function nextResult(
  settings: AnalysisSettings,
  results: readonly EarlyResult[],
  { rate, requests = 0, elapsedMs = 0, warmedUpMs = null }: Progress
): NextResult {
  const { periodMs, minWarmUpMs, windowMs } = settings
  const warmMs = warmedUpMs ?? Math.max(minWarmUpMs, elapsedMs)
  const atPeriod = { leftMs: periodMs - elapsedMs, needed: minRequests }
  return results
    .map((result): NextResult => {
      const needed = Math.max(minRequests, result.requests)
      const dueMs = Math.max(result.afterMs, warmMs + result.warmWindows * windowMs)
      const collectMs = needed > requests ? (SECOND * (needed - requests)) / rate : 0
      return { leftMs: Math.max(dueMs - elapsedMs, collectMs), needed }
    })
    .reduce((best, next) => (next.leftMs < best.leftMs ? next : best), atPeriod)
}
