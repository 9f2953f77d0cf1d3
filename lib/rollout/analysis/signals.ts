/** Expresses errors, latency and named metrics as shares of bad observations with a limit. */
import { PPM } from '../../base/units.ts'
import { latencyBoundMs, latencyBucket } from '../../records/measurement.ts'
import type { MetricSpec } from '../plan/gate-extensions.ts'
import { countFrom, quantileBucket, readingsOf, type Sample } from './sample.ts'
import { upperBound, z99, type Observation } from './sequential-test.ts'
import type { AnalysisSettings } from './settings.ts'

export interface Signal {
  readonly name: string
  /** The alternative hypothesis of its test, as an odds ratio. */
  readonly odds: number
  /** Whether a process that has just started is expected to do worse. */
  readonly needsWarmUp: boolean
  readonly hasData: (sample: Sample) => boolean
  /** Compares with the baseline, or with `control` if the old version served at the same time. */
  readonly observe: (sample: Sample, control?: Sample) => Observation
}

interface Margins {
  readonly ratio: number
  readonly absolute: number
}

type Counts = Pick<Observation, 'bad' | 'total'>

const requestsMin = 50
const readingsMin = 12
const noObservation: Observation = { bad: 0, total: 0, limit: 0.5 }

/** The signals for which the baseline has enough data. */
export function signalsFor(baseline: Sample, settings: AnalysisSettings): readonly Signal[] {
  const signals = settings.metrics
    .filter(({ name, denMin }) => readingsOf(baseline, name).count >= denMin)
    .map((spec) => metricSignal(baseline, spec, settings))
  if (baseline.requests < requestsMin) return signals
  const errors = rateSignal('errors', baseline, countErrors, {
    ratio: settings.errorRatio / 1_000,
    absolute: settings.errorMarginPpm / PPM
  })
  // The latency of a version that mostly fails says nothing about one that works.
  if (baseline.errors * 2 > baseline.requests) return [errors, ...signals]
  const [ratio, absolute] = [settings.latencyRatio / 1_000, settings.latencyMarginMs]
  return [
    errors,
    latencySignal(baseline, 0.5, { ratio, absolute }),
    // The tail varies more than the median.
    latencySignal(baseline, 0.95, { ratio: 2 * ratio - 1, absolute: 5 * absolute }),
    ...signals
  ]
}

function countErrors({ errors, requests }: Sample): Counts {
  return { bad: errors, total: requests }
}

/** The highest value that is within either margin. */
function tolerated(value: number, { ratio, absolute }: Margins): number {
  return value + Math.max(Math.abs(value) * (ratio - 1), absolute)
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
    odds: 2,
    needsWarmUp: false,
    hasData: (sample) => limit < 1 && count(sample).total >= requestsMin,
    observe: (sample, control) => {
      const { bad, total } = count(sample)
      if (control === undefined) return { bad, total, limit }
      return conditional({ bad, total }, count(control), tolerated(rate, margins) / rate)
    }
  }
}

/** A quantile is within its margins if at most 1 − quantile of the requests take longer. */
function latencySignal({ latency }: Sample, quantile: number, margins: Margins): Signal {
  const oldBucket = quantileBucket(
    latency,
    upperBound(quantile, Math.max(1, countFrom(latency, 0)))
  )
  const newBucket = latencyBucket(tolerated(latencyBoundMs(oldBucket), margins))
  const slowerThan = (sample: Sample, bucket: number): Observation => ({
    bad: countFrom(sample.latency, bucket + 1),
    total: countFrom(sample.latency, 0),
    limit: 1 - quantile
  })
  return {
    name: `p${quantile * 100} latency`,
    odds: 2,
    needsWarmUp: true,
    hasData: (sample) => sample.requests >= requestsMin,
    observe: (sample, control) => {
      const slow = slowerThan(sample, newBucket)
      return control === undefined ? slow : conditional(slow, slowerThan(control, oldBucket), 1)
    }
  }
}

/** Under a random split, bad requests fall on each version in proportion to its traffic. */
function conditional(canary: Counts, control: Counts, ratio: number): Observation {
  if (canary.total === 0 || control.total === 0) return noObservation
  const limit = (ratio * canary.total) / (ratio * canary.total + control.total)
  return { bad: canary.bad, total: canary.bad + control.bad, limit }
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
    odds: 19,
    needsWarmUp: spec.kind === 'latency',
    hasData: (sample) => readings(sample).count >= readingsMin,
    observe: (sample, control) => {
      const excess =
        mean(sample) - tolerated(control === undefined ? bound : mean(control), margins)
      return Number.isNaN(excess)
        ? noObservation
        : { bad: excess > 0 ? 1 : 0, total: 1, limit: 0.5 }
    }
  }
}
