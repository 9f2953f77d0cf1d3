import {
  failingRoutesMax,
  type FailingRoute,
  type RouteResult
} from '../../records/failure-report.ts'
import { unmatchedRoute, type RouteCounts } from '../../records/measurement.ts'
import type { Analysis } from './analysis.ts'
import { quantileMs } from './histogram.ts'
import { referenceOf } from './measuring.ts'
import { emptyRoute, requestsOf } from './sample.ts'

/** The route that regressed, then those with the most failures beyond the old version's share. */
export function failingRoutes(analysis: Analysis): readonly FailingRoute[] {
  const before = referenceOf(analysis).routes
  const rank = ({ name, old, new: next }: FailingRoute): number =>
    name === analysis.route
      ? Infinity
      : next.failed - (next.requests * old.failed) / Math.max(1, old.requests)
  return [...analysis.canary.routes]
    .filter(([name]) => name !== unmatchedRoute)
    .map(([name, counts]) => ({
      name,
      old: resultOf(before.get(name) ?? emptyRoute),
      new: resultOf(counts)
    }))
    .filter((route) => rank(route) >= 1)
    .toSorted((a, b) => rank(b) - rank(a))
    .slice(0, failingRoutesMax)
}

function resultOf(counts: RouteCounts): RouteResult {
  const requests = Math.max(0, Math.round(requestsOf(counts)))
  const p95Ms = quantileMs(counts.latency, 0.95)
  return {
    requests,
    failed: Math.max(0, requests - Math.round(counts.successes)),
    p95Us: p95Ms !== null && Number.isFinite(p95Ms) ? Math.round(1_000 * p95Ms) : null
  }
}
