/** Describes a canary analysis for `status` and `why`. */
import { formatDuration } from '../../base/quantities.ts'
import { asksAboutRegression, type Analysis, type BlockingFinding } from './analysis.ts'
import { comparesRequests } from './coverage.ts'
import { declaredGaps } from './checks/declared/text.ts'
import { describeOutputRise } from './checks/processes/error-output.ts'
import { describeChange } from './checks/requests/words.ts'
import { quantileMs } from './histogram.ts'
import { isIdlenessUndecided } from './checks/processes/idle-workers.ts'
import { referenceOf } from './checks/requests/measuring.ts'
import { sumRoutes, userOutcomes, wasBroken } from './routes.ts'
import type { Sample } from './sample.ts'
import { minRequests } from '../plan/analysis-settings.ts'
import type { AnalysisState, AnalysisView, VersionRates } from './types.ts'
import { blockReasonOf, checks, describeFinding, regressionsOf } from './checks/list.ts'
import { findingName } from './finding.ts'
import type { QuotedErrors } from '../../records/measurement.ts'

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
    inconclusive: `inconclusive after ${attempt} attempts: ${regression}`
  }
  return texts[state]
}

function passedText(analysis: Analysis): string {
  const { resources, outputs, activity } = analysis
  if (blockReasonOf(analysis) !== null || analysis.declared?.worse) return 'blocks the rollout'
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

const named = (name: string, values: readonly (number | null)[], unit = ''): readonly string[] =>
  describeChange(values, unit).map((text) => `${name} ${text}`)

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
