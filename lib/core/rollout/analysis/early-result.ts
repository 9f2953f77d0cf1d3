/** Decides when an analysis that finds nothing wrong may end before its period does. */
import { minRequests, type AnalysisSettings, type EarlyResult } from '../plan/analysis-settings.ts'
import type { Analysis } from './analysis.ts'
import { isOutputUndecided } from './error-output.ts'
import { isIdlenessUndecided } from './idle-workers.ts'
import { isRiseUndecided } from './resources.ts'
import { userOutcomes } from './routes.ts'
import { isClearlyBeyond, isNearLimit } from './sequential-test.ts'
import { minBadRequests } from './signal.ts'
import { overall, signalsOf } from './split.ts'
import { isVerified } from './verification.ts'

/** Whether even the whole period would bring too few requests for a measurement. */
function lacksTraffic(
  { elapsedMs, canary, declared }: Analysis,
  { periodMs, metrics }: AnalysisSettings
): boolean {
  // Declared readings have a check of their own, for which the result waits.
  const awaitsMetrics = canary.metrics.size > 0 && (declared === null || metrics.length > 0)
  const { good, bad } = userOutcomes(canary)
  return (good + bad) * periodMs < minRequests * elapsedMs && !awaitsMetrics
}

/**
 * Whether the node relies on those before it, and on its watch. If none of them had traffic, it
 * does so only if it has none either.
 */
function reliesOnEarlierNodes(analysis: Analysis, settings: AnalysisSettings): boolean {
  const { isFirstNode, isFirstStage, confirmations } = analysis
  return !isFirstNode && confirmations === 0 && (!isFirstStage || lacksTraffic(analysis, settings))
}

/** A warm-up is often extended by so many windows by chance. */
const chanceWindows = 2
/** Two clearly bad windows in a row raise a signal's evidence above this. */
const borderlineEvidence = 0.05

/**
 * Whether a short measurement could have missed a regression by chance: it began badly, its last
 * windows were bad, or it is not clearly within the limits.
 */
function isBorderline(analysis: Analysis, settings: AnalysisSettings): boolean {
  const { warmedUpMs, evidence } = analysis
  if (warmedUpMs === null) return false
  if ([...evidence.values()].some((value) => value > borderlineEvidence)) return true
  // Timers are not exact, so the limit lies between two windows.
  if (warmedUpMs > settings.minWarmUpMs + (chanceWindows + 0.5) * settings.windowMs) return true
  return signalsOf(analysis, settings).some((signal) => {
    const observed = overall(signal, analysis)
    if (signal.route !== null) return isClearlyBeyond(observed)
    return observed.bad >= minBadRequests && isNearLimit(observed)
  })
}

/**
 * The ways in which this attempt can end early. It needs the most after a regression, in doubt, and
 * under a split, where a few minutes bring too few requests for rare routes.
 */
export function earlyResultsOf(
  analysis: Analysis,
  settings: AnalysisSettings
): readonly EarlyResult[] {
  if (reliesOnEarlierNodes(analysis, settings)) return settings.laterResults
  const isRetry = analysis.confirmations > 0 || analysis.attempt > 1
  const needsMore = isRetry || analysis.method === 'split' || isBorderline(analysis, settings)
  return needsMore ? settings.retryResults : settings.firstResults
}

/** How much longer a second attempt must last to outlive the first, with a margin for a timer that differs. */
export function leftToOutlastMs({ repeats, confirmations, ageMs }: Analysis): number {
  if (repeats === null || confirmations === 0) return 0
  return 1.1 * repeats.ageMs - ageMs
}

/** Whether resource use or error output is high, and the next comparison will tell if that lasts. */
export function isRising({ resources, outputs, question }: Analysis): boolean {
  if (question !== null) return false
  return (
    (resources !== null && isRiseUndecided(resources)) || outputs.some(({ rises }) => rises > 0)
  )
}

/** Whether jobs may be failing or waiting. The node reports no success until it knows. */
export function isCheckingWorkers(
  { signal, question, outputs, activity }: Analysis,
  settings: AnalysisSettings
): boolean {
  if (signal !== null || question !== null) return false
  if (outputs.some((check) => isOutputUndecided(check, settings))) return true
  return activity !== null && isIdlenessUndecided(activity)
}

export function mayEndEarly(analysis: Analysis, settings: AnalysisSettings): boolean {
  const { elapsedMs, warmedUpMs, canary } = analysis
  if (warmedUpMs === null || isRising(analysis) || isCheckingWorkers(analysis, settings))
    return false
  // Timers are not exact, and a window that is a little short must not cost another one.
  const reachedMs = elapsedMs + settings.windowMs / 10
  return earlyResultsOf(analysis, settings).some(
    ({ afterMs, requests, warmWindows }) =>
      reachedMs >= Math.max(afterMs, warmedUpMs + warmWindows * settings.windowMs) &&
      (isVerified(analysis) || userOutcomes(canary).good >= requests)
  )
}

/** Whether an attempt that may end early does so even without enough requests for a measurement. */
export function mayEndUnmeasured(analysis: Analysis, settings: AnalysisSettings): boolean {
  if (reliesOnEarlierNodes(analysis, settings)) return true
  return analysis.confirmations === 0 && lacksTraffic(analysis, settings)
}
