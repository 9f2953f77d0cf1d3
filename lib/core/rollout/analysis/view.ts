/**
 * Describes a canary analysis for `status` and `why`: its state, what it waits for, and whether the version
 * looks worse meanwhile. No decision depends on it. A finding is a regression that a check has found, and a
 * signal is a share of bad requests with a limit.
 */
import { formatDuration } from '../../base/quantities.ts'
import { MINUTE, SECOND } from '../../base/units.ts'
import type { Diagnosis } from '../../records/diagnosis.ts'
import type { QuotedErrors } from '../../records/measurement.ts'
import type { AwaitedEvidence, AwaitedKind } from '../../records/node-pace.ts'
import { mainProcess } from '../../records/ota-json/process-names.ts'
import { checkNames, type CheckName, type ProcessChecks } from '../../records/process-checks.ts'
import {
  isMeasuredAt,
  minRequests,
  nextResult,
  type AnalysisSettings
} from '../plan/analysis-settings.ts'
import {
  asksAboutRegression,
  awaitsVerification,
  isVerified,
  noCoverage,
  type Analysis,
  type BlockingFinding
} from './analysis.ts'
import type { History } from './baseline.ts'
import { awaitsPeers, awaitsReadings, comparesReadings } from './checks/declared/checks.ts'
import { declaredGaps } from './checks/declared/text.ts'
import { blockReasonOf, checks, describeFinding, regressionsOf } from './checks/list.ts'
import { isIdlenessUndecided, type Activities } from './checks/processes/idle-workers.ts'
import { describeOutputRise } from './checks/processes/error-output.ts'
import { isFailingGrossly } from './checks/requests/gross-failure.ts'
import {
  earlyResultsOf,
  isCheckingWorkers,
  isRising,
  leftToOutlastMs,
  mayEndUnmeasured,
  referenceOf
} from './checks/requests/measuring.ts'
import { isClearlyWorse, type Signal } from './checks/requests/request-signals.ts'
import { overall, signalsOf } from './checks/requests/signals.ts'
import { describeChange, worstRoute } from './checks/requests/words.ts'
import { findingName, isSameFinding } from './finding.ts'
import { quantileMs, sumRoutes, userOutcomes, wasBroken, type Sample } from './sample.ts'
import type { AnalysisState, AnalysisView, VersionRates } from './types.ts'

/** Call it when an attempt begins, since the comparisons leave no trace once they are over. */
export function withCoverage(
  analysis: Analysis,
  old: readonly Activities[],
  settings: AnalysisSettings
): Analysis {
  const busy = analysis.activity?.watched.map(({ name }) => name) ?? []
  const silent = [...new Set(old.flatMap((block) => [...block.keys()]))].filter(
    (name) => !busy.includes(name) && old.every((block) => (block.get(name)?.lines ?? 0) === 0)
  )
  const metrics =
    comparesReadings(analysis.declared) ||
    settings.metrics.some(({ name }) => analysis.baseline.metrics.has(name))
  return { ...analysis, coverage: { metrics, output: analysis.outputs.length > 0, busy, silent } }
}

/** Whether both versions have had enough requests of users to be compared. */
function comparesRequests({ baseline, control, canary }: Analysis): boolean {
  const [before, beside, after] = [baseline, control, canary].map((sample) => {
    const { good, bad } = userOutcomes(sample)
    return good + bad >= minRequests
  })
  return after === true && (before === true || beside === true)
}

/** A process that this node runs. */
export interface LocalProcess {
  readonly name: string
  readonly hasProbe: boolean
  readonly isScheduled: boolean
}

