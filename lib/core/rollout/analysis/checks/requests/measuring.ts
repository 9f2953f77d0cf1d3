/**
 * Compares the new version's requests with the old version's, one time window at a time: `measure` until
 * there is a result, and `watch` after a pass. The old version either serves at the same time (a split), or
 * was recorded before the upgrade (the baseline). Each signal, such as the share of errors, gathers evidence
 * in a sequential test. After a regression the node may roll back and make a second attempt: `repeats` is
 * then the regression to confirm or rule out, and `confirmations` counts the failed attempts after which
 * the old version worked. `question` is a finding that waits for an answer from the signers.
 */
import {
  enter,
  hasPassed,
  regress,
  awaitsVerification,
  isVerified,
  type Analysis,
  type AnalysisWindow,
  unmeasured
} from '../../analysis.ts'
import {
  awaitsPeers,
  awaitsReadings,
  hasDeclaredChecks,
  hasDeclaredPass
} from '../declared/checks.ts'
import { isFailingGrossly } from './gross-failure.ts'
import {
  addSamples,
  emptySample,
  isEmpty,
  userOutcomes,
  wasBroken,
  type Sample
} from '../../sample.ts'
import {
  initialEvidence,
  isBeyondLimit,
  isClearlyBeyond,
  onsetWeight,
  updateEvidence,
  isNearLimit,
  type LimitedShare
} from '../../sequential-test.ts'
import {
  minRequests,
  type AnalysisSettings,
  type EarlyResult
} from '../../../plan/analysis-settings.ts'
import { isClearlyWorse, minBadRequests, signalFor, type Signal } from './request-signals.ts'
import { signalsFor, lacksControl, maxSplitMs, overall, signalsOf } from './signals.ts'
import { isOutputUndecided } from '../processes/error-output.ts'
import { isIdlenessUndecided } from '../processes/idle-workers.ts'
import { isRiseUndecided } from '../resources.ts'
import { isSameFinding, metricFinding } from '../../finding.ts'

/** With fewer windows, the test could not have raised an alarm. */
const minWindows = 8
/** After a pass on fewer requests than this, the watch begins with the normal margins. */
const conclusiveRequests = 2_000
/** During the warm-up, only a larger share of bad requests counts: at first, and on a retry. */
const grossShare = { first: 0.5, retry: 0.9 }
/** A version that replaces a broken one passes if it serves this share of its requests. */
const repairedShare = 0.95
/**
 * The whole fleet is watched at once while load and dependencies drift. So the watch doubles the
 * margins, and caps the evidence per watch window such that an alarm takes six of them.
 */
const watchMarginFactor = 2
const watchMaxLogRatio = 2.4

/** Restarts the measurement without a split. */
export function compareWithBaseline(analysis: Analysis, settings: AnalysisSettings): Analysis {
  const { baseline, gross } = analysis
  const cleared: Analysis = {
    ...analysis,
    ...unmeasured,
    method: 'baseline',
    gross: gross && { ...gross, streaks: new Map(), isWaiting: false, found: null }
  }
  const canJudge =
    analysis.verification !== null ||
    repeatsGrossFailure(analysis) ||
    hasDeclaredChecks(analysis) ||
    isMeasurable(baseline, settings) ||
    (settings.policy !== 'require' && signalsFor(baseline, settings).length > 0)
  return canJudge ? cleared : enter(cleared, 'not-measured')
}

function repeatsGrossFailure({ repeats }: Analysis): boolean {
  return (repeats?.onsetMs ?? null) !== null
}

/**
 * Whether a baseline is large enough. A `verify` command needs none, but a plan that requires data
 * needs all of its named metrics.
 */
export function isMeasurable(
  baseline: Sample,
  settings: AnalysisSettings,
  verifies = false
): boolean {
  const pooled = signalsFor(baseline, settings).filter(({ route }) => route === null)
  return isSufficient(pooled, verifies || wasBroken(baseline), settings)
}

