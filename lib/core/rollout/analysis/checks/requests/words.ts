/** Describes a regression in requests, and finds the routes behind it. No decision depends on this. */
import { PPM } from '../../../../base/units.ts'
import type { RouteChange } from '../../../../records/diagnosis.ts'
import {
  failingRoutesMax,
  type FailingRoute,
  type RouteResult
} from '../../../../records/failure-report.ts'
import { unmatchedRoute, type RouteCounts } from '../../../../records/measurement.ts'
import type { Analysis } from '../../analysis.ts'
import {
  emptyRoute,
  isUserRoute,
  quantileMs,
  readingsOf,
  requestsOf,
  sumRoutes,
  tallyOf,
  type Sample
} from '../../sample.ts'
import { referenceOf } from './measuring.ts'
import { minBadRequests } from './request-signals.ts'
import { isGrpcServerFault } from '../../../../records/grpc-status.ts'
import { describeRegression, findingName, type Finding } from '../../finding.ts'
import { figure } from '../../usage.ts'
import type { FailureCount } from '../../usual.ts'
import { meanOf } from '../declared/readings.ts'

type Count = 'failures' | 'unanswered' | 'refusals'
type Measure = { readonly name: string } & (
  | { readonly count: Count }
  | { readonly quantile: number }
)

/** Null unless the finding is about requests. */
function measureOf(finding: Finding | null): Measure | null {
  if (finding?.kind === 'latency')
    return { name: `p${finding.percentile}`, quantile: finding.percentile / 100 }
  if (finding?.kind === 'unanswered') return { name: 'unanswered', count: 'unanswered' }
  if (finding?.kind === 'refusals') return { name: 'refused', count: 'refusals' }
  const isFailure = finding?.kind === 'errors' || finding?.kind === 'new-paths'
  return isFailure ? { name: 'failed', count: 'failures' } : null
}

export function describeRequestFinding(analysis: Analysis, found: Finding, where: string): string {
  const { route, canary } = analysis
  const finding: Finding = found.kind === 'new-paths' && route !== null ? { kind: 'errors' } : found
  const name = describeSignal(finding, route, referenceOf(analysis), canary)
  const [figures] = figuresOf(analysis, found)
  return describeRegression(route === null ? name : `${name} on ${where}`, figures)
}

/** The figures behind a regression, if the overall rates do not show it. */
function figuresOf(analysis: Analysis, finding: Finding): readonly string[] {
  const { route, canary } = analysis
  const both = (unit: string, figureIn: (sample: Sample) => number | null): readonly string[] =>
    describeChange([referenceOf(analysis), canary].map(figureIn), unit)
  if (finding.kind === 'metric') return both('', (one) => meanOf(readingsOf(one, finding.name)))
  if (finding.kind === 'new-paths' && route !== null)
    return [`a path that has never worked, ${countsOn(canary, route).failures} failed requests`]
  if (finding.kind === 'new-paths')
    return both('% of all requests', (one) => percent(tallyOf(one, unmatchedRoute)))
  const measure = measureOf(finding)
  const isInRates =
    finding.kind === 'latency' ? finding.percentile <= 95 : finding.kind === 'errors'
  if (measure === null || (isInRates && route === null)) return []
  const [unit, parts] = 'quantile' in measure ? ['ms', 1_000] : ['%', PPM / 100]
  return both(unit, (one) => (figureOf(countsOn(one, route), measure) ?? NaN) / parts)
}

const percent = ({ failed, requests }: FailureCount): number => (100 * failed) / requests

/** `route` is null for all routes of users. */
function countsOn({ routes }: Sample, route: string | null): RouteCounts {
  const isMeant = (name: string): boolean => (route === null ? isUserRoute(name) : name === route)
  return sumRoutes([...routes].flatMap(([name, counts]) => (isMeant(name) ? counts : [])))
}

/** `old → new unit`, or nothing if a value is missing. */
export function describeChange(
  values: readonly (number | null)[],
  unit: string
): readonly string[] {
  const known = values.flatMap((value) => (Number.isFinite(value) ? [figure(Number(value))] : []))
  return known.length < values.length ? [] : [`${known.join(' → ')} ${unit}`.trimEnd()]
}

/** A route counts as affected if its figure has risen by this factor. */
const minFactor = 1.5

