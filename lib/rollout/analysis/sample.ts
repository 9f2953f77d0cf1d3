import {
  latencyBoundMs,
  latencyBuckets,
  type AppMeasurement,
  type MetricTotals
} from '../../records/measurement.ts'

/** What one version did during some time. */
export interface Sample {
  readonly requests: number
  /** 5xx responses and resets. */
  readonly errors: number
  /** Counts by `latencyBucket`. Trailing zeros may be omitted. */
  readonly latency: readonly number[]
  readonly metrics: ReadonlyMap<string, MetricTotals>
}

export const emptySample: Sample = { requests: 0, errors: 0, latency: [], metrics: new Map() }

/** Bounds memory if an app keeps inventing names. */
const metricNamesMax = 64
const noReadings: MetricTotals = { count: 0, sum: 0, sumOfSquares: 0 }

export function readingsOf({ metrics }: Sample, name: string): MetricTotals {
  return metrics.get(name) ?? noReadings
}

export function isEmpty({ requests, latency, metrics }: Sample): boolean {
  return requests === 0 && metrics.size === 0 && countFrom(latency, 0) === 0
}

export function addSamples(a: Sample, b: Sample): Sample {
  const isLonger = a.latency.length >= b.latency.length
  const latency = (isLonger ? a : b).latency.slice()
  const shorter = (isLonger ? b : a).latency
  for (let i = 0; i < shorter.length; i++) latency[i] = (latency[i] ?? 0) + (shorter[i] ?? 0)
  const metrics = b.metrics.size === 0 ? a.metrics : addMetrics(a, b)
  return { requests: a.requests + b.requests, errors: a.errors + b.errors, latency, metrics }
}

function addMetrics(a: Sample, b: Sample): Sample['metrics'] {
  const metrics = new Map(a.metrics)
  for (const [name, totals] of b.metrics) {
    const sum = combine(readingsOf(a, name), totals, 1)
    const hasRoom = metrics.has(name) || metrics.size < metricNamesMax
    if (hasRoom && Number.isFinite(sum.sumOfSquares)) metrics.set(name, sum)
  }
  return metrics
}

function combine(a: MetricTotals, b: MetricTotals, sign: 1 | -1): MetricTotals {
  return {
    count: a.count + sign * b.count,
    sum: a.sum + sign * b.sum,
    sumOfSquares: a.sumOfSquares + sign * b.sumOfSquares
  }
}

type Counters = Pick<AppMeasurement, 'http' | 'metrics'>

/** The difference between two cumulative readings of one series; null means its start. */
export function sampleBetween(before: Counters | null, after: Counters): Sample {
  const increase = (key: 'requests' | 'serverErrors' | 'resets'): number =>
    Math.max(0, (after.http?.[key] ?? 0) - (before?.http?.[key] ?? 0))
  const requests = increase('requests')
  const latency = (after.http?.latency ?? []).map((count, i) =>
    Math.max(0, count - (before?.http?.latency[i] ?? 0))
  )
  const earlier = new Map(Object.entries(before?.metrics ?? {}))
  const metrics = Object.entries(after.metrics)
    .map(([name, totals]) => [name, combine(totals, earlier.get(name) ?? noReadings, -1)] as const)
    .filter(([, { count, sumOfSquares }]) => count > 0 && Number.isFinite(sumOfSquares))
  return {
    requests,
    errors: Math.min(requests, increase('serverErrors') + increase('resets')),
    latency: latency.slice(0, latency.findLastIndex((count) => count > 0) + 1),
    metrics: new Map(metrics)
  }
}

/** The number of requests in bucket `first` and above. */
export function countFrom(latency: readonly number[], first: number): number {
  let count = 0
  for (let i = first; i < latency.length; i++) count += latency[i] ?? 0
  return count
}

/** The bucket that contains a quantile. */
export function quantileBucket(latency: readonly number[], quantile: number): number {
  let remaining = quantile * countFrom(latency, 0)
  const bucket = latency.findIndex((count) => (remaining -= count) <= 0)
  return Math.min(Math.max(0, bucket), latencyBuckets - 2)
}

/** A latency quantile, rounded up to its bucket's bound; null without requests. */
export function quantileMs({ latency }: Sample, quantile: number): number | null {
  return countFrom(latency, 0) === 0 ? null : latencyBoundMs(quantileBucket(latency, quantile))
}
