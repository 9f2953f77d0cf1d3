/** Sorts a version's routes by what they can say about the next version. */
import { unmatchedRoute, type RouteCounts } from '../../records/measurement.ts'
import { addRouteCounts, emptyRoute, requestsOf, routeMsOf, type Sample } from './sample.ts'
import { minRequests } from '../plan/analysis-settings.ts'
import { addTallies, noTally, type FailureCount } from './usual.ts'

/** The usual paths of health checks and metrics. Others are still judged apart, as routes. */
const probePath =
  /\/_*(health[_-]?(z|check)?|readyz?|readiness|livez?|liveness)\/?$|^\S+ \/(up|ping|status|metrics)$|\/grpc\.health\./i

const probes = new Map<string, boolean>()
const maxCachedNames = 4_096

/** Whether a route's requests come from users, and not from monitoring or scanners. */
export function isUserRoute(name: string): boolean {
  let isProbe = probes.get(name)
  if (isProbe === undefined) {
    if (probes.size >= maxCachedNames) probes.clear()
    isProbe = name === unmatchedRoute || probePath.test(name)
    probes.set(name, isProbe)
  }
  return !isProbe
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
  let sum = emptyRoute
  for (const route of routes) sum = addRouteCounts(sum, route)
  return sum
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
  return { ...counts, failures, late: counts.late + failures - counts.failures }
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

/** The same for all routes of users together. */
export function userTally(sample: Sample): FailureCount {
  let sum = noTally
  for (const name of sample.routes.keys())
    if (isUserRoute(name)) sum = addTallies(sum, tallyOf(sample, name))
  return sum
}

/** Whether a version had traffic and served almost none of it, so that it is no baseline. */
export function wasBroken(sample: Sample): boolean {
  const { good, bad } = userOutcomes(sample)
  const unserved = bad + (sample.routes.get(unmatchedRoute)?.refusals ?? 0)
  return good < minRequests && unserved >= minRequests && unserved > good
}

export function hasRoutes({ routes }: Sample): boolean {
  return requestsOf(sumRoutes(routes.values())) > 0
}
