/** What one version did during some time: its requests by route, their latency, and its named metrics. */
import { combineGrpcCounts } from '../../records/grpc-status.ts'
import * as json from '../../records/json-format.ts'
import {
  lostOnPath,
  worstPaths,
  type PathCounts,
  latencyBoundMs,
  latencyBucket,
  latencyBuckets,
  maxRoutes,
  unmatchedRoute,
  type AppMeasurement,
  type FailingPaths,
  type MetricTotals,
  type OutcomeTotals,
  type RouteCounts,
  type RouteTotals
} from '../../records/measurement.ts'
import { minRequests } from '../plan/analysis-settings.ts'
import { addTallies, noTally, type FailureCount } from './usual.ts'
import { cached } from '../../base/memoize.ts'

export type Histogram = readonly number[]

/** A latency, as its bucket and the share of that bucket that lies above it. */
export interface Cutoff {
  readonly bucket: number
  readonly shareAbove: number
}

export function addHistograms(a: Histogram, b: Histogram): Histogram {
  if (a.length < b.length) return addHistograms(b, a)
  if (b.length === 0) return a
  const sum = a.slice()
  for (let i = 0; i < b.length; i++) {
    const count = b[i] ?? 0
    if (count > 0) sum[i] = (sum[i] ?? 0) + count
  }
  return sum
}

function histogramBetween(before: Histogram, after: Histogram): Histogram {
  const counts = after.map((count, i) => Math.max(0, count - (before[i] ?? 0)))
  return counts.slice(0, counts.findLastIndex((count) => count > 0) + 1)
}

/** The number of requests in bucket `first` and above. */
export function countFrom(latency: Histogram, first: number): number {
  let count = 0
  for (let i = first; i < latency.length; i++) count += latency[i] ?? 0
  return count
}

export function cutoffAt(ms: number): Cutoff {
  const bucket = latencyBucket(ms)
  const [lowMs, highMs] = boundsOf(bucket)
  return { bucket, shareAbove: highMs === Infinity ? 0 : (highMs - ms) / (highMs - lowMs) }
}

/** Assumes that requests are spread evenly within the cutoff's bucket. */
export function countAbove(latency: Histogram, { bucket, shareAbove }: Cutoff): number {
  if (bucket >= latency.length) return 0
  return countFrom(latency, bucket + 1) + shareAbove * (latency[bucket] ?? 0)
}

/** A quantile of a histogram that is not empty, interpolated within its bucket. */
export function interpolatedMs(latency: Histogram, quantile: number): number {
  const { bucket, shareAbove } = quantileCutoff(latency, quantile)
  const [lowMs, highMs] = boundsOf(bucket)
  return highMs - shareAbove * (highMs - lowMs)
}

/** A quantile, rounded up to its bucket's bound; null without requests. */
export function quantileMs(latency: Histogram, quantile: number): number | null {
  if (countFrom(latency, 0) === 0) return null
  return latencyBoundMs(quantileCutoff(latency, quantile).bucket)
}

function quantileCutoff(latency: Histogram, quantile: number): Cutoff {
  let remaining = quantile * countFrom(latency, 0)
  for (let bucket = 0; bucket < Math.min(latency.length, latencyBuckets - 1); bucket++) {
    const count = latency[bucket] ?? 0
    remaining -= count
    if (count > 0 && remaining <= 0) return { bucket, shareAbove: -remaining / count }
  }
  return { bucket: latencyBuckets - 2, shareAbove: 0 }
}

function boundsOf(bucket: number): readonly [number, number] {
  return [bucket === 0 ? 0 : latencyBoundMs(bucket - 1), latencyBoundMs(bucket)]
}

const totalsFormat = json.struct({ count: json.count, sum: json.number, sumOfSquares: json.number })

/** The number of leading zeros, then the remaining counts. */
const shortHistogram = json.converted(
  json.array(json.count),
  ([zeros = 0, ...counts]): Histogram => [
    ...Array.from({ length: Math.min(zeros, latencyBuckets) }, () => 0),
    ...counts
  ],
  (counts) => {
    const zeros = counts.findIndex((count) => count > 0)
    return zeros < 0 ? [0, ...counts] : [zeros, ...counts.slice(zeros)]
  }
)