function isSufficient(
  signals: readonly Signal[],
  hasOtherEvidence: boolean,
  { policy, metrics }: AnalysisSettings
): boolean {
  const required = policy === 'require' ? metrics.filter(({ isOptional }) => !isOptional) : []
  const hasRequired = required.every((spec) => signalFor(metricFinding(spec), signals))
  return (hasOtherEvidence || signals.length > 0) && hasRequired
}

/** The old version that the attempt is compared with. */
export function referenceOf({ method, control, baseline }: Analysis): Sample {
  return method === 'split' ? control : baseline
}

export function measure(before: Analysis, window: AnalysisWindow): Analysis {
  const { settings } = window
  const isSplit = before.method === 'split'
  // Keep-alive connections stay on the old version until it is drained, so the period starts then.
  if (!isSplit && window.old.requests > 0 && isEmpty(window.new)) return before
  const signals = signalsOf(before, settings)
  const observe = (signal: Signal): LimitedShare =>
    signal.observe(window.new, isSplit ? window.old : undefined)
  const current = endWarmUp(before, signals, observe, settings)
  const gross = current.attempt > 1 ? grossShare.retry : grossShare.first
  const counted = (signal: Signal): LimitedShare | null => {
    if (current.warmedUpMs !== null || signal.duringWarmUp === 'all') return observe(signal)
    if (signal.duringWarmUp === 'nothing') return null
    const observed = observe(signal)
    // The gross check finds lasting errors, but no 4xx. So their limit falls as the warm-up goes on.
    const isFalling = signal.finding.kind === 'refusals' && current.attempt === 1
    const left = isFalling ? 1 - current.elapsedMs / settings.maxWarmUpMs : 1
    return { ...observed, limit: Math.max(observed.limit, gross * left) }
  }
  const hasData = !isEmpty(window.new) && !(isSplit && isEmpty(window.old))
  const evidence = addWindow(current, signals, counted)
  const isReturning = evidence.size > 0 && awaitsLateSymptom(current, settings)
  const analysis = {
    ...current,
    evidence,
    recent: isReturning ? addSamples(current.recent, window.new) : emptySample,
    elapsedMs: current.elapsedMs + window.durationMs,
    windows: current.windows + (hasData ? 1 : 0),
    canary: addSamples(current.canary, window.new),
    control: isSplit ? addSamples(current.control, window.old) : current.control
  }
  const returned = isReturning && findRegression(sinceOnset(analysis), signals, window)
  if (returned && returned.finding && isSameFinding(returned.finding, analysis.repeats?.finding))
    return returned
  const next = findRegression(analysis, signals, window) ?? conclude(analysis, signals, settings)
  // A second attempt may pass only after it has run longer than the first did before it regressed.
  // Other changes, such as the move from a split to the baseline, need not wait.
  return hasPassed(next) && leftToOutlastMs(analysis) > 0 ? analysis : next
}

/** Whether a second attempt has warmed up, and has yet to reach the age at which the first regressed. */
function awaitsLateSymptom(analysis: Analysis, { maxWarmUpMs }: AnalysisSettings): boolean {
  const { warmedUpMs, repeats, method } = analysis
  const isLate = (repeats?.ageMs ?? 0) > 2 * maxWarmUpMs && method === 'baseline'
  return isLate && warmedUpMs !== null && leftToOutlastMs(analysis) > 0
}

/** Judges only the requests since the symptom began, because earlier good ones would hide it. */
function sinceOnset(analysis: Analysis): Analysis {
  return { ...analysis, method: 'baseline', canary: analysis.recent, control: emptySample }
}

/**
 * Ends the warm-up if it is due. A bad start is left out, or it would look worse for a long time.
 */
