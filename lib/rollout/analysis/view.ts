/** Describes a canary analysis for `status` and `why`. */
import { quantileMs, type Sample } from './sample.ts'
import type { Analysis } from './state-machine.ts'
import type { AnalysisState, AnalysisView, VersionRates } from './types.ts'

/** `unmeasured` explains why requests cannot be counted, if that is known. */
export function analysisView(
  release: string,
  analysis: Analysis,
  unmeasured: string | null = null
): AnalysisView {
  const { state, method, attempt, signal } = analysis
  const before = ratesOf(method === 'split' ? analysis.control : analysis.baseline)
  const after = ratesOf(analysis.canary)
  const text = [stateText(analysis, unmeasured), ...comparisons(before, after)].join('; ')
  return { release, state, method, attempt, signal, old: before, new: after, text }
}

function stateText(analysis: Analysis, unmeasured: string | null): string {
  const { state, method, attempt, signal, confirmations, baseline } = analysis
  const regression = `regression in ${signal ?? 'traffic'}`
  const wasFailing = baseline.errors * 2 > baseline.requests
  const texts: Record<AnalysisState, string> = {
    measuring: `measuring${method === 'split' ? ' with split traffic' : ''}${attempt > 1 ? `, attempt ${attempt}` : ''}`,
    regressed: `${regression}, not rolled back`,
    verifying: `rolled back after a ${regression}, checking the old version`,
    outage: `${regression} on both versions, waiting for recovery`,
    retrying: `rolled back after an unconfirmed ${regression}`,
    passed: 'passed',
    'not-measured': `not measured: ${unmeasured ?? (wasFailing ? 'the old version failed most requests' : 'too little traffic')}`,
    failed: `failed: ${confirmations > 1 ? 'repeated' : 'lasting'} ${regression}`,
    inconclusive: `inconclusive after ${attempt} attempts: ${regression}`
  }
  return texts[state]
}

function ratesOf(sample: Sample): VersionRates {
  const { requests, errors, metrics } = sample
  return {
    requests,
    errorRate: requests === 0 ? null : errors / requests,
    p50Ms: quantileMs(sample, 0.5),
    p95Ms: quantileMs(sample, 0.95),
    metrics: Object.fromEntries([...metrics].map(([name, { sum, count }]) => [name, sum / count]))
  }
}

function comparisons(before: VersionRates, after: VersionRates): readonly string[] {
  const parts = [
    ...change('errors', percent(before.errorRate), percent(after.errorRate), ' %'),
    ...change('p50', before.p50Ms, after.p50Ms, ' ms'),
    ...change('p95', before.p95Ms, after.p95Ms, ' ms'),
    ...Object.entries(after.metrics).flatMap(([name, mean]) =>
      change(name, before.metrics[name] ?? null, mean, '')
    )
  ]
  const size = after.requests === 0 ? '' : ` (${after.requests} requests)`
  return parts.length === 0 ? [] : [`${parts.join(', ')}${size}`]
}

function percent(share: number | null): number | null {
  return share === null ? null : 100 * share
}

function change(
  name: string,
  before: number | null,
  after: number | null,
  unit: string
): readonly string[] {
  if (typeof before !== 'number' || after === null) return []
  const rounded = [before, after].map((value) => Number(value.toPrecision(value < 10 ? 2 : 3)))
  return [`${name} ${rounded.join(' → ')}${unit}`]
}
