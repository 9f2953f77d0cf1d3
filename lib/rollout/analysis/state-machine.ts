/**
 * One node's canary analysis of one release. A regression may come from a dependency, so the
 * release is blamed only if, twice in a row, it regresses and the old version does not.
 */
import { addSamples, emptySample, isEmpty, type Sample } from './sample.ts'
import { initialEvidence, updateEvidence, type Observation } from './sequential-test.ts'
import type { AnalysisSettings } from './settings.ts'
import { signalsFor, type Signal } from './signals.ts'
import type { AnalysisState } from './types.ts'

export interface Analysis {
  readonly state: AnalysisState
  readonly method: 'baseline' | 'split'
  readonly attempt: number
  /** Consecutive regressions that did not affect the old version. */
  readonly confirmations: number
  /** The observed time in this state. Clock changes and daemon downtime do not count. */
  readonly elapsedMs: number
  /** Windows with data: of this attempt while measuring, afterwards of `recent`. */
  readonly windows: number
  /** The old version before the upgrade. */
  readonly baseline: Sample
  /** The old version during a split or since the rollback. */
  readonly control: Sample
  /** The new version in this attempt. */
  readonly canary: Sample
  /** The serving version in the current recovery check. */
  readonly recent: Sample
  /** The e-value of each signal. */
  readonly evidence: Readonly<Record<string, number>>
  /** The signal that regressed. */
  readonly signal: string | null
}

/** What each version did in about `windowMs`. */
export interface AnalysisWindow {
  readonly durationMs: number
  readonly old: Sample
  readonly new: Sample
}

const confirmationsToFail = 2
const attemptsMax = 5
/** With fewer windows, the test could not have raised an alarm. */
const windowsMin = 8
const recoveryWindows = 6
/** An outage that lasts this many periods becomes the baseline. */
const outagePeriods = 4
const warmUpShare = 0.1

/** Starts an attempt. `previous` is the analysis of the last attempt with the same release. */
export function beginAnalysis(
  previous: Analysis | null,
  baseline: Sample,
  settings: AnalysisSettings
): Analysis {
  const retried = previous?.state === 'retrying' ? previous : null
  const isContinued = previous !== null && previous.state !== 'failed'
  const analysis: Analysis = {
    state: 'measuring',
    method: 'split',
    attempt: isContinued ? previous.attempt + 1 : 1,
    confirmations: retried?.confirmations ?? 0,
    elapsedMs: 0,
    windows: 0,
    baseline: retried?.baseline ?? baseline,
    control: emptySample,
    canary: emptySample,
    recent: emptySample,
    evidence: {},
    signal: null
  }
  return settings.splitPpm > 0 ? analysis : compareWithBaseline(analysis, settings)
}

/** Restarts the measurement without a split. */
export function compareWithBaseline(analysis: Analysis, settings: AnalysisSettings): Analysis {
  const state = isMeasurable(analysis.baseline, settings) ? 'measuring' : 'not-measured'
  const cleared = { canary: emptySample, control: emptySample, evidence: {}, signal: null }
  return { ...enter(analysis, state), ...cleared, method: 'baseline' }
}

/** Whether a baseline is large enough. A plan that requires data needs all of its named metrics. */
export function isMeasurable(baseline: Sample, settings: AnalysisSettings): boolean {
  return isSufficient(cachedSignals(baseline, settings), settings)
}

function isSufficient(signals: readonly Signal[], { policy, metrics }: AnalysisSettings): boolean {
  const required = policy === 'require' ? metrics : []
  const names = signals.map(({ name }) => name)
  return names.length > 0 && required.every(({ name }) => names.includes(`metric ${name}`))
}

/** Whether the analysis needs further windows. */
export function isObserving({ state }: Pick<Analysis, 'state'>): boolean {
  return (
    state === 'measuring' || state === 'regressed' || state === 'verifying' || state === 'outage'
  )
}

export function observeWindow(
  analysis: Analysis,
  window: AnalysisWindow,
  settings: AnalysisSettings
): Analysis {
  if (!isObserving(analysis)) return analysis
  if (analysis.state === 'measuring') return measure(analysis, window, settings)
  return analysis.state === 'regressed'
    ? observeWithoutRollback(analysis, window, settings)
    : observeOldVersion(analysis, window, settings)
}

/** Call when the old version serves again after state `regressed`. */
export function afterRollback(analysis: Analysis): Analysis {
  // A split has already shown that the old version was unaffected.
  return analysis.method === 'split' ? confirm(analysis) : enter(analysis, 'verifying')
}

