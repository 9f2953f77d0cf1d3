/** Describes a canary analysis for `status` and `why`. */
import { formatDuration } from '../../base/quantities.ts'
import { unmatchedRoute, type RouteCounts } from '../../records/measurement.ts'
import {
  asksAboutRegression,
  cutOffSignal,
  holdOf,
  type Analysis,
  type BlockingFinding,
  type Verification
} from './analysis.ts'
import { comparesRequests } from './coverage.ts'
import { peerSignal } from './declared/checks.ts'
import { declaredGaps, declaredNotes } from './declared/text.ts'
import { describeOutput, outputSignal } from './error-output.ts'
import { describeSignal } from './grpc-finding.ts'
import { quantileMs } from './histogram.ts'
import { activitySignal, describeIdle, isIdlenessUndecided } from './idle-workers.ts'
import { referenceOf } from './measuring.ts'
import { figure } from './resources.ts'
import { isUserRoute, sumRoutes, tallyOf, userOutcomes, wasBroken } from './routes.ts'
import { emptyRoute, requestsOf, type Sample } from './sample.ts'
import { newPathSignal } from './signal.ts'
import { minRequests } from '../plan/analysis-settings.ts'
import type { AnalysisState, AnalysisView, VersionRates } from './types.ts'
import { describeVerification, verifySignal } from './verification.ts'
import { sentences } from '../../records/released-sentences.ts'
import type { FindingKind } from '../../records/status-reason.ts'

/** `unmeasured` explains why requests cannot be counted, if that is known. */
export function analysisView(
  release: string,
  analysis: Analysis,
  unmeasured: string | null = null
): AnalysisView {
  const { method, attempt, signal, route, verification, declared, decidedBy } = analysis
  // Readers take `regressed` for a node that rolls back, or cannot.
  const isAsking = asksAboutRegression(analysis)
  const state = isAsking ? 'measuring' : analysis.state
  const failed = signal === verifySignal ? verification : null
  const hold = holdOf(analysis)
  const before = ratesOf(referenceOf(analysis))
  const after = ratesOf(analysis.canary)
  const figures = declared?.finding ? ` (${declared.finding})` : findingOf(analysis)
  const isNewPath = signal === newPathSignal && route !== null
  const shown = isNewPath ? 'errors' : (signal ?? 'traffic')
  const name = describeSignal(shown, route, referenceOf(analysis), analysis.canary)
  const regression = (where: string): string =>
    signal === cutOffSignal
      ? 'loss of all peers'
      : `${sentences.regression}${name}${route === null ? '' : ` on ${where}`}${figures}`
  const gaps = signal === null ? declaredGaps(declared).join(', ') : ''
  const cause = state === 'not-measured' ? gaps || (unmeasured ?? lackOfData(analysis)) : null
  const summary = failed
    ? verifyText(analysis, failed)
    : stateText(analysis, regression(route ?? ''), cause)
  const text = [
    isAsking ? `blocks the rollout${route === null ? '' : ` because of ${route}`}` : summary,
    ...(signal === null && verification ? [verifyNotes[verification.result]] : []),
    ...(signal === null && typeof analysis.cutOff?.lostMs === 'number' ? [cutOffNote] : []),
    ...(signal === null ? declaredNotes(declared) : []),
    ...(gaps === '' || gaps === cause ? [] : [gaps]),
    ...(hold === null ? [] : [analysis.question ? describeQuestion(analysis.question) : hold]),
    ...comparisons(before, after)
  ].join('; ')
  const finding = signal && (failed ? describeVerification(failed) : regression('one route'))
  const verify = verification && { verify: verification.result }
  const details = {
    route,
    finding,
    ...(signal !== null && { findingKind: findingKindOf(signal, failed) }),
    hold,
    unmeasured: cause,
    watching: analysis.watchMs > 0,
    coverage: { ...analysis.coverage, requests: comparesRequests(analysis) },
    ...verify,
    ...(declared?.peers && {
      peerTest: signal === peerSignal ? ('failed' as const) : declared.peers.state
    }),
    ...(gaps !== '' && { gaps }),
    ...(decidedBy !== undefined && { decidedBy }),
    ...(analysis.uncountedAttempts > 0 &&
      analysis.confirmations === 0 && { followsOutage: true as const })
  }
  return { release, state, method, attempt, signal, ...details, old: before, new: after, text }
}

function findingKindOf(signal: string, failed: Verification | null): FindingKind {
  if (failed) return failed.isAmbiguous ? 'ambiguous-test' : 'test'
  return signal === outputSignal || signal === activitySignal ? 'output' : 'measurement'
}

/** The finding, and what the node does if nobody answers. */
export function describeQuestion({ text, limitMs }: BlockingFinding): string {
  if (limitMs === null) return text
  return `${text}; the node goes back if this lasts ${formatDuration(limitMs)} without an answer`
}

function stateText(analysis: Analysis, regression: string, unmeasured: string | null): string {
  const { state, method, attempt, confirmations, waitedMs, decidedBy } = analysis
  const symptom = analysis.gross?.isWaiting === true ? 'requests fail' : 'a reading is worse'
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
    inconclusive: `${analysis.signal === cutOffSignal ? 'failed on this node' : 'inconclusive'} after ${attempt} attempts: ${regression}`
  }
  return texts[state]
}