function endWarmUp(
  analysis: Analysis,
  signals: readonly Signal[],
  observe: (signal: Signal) => LimitedShare,
  settings: AnalysisSettings
): Analysis {
  const { warmedUpMs, elapsedMs, attempt, lastingFinding, canary } = analysis
  const { minWarmUpMs, maxWarmUpMs } = settings
  const leastMs = (attempt > 1 && lastingFinding === null ? 2 : 1) * minWarmUpMs
  if (warmedUpMs !== null || elapsedMs < Math.min(leastMs, maxWarmUpMs)) return analysis
  const affected = signals.filter(({ duringWarmUp }) => duringWarmUp !== 'all')
  const isLater = hasPassedElsewhere(analysis, settings)
  const worse = affected.filter((signal) =>
    exceedsLimit(signal, overall(signal, analysis), isLater)
  )
  const cold = affected.filter((signal) => {
    const observed = observe(signal)
    if (exceedsLimit(signal, observed, isLater)) return true
    return worse.includes(signal) && isTooFew(signal, observed)
  })
  // If the last attempt's regression outlasted the warm-up, signals of its kind (slowness, or failures) do
  // not prolong this warm-up. Those of the other kind have other causes, and may still be a cold start.
  const lasting = signalFor(lastingFinding, signals)
  const mayBeColdStart = ({ duringWarmUp }: Signal): boolean =>
    duringWarmUp !== lasting?.duringWarmUp
  if (elapsedMs < maxWarmUpMs && cold.some(mayBeColdStart)) return analysis
  // Signals that are ignored during the warm-up begin their test now. Those that still look bad get the
  // evidence that a first window starts with, since they may have been bad from the start.
  const evidence = new Map(analysis.evidence)
  for (const { key, duringWarmUp } of cold) {
    if (duringWarmUp === 'nothing') evidence.set(key, initialEvidence)
  }
  return {
    ...analysis,
    warmedUpMs: elapsedMs,
    evidence,
    canary: worse.length > 0 ? emptySample : canary
  }
}

/** A window with a few requests, most of them bad, does not show that a bad start is over. */
function isTooFew({ route }: Signal, { bad, total }: LimitedShare): boolean {
  return route === null && bad < minBadRequests && 2 * bad >= total
}

/**
 * Adds a window to each signal's evidence, and forgets values near zero. Lowering evidence cannot cause a
 * false alarm, and a signal without any needs no arithmetic while it is within its limit.
 */
function addWindow(
  { evidence, windows, state }: Analysis,
  signals: readonly Signal[],
  observe: (signal: Signal) => LimitedShare | null,
  maxLogRatio?: number
): Analysis['evidence'] {
  let next: Map<string, number> | null = null
  // Index 0 has extra weight, for a version that is bad from its start. A watch begins later, and skips it.
  const index = state === 'measuring' ? windows : windows + 1
  const floor = onsetWeight(index)
  for (const signal of signals) {
    const earlier = evidence.size === 0 ? undefined : evidence.get(signal.key)
    const observed = observe(signal)
    let value = earlier ?? 0
    if (observed !== null && (earlier !== undefined || isBeyondLimit(observed))) {
      const start = earlier ?? (index === 0 ? initialEvidence : 0)
      const { bad, total, limit } = observed
      value = updateEvidence(start, { bad, total, limit, maxLogRatio }, signal.odds, index)
    }
    if (value > floor) next = (next ?? new Map<string, number>()).set(signal.key, value)
  }
  return next ?? unmeasured.evidence
}

/**
 * An alarm needs enough evidence, and `canary` as a whole beyond the margins. Once other members have
 * confirmed a regression, a version that has warmed up only has to be clearly worse.
 */
function findRegression(
  analysis: Analysis,
  signals: readonly Signal[],
  { isConfirmed, settings }: AnalysisWindow
): Analysis | null {
  const { evidence } = analysis
  if (evidence.size === 0) return null
  // α is divided among the signals. Under a split, some appear only when there is enough data.
  const threshold = Math.max(signals.length, 3 + settings.metrics.length) / settings.alpha
  const isWarm = analysis.warmedUpMs !== null || hasPassed(analysis)
  const regressed = signals.find((signal) => {
    const value = evidence.get(signal.key) ?? 0
    if (value >= threshold) return isBeyondLimit(overall(signal, analysis))
    const isLikely =
      isWarm && value > borderlineEvidence && isClearlyWorse(overall(signal, analysis))
    return isLikely && isConfirmed?.() === true
  })
  if (regressed === undefined) return null
  const { finding, route } = regressed
  const isLasting = analysis.state === 'measuring' && analysis.elapsedMs > settings.maxWarmUpMs
  const found = { route, lastingFinding: isLasting ? finding : null }
  const compared: Analysis = lacksControl(analysis, regressed, settings)
    ? { ...analysis, method: 'baseline', control: emptySample }
    : analysis
  return { ...regress(compared, finding), ...found, method: compared.method }
}

