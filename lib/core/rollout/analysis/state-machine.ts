/**
 * The transitions of a canary analysis. A regression may come from a dependency, so the release is
 * blamed only if, twice in a row, it regresses and the old version does not.
 */
import { enter, isAccepted, type Analysis, type AnalysisWindow } from './analysis.ts'
import { compareWithBaseline, isMeasurable, measure, referenceOf, watch } from './measuring.ts'
import { addSamples, emptySample, type Sample } from './sample.ts'
import type { Observation } from './sequential-test.ts'
import type { AnalysisSettings } from './settings.ts'
import type { Signal } from './signal.ts'
import { signalsFor } from './signals.ts'

const confirmationsToFail = 2
const attemptsMax = 5
const recoveryWindows = 6
/** An outage that lasts this many periods becomes the baseline. */
const outagePeriods = 4

/** Starts an attempt. `previous` is the analysis of the last attempt with the same release. */
export function beginAnalysis(
  previous: Analysis | null,
  baseline: Sample,
  settings: AnalysisSettings,
  {
    isFirstStage = true,
    isFirstNode = true,
    resources = null
  }: Partial<Pick<Analysis, 'isFirstStage' | 'isFirstNode' | 'resources'>> = {}
): Analysis {
  const retried = previous?.state === 'retrying' ? previous : null
  const isContinued = previous !== null && previous.state !== 'failed'
  const analysis: Analysis = {
    state: 'measuring',
    method: 'split',
    attempt: isContinued ? previous.attempt + 1 : 1,
    confirmations: retried?.confirmations ?? 0,
    isFirstStage,
    isFirstNode,
    elapsedMs: 0,
    warmedUpMs: null,
    watchMs: 0,
    windows: 0,
    baseline: retried?.baseline ?? baseline,
    control: emptySample,
    canary: emptySample,
    recent: emptySample,
    evidence: new Map(),
    signal: null,
    route: null,
    resources
  }
  return settings.splitPpm > 0 ? analysis : compareWithBaseline(analysis, settings)
}

export function observeWindow(
  analysis: Analysis,
  window: AnalysisWindow,
  settings: AnalysisSettings
): Analysis {
  const { state, watchMs } = analysis
  if (state === 'measuring') return measure(analysis, window, settings)
  if (isAccepted(analysis)) return watchMs > 0 ? watch(analysis, window, settings) : analysis
  if (state === 'regressed') return observeWithoutRollback(analysis, window, settings)
  const isRolledBack = state === 'verifying' || state === 'outage'
  return isRolledBack ? observeOldVersion(analysis, window, settings) : analysis
}

/** Call when the old version serves again after state `regressed`. */
export function afterRollback(analysis: Analysis): Analysis {
  // A split has already shown that the old version was unaffected.
  return analysis.method === 'split' ? confirm(analysis) : enter(analysis, 'verifying')
}

/** The signal that raised the alarm. */
function regressedSignal(analysis: Analysis, settings: AnalysisSettings): Signal | null {
  const matches = ({ name, route }: Signal): boolean =>
    name === analysis.signal && route === analysis.route
  return signalsFor(referenceOf(analysis), settings).find(matches) ?? null
}

function observeOldVersion(
  before: Analysis,
  window: AnalysisWindow,
  settings: AnalysisSettings
): Analysis {
  const control = addSamples(before.control, window.old)
  const [analysis, recovery] = checkRecovery(
    { ...before, control },
    window.old,
    window.durationMs,
    settings
  )
  if (analysis.state === 'verifying') {
    if (recovery === 'recovered') return confirm(analysis)
    if (recovery === 'affected') return { ...enter(analysis, 'outage'), confirmations: 0 }
    return analysis.elapsedMs < settings.periodMs ? analysis : retry(analysis)
  }
  if (recovery === 'recovered') return retry(analysis)
  if (analysis.elapsedMs < outagePeriods * settings.periodMs) return analysis
  return retry(isMeasurable(control, settings) ? { ...analysis, baseline: control } : analysis)
}

/** If a rollback would lose data, only its duration distinguishes a regression from an outage. */
function observeWithoutRollback(
  before: Analysis,
  window: AnalysisWindow,
  settings: AnalysisSettings
): Analysis {
  const [analysis, recovery] = checkRecovery(before, window.new, window.durationMs, settings)
  if (recovery === 'recovered' && analysis.attempt < attemptsMax) {
    return compareWithBaseline({ ...analysis, attempt: analysis.attempt + 1 }, settings)
  }
  return analysis.elapsedMs < settings.periodMs ? analysis : enter(analysis, 'failed')
}

/**
 * Every few windows, tells whether the regressed signal is nearer to its limit than to the
 * regression, on a log scale. Null in between, and while a restarted version may be warming up.
 */
function checkRecovery(
  before: Analysis,
  sample: Sample,
  durationMs: number,
  settings: AnalysisSettings
): readonly [Analysis, 'recovered' | 'affected' | null] {
  const analysis = { ...before, elapsedMs: before.elapsedMs + durationMs }
  const signal = regressedSignal(analysis, settings)
  if (signal === null || signal.observe(sample).total === 0) return [analysis, null]
  const recent = addSamples(analysis.recent, sample)
  const windows = analysis.windows + 1
  if (windows < recoveryWindows) return [{ ...analysis, recent, windows }, null]
  const checked = { ...analysis, recent: emptySample, windows: 0 }
  const regression = signal.observe(analysis.canary)
  const share = badShare(signal.observe(recent))
  if (share <= Math.sqrt(regression.limit * badShare(regression))) return [checked, 'recovered']
  const isCold =
    signal.duringWarmUp === 'nothing'
      ? analysis.elapsedMs < settings.maxWarmUpMs
      : analysis.elapsedMs < settings.minWarmUpMs && share < badShare(regression) / 2
  return [checked, isCold ? null : 'affected']
}

function badShare({ bad, total }: Observation): number {
  return bad / total
}

function confirm(before: Analysis): Analysis {
  const analysis = { ...before, confirmations: before.confirmations + 1 }
  return enter(analysis, analysis.confirmations >= confirmationsToFail ? 'failed' : 'retrying')
}

function retry(analysis: Analysis): Analysis {
  return enter(analysis, analysis.attempt < attemptsMax ? 'retrying' : 'inconclusive')
}