const pathFormat = json.struct({
  failures: json.count,
  refusals: json.count,
  unanswered: json.optional(json.count)
})

const routeFormat = json.object<RouteCounts>({
  successes: ['ok', json.count],
  failures: ['failed', json.count],
  refusals: ['refused', json.count],
  unanswered: ['unanswered', json.count],
  late: ['late', json.count],
  broken: ['broken', json.optional(json.count)],
  redirects: ['redirects', json.optional(json.count)],
  latency: ['latency', shortHistogram],
  grpc: ['grpc', json.optional(json.record(json.count))],
  paths: ['paths', json.optional(json.record(pathFormat))]
})

const storedSample = json.struct({
  requests: json.count,
  /** 5xx responses and resets. */
  errors: json.count,
  /** Of all responses. Only that of the routes is judged. */
  latency: json.array(json.count),
  metrics: json.map(totalsFormat),
  routes: json.withDefault(json.map(routeFormat), new Map()),
  /** The time during which the routes were counted. */
  durationMs: json.withDefault(json.number, 0),
  /** In a baseline, the time that each route's counts cover, if incidents make those differ. */
  routeMs: json.optional(json.map(json.number))
})

/** What one version did during some time. */
export type Sample = json.Infer<typeof storedSample>

export const emptySample: Sample = {
  requests: 0,
  errors: 0,
  latency: [],
  metrics: new Map(),
  routes: new Map(),
  durationMs: 0
}

export const emptyRoute: RouteCounts = {
  successes: 0,
  failures: 0,
  refusals: 0,
  unanswered: 0,
  late: 0,
  latency: []
}

/** Bounds memory if an app keeps inventing names. */
const metricNamesMax = 64
const noReadings: MetricTotals = { count: 0, sum: 0, sumOfSquares: 0 }

export function readingsOf({ metrics }: Sample, name: string): MetricTotals {
  return metrics.get(name) ?? noReadings
}

export function requestsOf(route: RouteCounts): number {
  return route.successes + route.failures + route.refusals + route.unanswered - route.late
}

/** Never zero, so that it can divide. */
export function routeMsOf({ routeMs, durationMs }: Sample, route: string): number {
  return Math.max(1, routeMs?.get(route) ?? durationMs)
}

export function isEmpty({ requests, latency, metrics, routes }: Sample): boolean {
  return requests === 0 && metrics.size === 0 && routes.size === 0 && countFrom(latency, 0) === 0
}

export function addSamples(a: Sample, b: Sample): Sample {
  if (a === emptySample) return b
  if (b === emptySample) return a
  return {
    requests: a.requests + b.requests,
    errors: a.errors + b.errors,
    latency: addHistograms(a.latency, b.latency),
    metrics: b.metrics.size === 0 ? a.metrics : addMetrics(a, b),
    routes: addRoutes(a.routes, b.routes),
    durationMs: a.durationMs + b.durationMs
  }
}

export function addRouteCounts(a: RouteCounts, b: RouteCounts): RouteCounts {
  const sum = {
    successes: a.successes + b.successes,
    failures: a.failures + b.failures,
    refusals: a.refusals + b.refusals,
    unanswered: a.unanswered + b.unanswered,
    late: a.late + b.late,
    latency: addHistograms(a.latency, b.latency),
    ...rareCounts(a, b, 1)
  }
  const all = (a.paths ?? b.paths) ? { ...sum, paths: combinePaths(a.paths, b.paths, 1) } : sum
  return (a.grpc ?? b.grpc) ? { ...all, grpc: combineGrpcCounts(a.grpc, b.grpc, 1) } : all
}