/** Whether another node has a measured pass, and this one's watch would find what it misses. */
function hasPassedElsewhere(
  { isFirstStage, attempt }: Analysis,
  { watchMs }: AnalysisSettings
): boolean {
  return !isFirstStage && attempt === 1 && watchMs > 0
}

/** One of many routes or nodes often exceeds its limit by chance, so it must do so clearly. */
function exceedsLimit(
  { finding, route }: Signal,
  observed: LimitedShare,
  isOneOfMany: boolean
): boolean {
  if (!isBeyondLimit(observed)) return false
  if (finding.kind === 'metric') return true
  if (observed.bad < minBadRequests) return false
  return (route === null && !isOneOfMany) || isClearlyBeyond(observed)
}

function conclude(
  analysis: Analysis,
  signals: readonly Signal[],
  settings: AnalysisSettings
): Analysis {
  const { elapsedMs, canary, windows } = analysis
  const accept = (state: 'passed' | 'not-measured'): Analysis => ({
    ...enter(analysis, state),
    evidence: unmeasured.evidence,
    lastingFinding: null,
    watchMs: settings.watchMs
  })
  if (awaitsVerification(analysis)) return analysis
  if (isFailingGrossly(analysis, settings)) return analysis
  if (awaitsPeers(analysis) || awaitsReadings(analysis, settings)) return analysis
  if (elapsedMs < settings.periodMs && !mayEndEarly(analysis, settings)) return analysis
  const isLater = hasPassedElsewhere(analysis, settings)
  const looksWorse =
    signals.some((signal) => exceedsLimit(signal, overall(signal, analysis), isLater)) ||
    sharesFailures(analysis, settings)
  // A split may give the new version too few requests to prove a regression. So end the split, and compare
  // all of the traffic with the baseline.
  if (looksWorse && analysis.method === 'split' && elapsedMs >= maxSplitMs(settings))
    return compareWithBaseline(analysis, settings)
  if (looksWorse && elapsedMs < settings.extendedMs) return analysis
  const measured = signals.filter(({ hasData }) => hasData(canary))
  if (windows >= minWindows && isSufficient(measured, isRepair(analysis), settings))
    return accept('passed')
  // A pass of the `verify` command or of the declared checks can stand in for traffic. When this attempt
  // repeats a regression in traffic, it does so only after a whole period without enough traffic.
  const isOver = elapsedMs >= settings.periodMs
  const mayUsePass = isVerified(analysis) || analysis.declared?.replacesTraffic === true || isOver
  const hasPass = analysis.verification !== null || hasDeclaredPass(analysis)
  if (hasPass && mayUsePass && isSufficient(measured, true, settings)) return accept('passed')
  if (analysis.method === 'split')
    return isOver ? compareWithBaseline(analysis, settings) : analysis
  // Without a baseline, a few successes show that a gross failure has not returned.
  const { good } = userOutcomes(canary)
  const isRefuted = repeatsGrossFailure(analysis) && good >= minRequests && windows >= minWindows
  const isUntried = repeatsGrossFailure(analysis) && good < minBadRequests
  const mayGiveUp =
    settings.policy !== 'require' && (isOver || isRefuted || mayEndUnmeasured(analysis, settings))
  // A regression is ruled out only by a measurement, however long the traffic takes to return.
  const mustMeasureAgain =
    (signalFor(analysis.repeats?.finding, signals) !== undefined &&
      !wasBroken(analysis.baseline) &&
      !isRefuted) ||
    (isUntried && analysis.repeats?.finding.kind !== 'new-paths')
  return mayGiveUp && !mustMeasureAgain ? accept('not-measured') : analysis
}