/** The latest analysis counts only if it is that of the `running` release. */
export function checksOf(
  processes: readonly LocalProcess[],
  running: string | undefined,
  latest: AnalysisView | null | undefined
): readonly ProcessChecks[] {
  const analysis = latest?.release === running ? latest : null
  const { output, busy, silent } = analysis?.coverage ?? noCoverage
  const isMeasuring = analysis?.state === 'measuring'
  const hasResult = !isMeasuring && analysis?.state !== 'not-measured'
  return processes.map(({ name, hasProbe, isScheduled }): ProcessChecks => {
    if (isScheduled) return { name, checks: ['schedule'] }
    const main = name === mainProcess ? analysis?.coverage : undefined
    const applies: Partial<Record<CheckName, boolean>> = {
      requests: main?.requests === true && hasResult,
      measuring: main?.requests === true && isMeasuring,
      metrics: main?.metrics === true && (hasResult || isMeasuring),
      errors: output && !silent.includes(name),
      activity: busy.includes(name),
      verify: main !== undefined && (analysis?.verify ?? 'pending') !== 'pending',
      peers: main !== undefined && ['passed', 'failed'].includes(analysis?.peerTest ?? ''),
      probe: hasProbe
    }
    return { name, checks: checkNames.filter((check) => applies[check]) }
  })
}

/** `unmeasured` explains why requests cannot be counted, if that is known. */
export function analysisView(
  release: string,
  analysis: Analysis,
  unmeasured: string | null = null
): AnalysisView {
  const { method, attempt, finding, route, verification, declared, decidedBy } = analysis
  // Readers take `regressed` for a node that rolls back, or cannot.
  const isAsking = asksAboutRegression(analysis)
  const state = isAsking ? 'measuring' : analysis.state
  const hold = blockReasonOf(analysis)
  const before = ratesOf(referenceOf(analysis))
  const after = ratesOf(analysis.canary)
  const { describeState, kindOf } = regressionsOf(analysis)
  const gaps = finding === null ? declaredGaps(declared).join(', ') : ''
  const cause = state === 'not-measured' ? gaps || (unmeasured ?? lackOfData(analysis)) : null
  const summary = describeState?.(analysis) ?? stateText(analysis, cause)
  const text = [
    isAsking ? `blocks the rollout${route === null ? '' : ` because of ${route}`}` : summary,
    ...(finding === null ? checks.flatMap(({ notes }) => notes?.(analysis) ?? []) : []),
    ...(gaps === '' || gaps === cause ? [] : [gaps]),
    ...(hold === null ? [] : [analysis.question ? describeQuestion(analysis.question) : hold]),
    ...comparisons(before, after)
  ].join('; ')
  const signal = finding && findingName(finding)
  const verify = verification && { verify: verification.result }
  const details = {
    route,
    finding: describeFinding(analysis),
    ...(finding !== null && { findingKind: kindOf?.(analysis) ?? 'measurement' }),
    hold,
    unmeasured: cause,
    watching: analysis.watchMs > 0,
    coverage: { ...analysis.coverage, requests: comparesRequests(analysis) },
    ...verify,
    ...(declared?.peers && {
      peerTest: finding?.kind === 'peer-test' ? ('failed' as const) : declared.peers.state
    }),
    ...(gaps !== '' && { gaps }),
    ...(decidedBy !== undefined && { decidedBy }),
    ...(analysis.uncountedAttempts > 0 &&
      analysis.confirmations === 0 && { followsOutage: true as const })
  }
  return { release, state, method, attempt, signal, ...details, old: before, new: after, text }
}

/** The finding, and what the node does if nobody answers. */
export function describeQuestion({ text, limitMs }: BlockingFinding): string {
  if (limitMs === null) return text
  return `${text}; the node goes back if this lasts ${formatDuration(limitMs)} without an answer`
}

function stateText(analysis: Analysis, unmeasured: string | null): string {
  const regression = describeFinding(analysis, analysis.route ?? '')
  const { state, method, attempt, confirmations, waitedMs, decidedBy } = analysis
  const symptom = analysis.gross?.isWaiting === true ? 'requests fail' : 'a metric is worse'
  if (waitedMs !== null)
    return decidedBy === 'outage-elsewhere'
      ? `${symptom}, and the old version fails too on another member: waiting for recovery`
      : `${symptom}: waiting for one member to check the old version`
  const texts: Record<AnalysisState, string> = {
    measuring: `measuring${method === 'split' ? ' with split traffic' : ''}${attempt > 1 ? `, attempt ${attempt}` : ''}`,
    regressed: `${regression}, not rolled back`,
    verifying: `rolled back after a ${regression}, checking the old version`,
    outage: `${regression} on both versions, waiting for recovery`,
    retrying: `rolled back after an unconfirmed ${regression}`,
    passed: passedText(analysis),
    'not-measured': `not measured: ${unmeasured ?? ''}`,
    failed: `failed: ${['lasting ', ''][confirmations] ?? 'repeated '}${regression}`,
    inconclusive: `inconclusive after ${attempt} attempts: ${regression}`
  }
  return texts[state]
}