/** The sum or the difference, of the paths with the most failures. */
function combinePaths(a: FailingPaths = {}, b: FailingPaths = {}, sign: 1 | -1): FailingPaths {
  const entries = Object.keys({ ...a, ...b }).map((name) => {
    const count = (key: keyof PathCounts): number =>
      Math.max(0, (a[name]?.[key] ?? 0) + sign * (b[name]?.[key] ?? 0))
    const hangs = count('unanswered') > 0 && { unanswered: count('unanswered') }
    return [name, { failures: count('failures'), refusals: count('refusals'), ...hangs }] as const
  })
  return worstPaths(entries.filter(([, one]) => lostOnPath(one) + one.refusals > 0))
}

/** The sum or the difference of the counts that are left out while they are zero. */
function rareCounts(
  a: RouteCounts,
  b: RouteCounts,
  sign: 1 | -1
): Pick<RouteCounts, 'broken' | 'redirects'> {
  const broken = (a.broken ?? 0) + sign * (b.broken ?? 0)
  const redirects = (a.redirects ?? 0) + sign * (b.redirects ?? 0)
  return { ...(broken > 0 && { broken }), ...(redirects > 0 && { redirects }) }
}

function addRoutes(a: Sample['routes'], b: Sample['routes']): Sample['routes'] {
  if (b.size === 0) return a
  const routes = new Map(a)
  b.forEach((more, name) => {
    const counts = a.get(name)
    if (counts !== undefined) routes.set(name, addRouteCounts(counts, more))
    else if (routes.size < maxRoutes) routes.set(name, more)
  })
  return routes
}