/** Under a split, failures of both versions are no regression, but the release must not pass with them. */
function sharesFailures(analysis: Analysis, settings: AnalysisSettings): boolean {
  const { method, baseline, canary, earlierFaults } = analysis
  if (method !== 'split') return false
  return signalsFor(baseline, settings)
    .filter(
      ({ finding, duringWarmUp }) =>
        duringWarmUp === 'gross' && !earlierFaults.some((one) => isSameFinding(one, finding))
    )
    .some((signal) => exceedsLimit(signal, signal.observe(canary), true))
}

function isRepair({ baseline, canary }: Analysis): boolean {
  const { good, bad } = userOutcomes(canary)
  return wasBroken(baseline) && good >= minRequests && good >= repairedShare * (good + bad)
}

/**
 * A result from little traffic leaves part of the measurement to the watch, which keeps the normal
 * margins for a period, and beyond it while the version looks worse.
 */
function isStillMeasuring(
  { canary, watchMs, evidence }: Analysis,
  settings: AnalysisSettings
): boolean {
  if (canary.requests >= conclusiveRequests) return false
  return evidence.size > 0 || settings.watchMs - watchMs < settings.periodMs
}

/** Looks for a late regression in a version that has its result. */
export function watch(before: Analysis, window: AnalysisWindow): Analysis {
  const { new: sample, durationMs, settings } = window
  const slack = isStillMeasuring(before, settings) ? 1 : watchMarginFactor
  const signals = signalsFor(before.baseline, settings, slack)
  const fraction = Math.min(1, durationMs / settings.watchWindowMs)
  // A short window can add little, so its many requests count less. One lucky window would undo all others.
  const observe = (signal: Signal): LimitedShare => {
    const { bad, total, limit } = signal.observe(sample)
    const weight = Math.min(1, Math.max(fraction, 1 / (total * limit)))
    return { bad: weight * bad, total: weight * total, limit }
  }
  const evidence = addWindow(before, signals, observe, watchMaxLogRatio * fraction)
  const isCalm = evidence.size === 0
  const recent = isCalm ? emptySample : addSamples(before.recent, sample)
  const watchMs = Math.max(0, before.watchMs - durationMs)
  const analysis = { ...before, windows: before.windows + 1, evidence, recent, watchMs }
  if (isCalm) return analysis
  return findRegression(sinceOnset(analysis), signals, window) ?? analysis
}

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
 * Whether a short measurement is enough: another node has passed, and this one has no confirmed regression.
 * If no node has passed on real traffic (`isFirstStage`), this one must lack traffic too.
 */
function reliesOnEarlierNodes(analysis: Analysis, settings: AnalysisSettings): boolean {
  const { isFirstNode, isFirstStage, confirmations } = analysis
  return !isFirstNode && confirmations === 0 && (!isFirstStage || lacksTraffic(analysis, settings))
}

/** Noise often prolongs the warm-up by this many windows. Only a longer delay is suspicious. */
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
 * The combinations of time and successful requests with which this attempt can end early. The strictest
 * apply after a regression, in a borderline case, and under a split, where a few minutes bring too few
 * requests for rare routes.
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
  const isUndecided = resources !== null && isRiseUndecided(resources)
  return question === null && (isUndecided || outputs.some(({ rises }) => rises > 0))
}

/** Whether jobs may be failing or waiting. The node reports no success until it knows. */
export function isCheckingWorkers(
  { finding, question, outputs, activity }: Analysis,
  settings: AnalysisSettings
): boolean {
  if (finding !== null || question !== null) return false
  if (outputs.some((check) => isOutputUndecided(check, settings))) return true
  return activity !== null && isIdlenessUndecided(activity)
}

function mayEndEarly(analysis: Analysis, settings: AnalysisSettings): boolean {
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
