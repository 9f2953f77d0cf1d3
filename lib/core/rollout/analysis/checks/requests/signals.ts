/**
 * Selects the signals that the canary analysis tests, and builds those of named metrics. A signal is a share
 * of bad observations with a limit. The limit comes from the old version: from its record before the upgrade
 * (the baseline), or from its traffic while both versions serve (a split).
 */
import { PPM } from '../../../../base/units.ts'
import type { MetricSpec } from '../../../plan/gate-extensions.ts'
import {
  noObservation,
  overAllRoutes,
  rateSignal,
  requestSignals,
  tolerated,
  type BadShare,
  type Signal
} from './request-signals.ts'
import { readingsOf, type Sample } from '../../sample.ts'
import { upperBound, z99, isBeyondLimit, type LimitedShare } from '../../sequential-test.ts'
import { minRequests, type AnalysisSettings } from '../../../plan/analysis-settings.ts'
import type { Analysis } from '../../analysis.ts'
import { grossSignal } from './gross-failure.ts'
import { blameKindOf } from '../../blame.ts'
import { isSameFinding, metricFinding } from '../../finding.ts'

const minReadings = 12

/** The last result for each baseline. */
const cache = new WeakMap<
  Sample,
  { settings: AnalysisSettings; slack: number; signals: readonly Signal[] }
>()

/** The signals for which the baseline has enough data. `slack` multiplies the margins of requests. */
export function signalsFor(
  baseline: Sample,
  settings: AnalysisSettings,
  slack = 1
): readonly Signal[] {
  const cached = cache.get(baseline)
  if (cached?.settings === settings && cached.slack === slack) return cached.signals
  const signals = [
    ...requestSignals(baseline, settings, slack).filter(
      ({ finding }) => settings.ignoredKinds?.includes(blameKindOf(finding)) !== true
    ),
    ...settings.metrics
      .filter(({ name, denMin }) => readingsOf(baseline, name).count >= denMin)
      .map((spec) => metricSignal(baseline, spec, settings))
  ]
  cache.set(baseline, { settings, slack, signals })
  return signals
}

/** Rates between 0 and 1 are tested like errors, and other metrics by a sign test of window means. */
function metricSignal(baseline: Sample, spec: MetricSpec, settings: AnalysisSettings): Signal {
  const finding = metricFinding(spec)
  const margin = settings.metricMargins.find((entry) => entry.name === spec.name)?.margin
  const ratio = 1 + spec.margin / 1_000
  const readings = (sample: Sample) => readingsOf(sample, spec.name)
  const { count, sum, sumOfSquares } = readings(baseline)
  if (spec.kind === 'rate' && spec.bad === 'up' && sumOfSquares <= sum && 2 * sum < count) {
    const absolute = (margin ?? settings.errorMarginPpm) / PPM
    const counts = (sample: Sample): BadShare => {
      const { sum: bad, count: total } = readings(sample)
      return { bad: Math.max(0, Math.min(bad, total)), total }
    }
    const { bad, total } = counts(baseline)
    const limit = Math.min(1, tolerated(upperBound(bad / total, total), { ratio, absolute }))
    const hasData = (sample: Sample): boolean => limit < 1 && counts(sample).total >= minRequests
    return {
      ...rateSignal(finding, counts, limit, { ratio, absolute }),
      duringWarmUp: 'all',
      hasData
    }
  }
  const sign = spec.bad === 'up' ? 1 : -1
  const mean = (sample: Sample): number => (sign * readings(sample).sum) / readings(sample).count
  const variance = Math.max(0, sumOfSquares / count - (sum / count) ** 2)
  const bound = mean(baseline) + z99 * Math.sqrt(variance / count)
  const margins = { ratio, absolute: (margin ?? 0) / PPM }
  return {
    ...overAllRoutes(finding),
    odds: 19,
    duringWarmUp: spec.kind === 'latency' ? 'nothing' : 'all',
    hasData: (sample) => readings(sample).count >= minReadings,
    observe: (sample, control) => {
      const excess =
        mean(sample) - tolerated(control === undefined ? bound : mean(control), margins)
      return Number.isNaN(excess)
        ? noObservation
        : { bad: excess > 0 ? 1 : 0, total: 1, limit: 0.5 }
    }
  }
}

/** The longest time for which both versions serve. */
export function maxSplitMs({ periodMs }: AnalysisSettings): number {
  return (periodMs * 4) / 3
}

/**
 * The signals of an attempt. A split has two sets. The baseline knows rare routes and low error
 * rates from the start. The old version's traffic during the split shows what is usual now.
 */
export function signalsOf(
  { method, baseline, control }: Analysis,
  settings: AnalysisSettings
): readonly Signal[] {
  const signals = signalsFor(baseline, settings)
  if (method === 'baseline') return signals
  const current = signalsFor(control, settings)
  return [...signals, ...current.map((signal) => ({ ...signal, key: `${signal.key}, split` }))]
}

/** The signal that raised the alarm. */
export function regressedSignal(analysis: Analysis, settings: AnalysisSettings): Signal | null {
  const matches = ({ finding, route }: Signal): boolean =>
    isSameFinding(finding, analysis.finding) && route === analysis.route
  const signal = signalsOf(analysis, settings).find(matches) ?? null
  // A gross failure can be on routes of which the baseline knows too little.
  const showsIt = signal !== null && isBeyondLimit(signal.observe(analysis.canary))
  return showsIt ? signal : (grossSignal(analysis) ?? signal)
}

/** A signal over the whole attempt. */
export function overall(signal: Signal, { method, canary, control }: Analysis): LimitedShare {
  return signal.observe(canary, method === 'split' ? control : undefined)
}

/**
 * Whether the old version got too few of a signal's requests to rule out an outage. That happens
 * when the clients of a route all stick to the new version.
 */
export function lacksControl(
  { method, baseline, control, canary }: Analysis,
  signal: Signal,
  settings: AnalysisSettings
): boolean {
  // Such errors may come from one crawler, which reaches only one of the versions.
  if (signal.finding.kind === 'new-paths') return true
  const isInBaseline = signalsFor(baseline, settings).some(({ key }) => key === signal.key)
  if (method === 'baseline' || !isInBaseline) return false
  // The new version has at most half of the traffic.
  return 2 * signal.observe(control).total < signal.observe(canary).total
}
