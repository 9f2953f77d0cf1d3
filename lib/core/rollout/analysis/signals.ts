/** Selects the signals for a baseline, and defines those of named metrics. */
import { PPM } from '../../base/units.ts'
import type { MetricSpec } from '../plan/gate-extensions.ts'
import { requestSignals } from './request-signals.ts'
import { readingsOf, type Sample } from './sample.ts'
import { upperBound, z99 } from './sequential-test.ts'
import { minRequests, type AnalysisSettings } from '../plan/analysis-settings.ts'
import {
  limitBeside,
  noObservation,
  requestSignalKind,
  tolerated,
  widened,
  type Counts,
  type Margins,
  type Signal
} from './signal.ts'

const minReadings = 12

interface CacheEntry {
  readonly settings: AnalysisSettings
  readonly slack: number
  readonly signals: readonly Signal[]
}

const cache = new WeakMap<Sample, CacheEntry>()

/** The signals for which the baseline has enough data. `slack` multiplies the margins of requests. */
export function signalsFor(
  baseline: Sample,
  settings: AnalysisSettings,
  slack = 1
): readonly Signal[] {
  const cached = cache.get(baseline)
  if (cached?.settings === settings && cached.slack === slack) return cached.signals
  const errors = { ratio: settings.errorRatio / 1_000, absolute: settings.errorMarginPpm / PPM }
  const latency = { ratio: settings.latencyRatio / 1_000, absolute: settings.latencyMarginMs }
  const signals = [
    ...requestSignals(
      baseline,
      {
        errors: widened(errors, slack, slack),
        latency: widened(latency, slack, slack)
      },
      settings
    ).filter(({ name }) => settings.ignoredKinds?.includes(requestSignalKind(name)) !== true),
    ...settings.metrics
      .filter(({ name, denMin }) => readingsOf(baseline, name).count >= denMin)
      .map((spec) => metricSignal(baseline, spec, settings))
  ]
  cache.set(baseline, { settings, slack, signals })
  return signals
}

/** Rates between 0 and 1 are tested like errors, and other metrics by a sign test of window means. */
function metricSignal(baseline: Sample, spec: MetricSpec, settings: AnalysisSettings): Signal {
  const name = `metric ${spec.name}`
  const margin = settings.metricMargins.find((entry) => entry.name === spec.name)?.margin
  const ratio = 1 + spec.margin / 1_000
  const readings = (sample: Sample) => readingsOf(sample, spec.name)
  const { count, sum, sumOfSquares } = readings(baseline)
  if (spec.kind === 'rate' && spec.bad === 'up' && sumOfSquares <= sum && 2 * sum < count) {
    const absolute = (margin ?? settings.errorMarginPpm) / PPM
    const counts = (sample: Sample): Counts => {
      const { sum: bad, count: total } = readings(sample)
      return { bad: Math.max(0, Math.min(bad, total)), total }
    }
    return rateSignal(name, baseline, counts, { ratio, absolute })
  }
  const sign = spec.bad === 'up' ? 1 : -1
  const mean = (sample: Sample): number => (sign * readings(sample).sum) / readings(sample).count
  const variance = Math.max(0, sumOfSquares / count - (sum / count) ** 2)
  const bound = mean(baseline) + z99 * Math.sqrt(variance / count)
  const margins = { ratio, absolute: (margin ?? 0) / PPM }
  return {
    name,
    route: null,
    key: name,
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

function rateSignal(
  name: string,
  baseline: Sample,
  count: (sample: Sample) => Counts,
  margins: Margins
): Signal {
  const old = count(baseline)
  const rate = upperBound(old.bad / old.total, old.total)
  const limit = Math.min(1, tolerated(rate, margins))
  return {
    name,
    route: null,
    key: name,
    odds: 2,
    duringWarmUp: 'all',
    hasData: (sample) => limit < 1 && count(sample).total >= minRequests,
    observe: (sample, control) => {
      const { bad, total } = count(sample)
      if (control === undefined) return { bad, total, limit }
      return { bad, total, limit: limitBeside(count(control), limit, margins) }
    }
  }
}