/** The route that regressed, then those with the most failures beyond the old version's share, then the slower ones. */
export function failingRoutes(analysis: Analysis): readonly FailingRoute[] {
  const before = referenceOf(analysis).routes
  const affected = affectedRoutes(analysis, analysis)
  const rank = ({ name, old, new: next }: FailingRoute): number => {
    if (name === analysis.route) return Infinity
    const excess = next.failed - (next.requests * old.failed) / Math.max(1, old.requests)
    const index = affected.findIndex((one) => one.name === name)
    return excess >= 1 ? excess : index < 0 ? 0 : 1 / (index + 2)
  }
  return [...analysis.canary.routes]
    .filter(([name]) => name !== unmatchedRoute)
    .map(([name, counts]) => ({
      name,
      old: resultOf(before.get(name) ?? emptyRoute),
      new: resultOf(counts)
    }))
    .filter((route) => rank(route) > 0)
    .toSorted((a, b) => rank(b) - rank(a))
    .slice(0, failingRoutesMax)
}

/** The route that a signal affects most. Null unless it is a signal of requests. */
export function worstRoute(
  analysis: Analysis,
  signal: Pick<Analysis, 'finding' | 'route'>
): RouteChange | null {
  const [worst, ...others] = affectedRoutes(analysis, signal)
  return worst === undefined ? null : { ...worst, others: others.length, alias: 0 }
}

/** Worst first: by the further requests that are lost, or by the further time that users wait. */
function affectedRoutes(
  analysis: Analysis,
  signal: Pick<Analysis, 'finding' | 'route'>
): readonly Required<Omit<RouteChange, 'others' | 'alias'>>[] {
  const measure = measureOf(signal.finding)
  if (measure === null || (signal.finding?.kind === 'new-paths' && signal.route === null)) return []
  const before = referenceOf(analysis).routes
  return [...analysis.canary.routes]
    .flatMap(([name, counts]) => {
      const [old, next] = [figureOf(before.get(name), measure), figureOf(counts, measure)]
      const seen = 'count' in measure ? counts[measure.count] : counts.successes
      const isComparable = isUserRoute(name) && (old !== null || 'count' in measure)
      const isWorse = seen >= minBadRequests && (next ?? 0) >= minFactor * (old ?? 0)
      if (next === null || !(name === signal.route || (isComparable && isWorse))) return []
      const harm = name === signal.route ? Infinity : requestsOf(counts) * (next - (old ?? 0))
      return [{ harm, route: { name, measure: measure.name, old, new: next } }]
    })
    .toSorted((a, b) => b.harm - a.harm)
    .map(({ route }) => route)
}

/** In ppm or microseconds. */
function figureOf(counts: RouteCounts = emptyRoute, measure: Measure): number | null {
  if ('quantile' in measure) return quantileUs(counts, measure.quantile)
  const requests = requestsOf(counts)
  return requests > 0 ? Math.round(PPM * Math.min(1, counts[measure.count] / requests)) : null
}

function quantileUs({ latency }: RouteCounts, quantile: number): number | null {
  const ms = quantileMs(latency, quantile)
  return ms !== null && Number.isFinite(ms) ? Math.round(1_000 * ms) : null
}

function resultOf(counts: RouteCounts): RouteResult {
  const requests = Math.max(0, Math.round(requestsOf(counts)))
  return {
    requests,
    failed: Math.max(0, requests - Math.round(counts.successes)),
    p95Us: quantileUs(counts, 0.95)
  }
}

const namesMax = 3
/** A status with a smaller part in the rise is not named. */
const minPart = 0.1

/** The finding's name, unless most of its rise is in gRPC statuses, whose HTTP status is always 200. */
export function describeSignal(
  finding: Finding,
  route: string | null,
  old: Sample,
  next: Sample
): string {
  const isFailure = finding.kind === 'errors'
  if (!isFailure && finding.kind !== 'refusals') return findingName(finding)
  const shareIn = (sample: Sample, count: (counts: RouteCounts) => number): number => {
    const sum = countsOn(sample, route)
    return count(sum) / Math.max(1, requestsOf(sum))
  }
  const riseOf = (count: (counts: RouteCounts) => number): number =>
    shareIn(next, count) - shareIn(old, count)
  const total = Math.max(
    0,
    riseOf(({ failures, refusals }) => (isFailure ? failures : refusals))
  )
  const risen = Object.keys(sumRoutes(next.routes.values()).grpc ?? {})
    .filter((name) => isGrpcServerFault(name) === isFailure)
    .map((name) => ({ name, rise: riseOf(({ grpc }) => grpc?.[name] ?? 0) }))
    .filter(({ rise }) => rise > minPart * total)
    .toSorted((a, b) => b.rise - a.rise)
    .slice(0, namesMax)
  if (2 * risen.reduce((sum, { rise }) => sum + rise, 0) <= total) return findingName(finding)
  const statuses = `gRPC status ${risen.map(({ name }) => name).join(' or ')}`
  return `${isFailure ? 'errors' : 'calls'} with ${statuses}`
}