/** Keeps the `count` routes with the most requests. */
export function withBusiestRoutes(sample: Sample, count: number): Sample {
  if (sample.routes.size <= count) return sample
  const busiest = [...sample.routes].toSorted(([, a], [, b]) => requestsOf(b) - requestsOf(a))
  return { ...sample, routes: new Map(busiest.slice(0, count)) }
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

type Counters = Pick<AppMeasurement, 'http' | 'routes' | 'metrics'>

/** The difference between two cumulative readings of one series; null means its start. */
export function sampleBetween(
  before: Counters | null,
  after: Counters,
  durationMs: number
): Sample {
  const earlier = new Map(Object.entries(before?.metrics ?? {}))
  const metrics = new Map(
    Object.entries(after.metrics)
      .map(([name, sums]) => [name, combine(sums, earlier.get(name) ?? noReadings, -1)] as const)
      .filter(([, { count, sumOfSquares }]) => count > 0 && Number.isFinite(sumOfSquares))
  )
  const latency = histogramBetween(before?.http?.latency ?? [], after.http?.latency ?? [])
  if (after.routes === undefined) return { ...emptySample, metrics }
  const routes = routesBetween(before?.routes ?? {}, after.routes)
  const all = sumRoutes(routes.values())
  const totals = { requests: Math.max(requestsOf(all), all.failures), errors: all.failures }
  return { ...totals, latency: after.http ? latency : all.latency, metrics, routes, durationMs }
}

function routesBetween(before: RouteTotals, after: RouteTotals): Sample['routes'] {
  const earlier = new Map(Object.entries(before))
  const routes = new Map<string, RouteCounts>()
  for (const [name, totals] of Object.entries(after)) {
    const old = earlier.get(name) ?? emptyRoute
    const increase = (key: keyof OutcomeTotals | 'late'): number =>
      Math.max(0, totals[key] - old[key])
    const outcomes = {
      successes: increase('successes'),
      failures: increase('failures'),
      refusals: increase('refusals'),
      unanswered: increase('unanswered'),
      ...rareCounts(totals, old, -1)
    }
    const answered = outcomes.successes + outcomes.failures + outcomes.refusals
    if (answered + outcomes.unanswered === 0) continue
    const latency = histogramBetween(old.latency, totals.latency)
    const calls = totals.grpc && { grpc: combineGrpcCounts(totals.grpc, old.grpc, -1) }
    const paths = totals.paths && { paths: combinePaths(totals.paths, old.paths, -1) }
    const late = Math.min(answered, increase('late'))
    routes.set(name, { ...outcomes, late, latency, ...calls, ...paths })
  }
  return routes
}

/** A sample from before routes were counted gets one route for all of its requests. */
export const sampleFormat = json.converted(
  storedSample,
  (sample): Sample => {
    const { requests, errors, latency, routes } = sample
    if (routes.size > 0 || requests === 0) return sample
    const counts = { ...emptyRoute, successes: requests - errors, failures: errors, latency }
    return { ...sample, routes: new Map([['all requests', counts]]) }
  },
  (sample) => sample
)

/** The usual paths of health checks and metrics. Others are still judged apart, as routes. */
const probePath =
  /\/_*(health[_-]?(z|check)?|readyz?|readiness|livez?|liveness)\/?$|^\S+ \/(up|ping|status|metrics)$|\/grpc\.health\./i

const probes = new Map<string, boolean>()
const maxCachedNames = 4_096

/** Whether a route's requests come from users, and not from monitoring or scanners. */
export function isUserRoute(name: string): boolean {
  if (probes.size >= maxCachedNames) probes.clear()
  return !cached(probes, name, () => name === unmatchedRoute || probePath.test(name))
}

/**
 * Whether most of its failures are streams that broke. Those count as successes for up to a minute
 * first, so their share swings with the times at which clients connect.
 */
export function failsAfterAnswering({ broken = 0, failures }: RouteCounts): boolean {
  return 2 * broken > failures
}

export function hasWorked(route: RouteCounts): boolean {
  return 2 * route.successes > requestsOf(route)
}

export function sumRoutes(routes: Iterable<RouteCounts>): RouteCounts {
  return [...routes].reduce(addRouteCounts, emptyRoute)
}

/** The requests of users that succeeded and that did not. */
export function userOutcomes(sample: Sample): { readonly good: number; readonly bad: number } {
  let [good, bad] = [0, 0]
  for (const [name, route] of sample.routes) {
    if (!isUserRoute(name)) continue
    good += route.successes
    bad += requestsOf(route) - route.successes
  }
  return { good, bad }
}

/** The requests that ended in a server error, or got no answer at all. */
export function lostOf({ failures, unanswered, late }: RouteCounts): number {
  return failures + Math.max(0, unanswered - late)
}

/** In one incident, a version with a timeout answers with an error, and one without does not answer. */
export function withHangsAsErrors(counts: RouteCounts): RouteCounts {
  const failures = lostOf(counts)
  const named = Object.entries(counts.paths ?? {})
  const paths = counts.paths && {
    paths: worstPaths(named.map(([name, one]) => [name, { ...one, failures: lostOnPath(one) }]))
  }
  return { ...counts, ...paths, failures, late: counts.late + failures - counts.failures }
}

/**
 * A route's requests that failed or were left waiting. Paths that have never worked have no
 * successes, so their failures are set against the requests of all users.
 */
export function tallyOf(sample: Sample, name: string): FailureCount {
  const route = sample.routes.get(name) ?? emptyRoute
  if (name !== unmatchedRoute) {
    const failed = Math.max(route.failures, route.unanswered, lostOf(route))
    return { failed, requests: Math.max(failed, requestsOf(route)) }
  }
  let requests = lostOf(route)
  for (const [other, counts] of sample.routes) {
    const scale = routeMsOf(sample, name) / routeMsOf(sample, other)
    if (isUserRoute(other)) requests += scale * Math.max(0, requestsOf(counts))
  }
  return { failed: lostOf(route), requests }
}

export function tallyOfRoutes(sample: Sample, names: readonly string[]): FailureCount {
  return names.reduce((sum, name) => addTallies(sum, tallyOf(sample, name)), noTally)
}

/** The same for all routes of users together. */
export function userTally(sample: Sample): FailureCount {
  return tallyOfRoutes(sample, [...sample.routes.keys()].filter(isUserRoute))
}

/** Whether a version had traffic and served almost none of it, so that it is no baseline. */
export function wasBroken(sample: Sample): boolean {
  const { good, bad } = userOutcomes(sample)
  const unserved = bad + (sample.routes.get(unmatchedRoute)?.refusals ?? 0)
  return good < minRequests && unserved >= minRequests && unserved > good
}