function passedText(analysis: Analysis): string {
  const { resources, outputs, activity } = analysis
  if (blockReasonOf(analysis) !== null || analysis.declared?.worse) return 'blocks the rollout'
  if (analysis.decidedBy === 'accepted' && analysis.watchMs === 0) return 'accepted by the signers'
  if (activity !== null && isIdlenessUndecided(activity)) return 'checking that workers take jobs'
  const hasRisen = resources?.isRising === true || outputs.some(({ rises }) => rises > 0)
  return hasRisen ? 'CPU time or error output has risen: checking again' : 'passed'
}

function lackOfData({ baseline }: Analysis): string {
  if (wasBroken(baseline)) return 'the old version gave mostly errors or empty answers'
  const isProbed = baseline.requests >= minRequests && userOutcomes(baseline).good < minRequests
  return isProbed ? 'too little traffic besides health checks' : 'too little traffic'
}

export function ratesOf(sample: Sample): VersionRates {
  const { requests, errors, metrics, routes } = sample
  const { latency } = routes.size === 0 ? sample : sumRoutes(routes.values())
  return {
    requests,
    errorRate: requests === 0 ? null : errors / requests,
    p50Ms: quantileMs(latency, 0.5),
    p95Ms: quantileMs(latency, 0.95),
    p99Ms: quantileMs(latency, 0.99),
    metrics: Object.fromEntries([...metrics].map(([name, { sum, count }]) => [name, sum / count]))
  }
}

function comparisons(before: VersionRates, after: VersionRates): readonly string[] {
  const named = (name: string, unit: string, pick: (rates: VersionRates) => number | null) =>
    describeChange([before, after].map(pick), unit).map((text) => `${name} ${text}`)
  const parts = [
    ...named('errors', '%', ({ errorRate }) => errorRate && 100 * errorRate),
    ...named('p50', 'ms', ({ p50Ms }) => p50Ms),
    ...named('p95', 'ms', ({ p95Ms }) => p95Ms),
    ...Object.keys(after.metrics).flatMap((name) =>
      named(name, '', (one) => one.metrics[name] ?? null)
    )
  ]
  const size = after.requests === 0 ? '' : ` (${after.requests} requests)`
  return parts.length === 0 ? [] : [`${parts.join(', ')}${size}`]
}

/** The lines behind the regression or the block, if those are about output. */
export function quotedErrors(analysis: Analysis): QuotedErrors | undefined {
  const { finding, outputs, question } = analysis
  const check =
    finding?.kind === 'output'
      ? outputs[0]
      : outputs.find((one) => describeOutputRise(one) === question?.text)
  if (check === undefined)
    return finding?.kind === 'output' || (question === null && analysis.resources?.isAboutOutput)
      ? { kind: 'errors', from: 'all' }
      : undefined
  if (check.kind === 'connections') return undefined
  if (check.kind === 'exceptions') return { kind: 'stackTraces', from: 'main' }
  const from = check.includesMain ? 'all' : 'workers'
  return { kind: check.kind === 'words' ? 'errors' : 'definiteErrors', from }
}

const recentMs = 10 * MINUTE
/** Half the time between two readings. A block is dated at its first, which counts earlier requests. */
const lagMs = 15 * SECOND

/** The successful requests of users a second, on any version, during the last few minutes. */
export function recentRequestRate(history: History, nowMs: number): number {
  const blocks = history.filter(({ fromMs }) => fromMs > nowMs - recentMs)
  const good = blocks.reduce((sum, { sample }) => sum + userOutcomes(sample).good, 0)
  const sinceMs = Math.min(nowMs - lagMs, ...blocks.map(({ fromMs }) => fromMs)) - lagMs
  // A few requests, such as someone's check of a new server, do not show that more will follow.
  return (SECOND * good) / (good < minRequests ? recentMs : nowMs - sinceMs)
}