function measure(before: Analysis, window: AnalysisWindow, settings: AnalysisSettings): Analysis {
  const isSplit = before.method === 'split'
  // Keep-alive connections stay on the old version until it is drained, so the period starts then.
  if (!isSplit && window.old.requests > 0 && isEmpty(window.new)) return before
  const signals = currentSignals(before, settings)
  const evidence = { ...before.evidence }
  const hasData = !isEmpty(window.new) && !(isSplit && isEmpty(window.old))
  const isWarm = before.elapsedMs >= warmUpShare * settings.periodMs
  for (const { name, odds, needsWarmUp, observe } of signals) {
    if (needsWarmUp && !isWarm) continue
    const observed = observe(window.new, isSplit ? window.old : undefined)
    evidence[name] = updateEvidence(
      evidence[name] ?? initialEvidence,
      observed,
      odds,
      before.windows
    )
  }
  const analysis = {
    ...before,
    evidence,
    elapsedMs: before.elapsedMs + window.durationMs,
    windows: before.windows + (hasData ? 1 : 0),
    canary: addSamples(before.canary, window.new),
    control: isSplit ? addSamples(before.control, window.old) : before.control
  }
  // α is divided among errors, two latency quantiles and the named metrics.
  const threshold = (3 + settings.metrics.length) / settings.alpha
  const regressed = signals.find(
    (signal) => (evidence[signal.name] ?? 0) >= threshold && exceedsLimit(signal, analysis)
  )
  if (regressed !== undefined) return { ...enter(analysis, 'regressed'), signal: regressed.name }
  return analysis.elapsedMs < settings.periodMs ? analysis : conclude(analysis, signals, settings)
}

function conclude(
  analysis: Analysis,
  signals: readonly Signal[],
  settings: AnalysisSettings
): Analysis {
  const looksWorse = signals.some((signal) => exceedsLimit(signal, analysis))
  if (looksWorse && analysis.elapsedMs < settings.extendedMs) return analysis
  const measured = signals.filter(({ hasData }) => hasData(analysis.canary))
  if (analysis.windows >= windowsMin && isSufficient(measured, settings))
    return enter(analysis, 'passed')
  if (analysis.method === 'split') return compareWithBaseline(analysis, settings)
  return settings.policy === 'require' ? analysis : enter(analysis, 'not-measured')
}

/** Whether the attempt as a whole is beyond the margins. */
function exceedsLimit({ observe }: Signal, { canary }: Analysis): boolean {
  const { bad, total, limit } = observe(canary)
  return bad > limit * total
}

function observeOldVersion(
  before: Analysis,
  window: AnalysisWindow,
  settings: AnalysisSettings
): Analysis {
  const control = addSamples(before.control, window.old)
  const [analysis, isRecovered] = checkRecovery(
    { ...before, control },
    window.old,
    window.durationMs,
    settings
  )
  if (analysis.state === 'verifying') {
    if (isRecovered === true) return confirm(analysis)
    if (isRecovered === false) return { ...enter(analysis, 'outage'), confirmations: 0 }
    return analysis.elapsedMs < settings.periodMs ? analysis : retry(analysis)
  }
  if (isRecovered === true) return retry(analysis)
  if (analysis.elapsedMs < outagePeriods * settings.periodMs) return analysis
  return retry(isMeasurable(control, settings) ? { ...analysis, baseline: control } : analysis)
}

/** If a rollback would lose data, only its duration distinguishes a regression from an outage. */
function observeWithoutRollback(
  before: Analysis,
  window: AnalysisWindow,
  settings: AnalysisSettings
): Analysis {
  const [analysis, isRecovered] = checkRecovery(before, window.new, window.durationMs, settings)
  if (isRecovered === true && analysis.attempt < attemptsMax) {
    return compareWithBaseline({ ...analysis, attempt: analysis.attempt + 1 }, settings)
  }
  return analysis.elapsedMs < settings.periodMs ? analysis : enter(analysis, 'failed')
}

/**
 * Every few windows, tells whether the regressed signal is nearer to its limit than to the
 * regression, on a log scale. Null in between.
 */
function checkRecovery(
  before: Analysis,
  sample: Sample,
  durationMs: number,
  settings: AnalysisSettings
): readonly [Analysis, boolean | null] {
  const analysis = { ...before, elapsedMs: before.elapsedMs + durationMs }
  const signal = currentSignals(analysis, settings).find(({ name }) => name === analysis.signal)
  if (signal === undefined || signal.observe(sample).total === 0) return [analysis, null]
  const recent = addSamples(analysis.recent, sample)
  const windows = analysis.windows + 1
  if (windows < recoveryWindows) return [{ ...analysis, recent, windows }, null]
  const regression = signal.observe(analysis.canary)
  const isRecovered =
    badShare(signal.observe(recent)) <= Math.sqrt(regression.limit * badShare(regression))
  return [{ ...analysis, recent: emptySample, windows: 0 }, isRecovered]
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

function enter(analysis: Analysis, state: AnalysisState): Analysis {
  return { ...analysis, state, elapsedMs: 0, windows: 0, recent: emptySample }
}

function currentSignals(
  { method, control, baseline }: Analysis,
  settings: AnalysisSettings
): readonly Signal[] {
  return cachedSignals(method === 'split' ? control : baseline, settings)
}

const cache = new WeakMap<Sample, { settings: AnalysisSettings; signals: readonly Signal[] }>()

function cachedSignals(baseline: Sample, settings: AnalysisSettings): readonly Signal[] {
  const cached = cache.get(baseline)
  if (cached?.settings === settings) return cached.signals
  const signals = signalsFor(baseline, settings)
  cache.set(baseline, { settings, signals })
  return signals
}
