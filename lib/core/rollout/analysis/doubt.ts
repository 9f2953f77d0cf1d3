/** Says whether a version looks worse before the analysis has a result. No decision depends on it. */
import type { Diagnosis } from '../../records/diagnosis.ts'
import type { AnalysisSettings } from '../plan/analysis-settings.ts'
import type { Analysis } from './analysis.ts'
import type { Attempt } from './driver.ts'
import { worstRoute } from './failing-routes.ts'
import { isClearlyBeyond } from './sequential-test.ts'
import { minBadRequests, type Signal } from './signal.ts'
import { overall, signalsOf } from './split.ts'

/** Within so many windows after the usual warm-up, the analysis has checked the old version again. */
const recheckWindows = 3.5

/** The first signal that is clearly beyond its limit in this attempt so far, warm-up included. */
export function suspectedSignal(analysis: Analysis, settings: AnalysisSettings): Signal | null {
  if (analysis.state !== 'measuring') return null
  const isWorse = (signal: Signal): boolean => {
    const observed = overall(signal, analysis)
    return observed.bad >= minBadRequests && isClearlyBeyond(observed)
  }
  return signalsOf(analysis, settings).find(isWorse) ?? null
}

/** Whether the time in which any version may be slow has passed. Timers are not exact. */
export function isPastUsualWarmUp(
  { elapsedMs }: Analysis,
  { minWarmUpMs, windowMs }: AnalysisSettings
): boolean {
  return elapsedMs > minWarmUpMs + 1.5 * windowMs
}

/**
 * Whether the old version has been as slow as the release since the rollback. The analysis waits for
 * minutes before it concludes that, since the old version may be warming up.
 */
export function looksWorseAfterRollback(analysis: Analysis, settings: AnalysisSettings): boolean {
  const { state, elapsedMs, control, signal: name, route } = analysis
  if (
    state !== 'verifying' ||
    elapsedMs <= settings.minWarmUpMs + recheckWindows * settings.windowMs
  )
    return false
  const signal = signalsOf(analysis, settings).find(
    (one) => one.name === name && one.route === route
  )
  const observed = signal?.observe(control)
  return observed !== undefined && observed.bad >= minBadRequests && isClearlyBeyond(observed)
}

/** The route behind the attempt's finding or doubt. Without `settings`, nothing is doubted. */
export function describeComparison(
  { release, analysis }: Attempt,
  settings: AnalysisSettings | null
): Diagnosis['compared'] {
  const suspected =
    settings && isPastUsualWarmUp(analysis, settings) ? suspectedSignal(analysis, settings) : null
  const found = analysis.signal === null ? null : { name: analysis.signal, route: analysis.route }
  const signal = suspected ?? found
  const route = signal && worstRoute(analysis, signal)
  if (route === null && suspected === null) return null
  return { release: release.slice(0, 8), isInDoubt: suspected !== null, route }
}