const cutOffNote = 'all peers are lost, and the node tests the previous version if none returns'

const verifyNotes = {
  pending: 'waiting for verify.run',
  passed: 'verify.run passed',
  failed: 'verify.run failed'
} as const

/** The state after a failure of the `verify` command. */
function verifyText({ state, attempt, confirmations }: Analysis, failed: Verification): string {
  const finding = describeVerification(failed)
  const texts: Partial<Record<AnalysisState, string>> = {
    verifying: `rolled back after ${finding}, checking the old version`,
    outage: `both versions fail, waiting for recovery: ${finding}`,
    retrying: `rolled back, and will try again: ${finding}`,
    failed: `failed${confirmations > 0 || failed.isAmbiguous ? ` in ${attempt} attempts` : ''}: ${finding}`,
    inconclusive: `inconclusive after ${attempt} attempts: ${finding}`
  }
  return texts[state] ?? `${finding}, not rolled back`
}

function passedText(analysis: Analysis): string {
  const { resources, outputs, activity } = analysis
  if (holdOf(analysis) !== null || analysis.declared?.worse) return 'blocks the rollout'
  if (analysis.decidedBy === 'accepted' && analysis.watchMs === 0) return 'accepted by the signers'
  if (activity !== null && isIdlenessUndecided(activity)) return 'checking that workers take jobs'
  const isRising = resources?.isRising === true || outputs.some(({ rises }) => rises > 0)
  return isRising ? 'CPU time or error output has risen: checking again' : 'passed'
}

function lackOfData({ baseline }: Analysis): string {
  if (wasBroken(baseline)) return 'the old version failed most requests'
  const isProbed = baseline.requests >= minRequests && userOutcomes(baseline).good < minRequests
  return isProbed ? 'too little traffic besides health checks' : 'too little traffic'
}

/** The figure behind a regression, if the overall rates do not show it. */
function findingOf(analysis: Analysis): string {
  const { signal, route, outputs, activity } = analysis
  const [output] = outputs
  if (signal === activitySignal && activity !== null) return ` (${describeIdle(activity)})`
  if (signal === outputSignal && output !== undefined) return ` (${describeOutput(output)})`
  const countsOf = ({ routes }: Sample): RouteCounts => {
    if (route !== null) return routes.get(route) ?? emptyRoute
    return sumRoutes([...routes].filter(([name]) => isUserRoute(name)).map(([, counts]) => counts))
  }
  const both = [countsOf(referenceOf(analysis)), countsOf(analysis.canary)]
  const shares = (key: 'failures' | 'refusals' | 'unanswered'): readonly string[] =>
    change(
      both.map((counts) => (100 * counts[key]) / requestsOf(counts)),
      '%'
    )
  const quantile = Number(/^p(\d+) latency$/.exec(signal ?? '')?.[1] ?? NaN) / 100
  let parts: readonly string[] = []
  if (signal === '4xx or empty responses') parts = shares('refusals')
  else if (signal === 'unanswered requests') parts = shares('unanswered')
  else if (signal === 'errors' && route !== null) parts = shares('failures')
  else if (signal === newPathSignal && route !== null)
    parts = [`a path that has never worked, ${countsOf(analysis.canary).failures} failed requests`]
  else if (signal === newPathSignal) {
    const tallies = [referenceOf(analysis), analysis.canary].map((one) =>
      tallyOf(one, unmatchedRoute)
    )
    parts = change(
      tallies.map(({ failed, requests }) => (100 * failed) / requests),
      '% of all requests'
    )
  } else if (signal?.startsWith('metric ') === true) {
    const name = signal.slice('metric '.length)
    const means = [referenceOf(analysis), analysis.canary].map(
      (one) => ratesOf(one).metrics[name] ?? null
    )
    parts = change(means, '')
  } else if (quantile > 0 && (route !== null || quantile > 0.95)) {
    parts = change(
      both.map(({ latency }) => quantileMs(latency, quantile)),
      'ms'
    )
  }
  return parts.map((text) => ` (${text})`).join('')
}

function ratesOf(sample: Sample): VersionRates {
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

const named = (name: string, values: readonly (number | null)[], unit = ''): readonly string[] =>
  change(values, unit).map((text) => `${name} ${text}`)

function comparisons(before: VersionRates, after: VersionRates): readonly string[] {
  const parts = [
    ...named('errors', [percent(before.errorRate), percent(after.errorRate)], '%'),
    ...named('p50', [before.p50Ms, after.p50Ms], 'ms'),
    ...named('p95', [before.p95Ms, after.p95Ms], 'ms'),
    ...Object.entries(after.metrics).flatMap(([name, mean]) =>
      named(name, [before.metrics[name] ?? null, mean])
    )
  ]
  const size = after.requests === 0 ? '' : ` (${after.requests} requests)`
  return parts.length === 0 ? [] : [`${parts.join(', ')}${size}`]
}

function percent(share: number | null): number | null {
  return share === null ? null : 100 * share
}

/** `old → new unit`, or nothing if a value is missing. */
function change(values: readonly (number | null)[], unit: string): readonly string[] {
  const known = values.flatMap((value) => (Number.isFinite(value) ? [figure(Number(value))] : []))
  return known.length < values.length ? [] : [`${known.join(' → ')} ${unit}`.trimEnd()]
}
