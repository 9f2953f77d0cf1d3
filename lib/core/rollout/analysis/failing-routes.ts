/** Finds the routes behind a regression. No decision depends on them. */
import { PPM } from '../../base/units.ts'
import type { RouteChange } from '../../records/diagnosis.ts'
import {
  failingRoutesMax,
  type FailingRoute,
  type RouteResult
} from '../../records/failure-report.ts'
import { unmatchedRoute, type RouteCounts } from '../../records/measurement.ts'
import type { Analysis } from './analysis.ts'
import { quantileMs } from './histogram.ts'
import { referenceOf } from './measuring.ts'
import { isUserRoute } from './routes.ts'
import { emptyRoute, requestsOf } from './sample.ts'
import { minBadRequests, newPathSignal, refusalSignal, type Signal } from './signal.ts'

type Measure =
  | { readonly name: string; readonly count: 'failures' | 'unanswered' | 'refusals' }
  | { readonly name: string; readonly quantile: number }

/** By the name of a signal of requests. */
const measures = new Map<string, Measure>([
  ['errors', { name: 'failed', count: 'failures' }],
  [newPathSignal, { name: 'failed', count: 'failures' }],
  ['unanswered requests', { name: 'unanswered', count: 'unanswered' }],
  [refusalSignal, { name: 'refused', count: 'refusals' }],
  ['p50 latency', { name: 'p50', quantile: 0.5 }],
  ['p95 latency', { name: 'p95', quantile: 0.95 }],
  ['p99 latency', { name: 'p99', quantile: 0.99 }]
])
/** A route counts as affected if its figure has risen by this factor. */
const minFactor = 1.5

/** The route that regressed, then those with the most failures beyond the old version's share, then the slower ones. */
export function failingRoutes(analysis: Analysis): readonly FailingRoute[] {
  const before = referenceOf(analysis).routes
  const affected = affectedRoutes(analysis, { name: analysis.signal ?? '', route: analysis.route })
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
  signal: Pick<Signal, 'name' | 'route'>
): RouteChange | null {
  const [worst, ...others] = affectedRoutes(analysis, signal)
  return worst === undefined ? null : { ...worst, others: others.length, alias: 0 }
}

/** Worst first: by the further requests that are lost, or by the further time that users wait. */
function affectedRoutes(
  analysis: Analysis,
  signal: Pick<Signal, 'name' | 'route'>
): readonly Required<Omit<RouteChange, 'others' | 'alias'>>[] {
  const measure = measures.get(signal.name)
  if (measure === undefined || (signal.name === newPathSignal && signal.route === null)) return []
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