/** Null if the analysis has measured the version, or has found a regression. */
export function awaitedEvidence(
  analysis: Analysis,
  settings: AnalysisSettings,
  rate: number
): AwaitedEvidence | null {
  const { state, elapsedMs, warmedUpMs, canary } = analysis
  const awaitsWorkers = isCheckingWorkers(analysis, settings)
  if (state !== 'measuring' && state !== 'not-measured' && !awaitsWorkers) return null
  const requests = Math.round(userOutcomes(canary).good)
  const untimed = (kind: AwaitedKind): AwaitedEvidence => ({
    kind,
    requests,
    needed: 0,
    leftMs: null
  })
  if (awaitsVerification(analysis)) return untimed('verify')
  if (awaitsPeers(analysis)) return untimed('peers')
  if (awaitsReadings(analysis, settings)) return untimed('metrics')
  const looksWorse = suspectedSignal(analysis, settings) !== null
  // A first attempt prolongs its warm-up only because the version looks worse.
  const isProlonged = state === 'measuring' && warmedUpMs === null && analysis.attempt === 1
  const isPastWarmUp = analysis.ageMs > settings.minWarmUpMs
  const isInDoubt = isPastUsualWarmUp(analysis, settings) && (looksWorse || isProlonged)
  const isFailing = isFailingGrossly(analysis, settings) && isPastWarmUp
  if (isInDoubt || isFailing || isRising(analysis)) return untimed('doubt')
  if (awaitsWorkers) return untimed('workers')
  const hasPass = isVerified(analysis)
  if (state === 'not-measured' || !(hasPass || isMeasuredAt(rate, settings))) return untimed('idle')
  // A node that relies on earlier ones does not wait for the requests that a measurement needs.
  const counted = Math.max(requests, mayEndUnmeasured(analysis, settings) ? minRequests : 0)
  const progress = { rate: hasPass ? Infinity : rate, requests: counted, elapsedMs, warmedUpMs }
  const next = nextResult(settings, earlyResultsOf(analysis, settings), progress)
  const outlastMs = leftToOutlastMs(analysis)
  if (!looksWorse && outlastMs > Math.max(0, next.leftMs))
    return { kind: 'time', requests, needed: 0, leftMs: Math.round(outlastMs) }
  // It would have passed by now if nothing looked worse.
  if (next.leftMs <= 0) return untimed('doubt')
  const needed = hasPass || (requests < counted && next.needed <= counted) ? 0 : next.needed
  // The requests of a warm-up that looks worse are dropped at its end, so they are no progress.
  const isCounting = requests < needed && !(looksWorse && warmedUpMs === null)
  const kind: AwaitedKind = isCounting ? 'requests' : looksWorse ? 'warm-up' : 'time'
  return { kind, requests, needed, leftMs: Math.round(next.leftMs) }
}

/** Within so many windows after the usual warm-up, the analysis has checked the old version again. */
const recheckWindows = 3.5

/** The first signal that is clearly beyond its limit in this attempt so far, warm-up included. */
function suspectedSignal(analysis: Analysis, settings: AnalysisSettings): Signal | null {
  if (analysis.state !== 'measuring') return null
  return signalsOf(analysis, settings).find((one) => isClearlyWorse(overall(one, analysis))) ?? null
}

/** Whether the time in which any version may be slow has passed. Timers are not exact. */
function isPastUsualWarmUp(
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
  const { state, elapsedMs, control, finding, route } = analysis
  if (
    state !== 'verifying' ||
    elapsedMs <= settings.minWarmUpMs + recheckWindows * settings.windowMs
  )
    return false
  const signal = signalsOf(analysis, settings).find(
    (one) => isSameFinding(one.finding, finding) && one.route === route
  )
  return signal !== undefined && isClearlyWorse(signal.observe(control))
}

/** The route behind the attempt's finding or doubt. Without `settings`, nothing is doubted. */
export function describeComparison(
  { release, analysis }: { readonly release: string; readonly analysis: Analysis },
  settings: AnalysisSettings | null
): Diagnosis['compared'] {
  const suspected =
    settings && isPastUsualWarmUp(analysis, settings) ? suspectedSignal(analysis, settings) : null
  const route = worstRoute(analysis, suspected ?? analysis)
  if (route === null && suspected === null) return null
  return { release: release.slice(0, 8), isInDoubt: suspected !== null, route }
}
