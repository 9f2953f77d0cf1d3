/**
 * Counts the server errors that the old version (the baseline) did not give, by scope: all routes together,
 * or one path. A route is a path that has worked; the others share `unmatchedRoute`. `checkRollback` uses the
 * same limits to judge a release that returns to earlier files.
 */
import { memoize } from '../../../../base/memoize.ts'
import { MINUTE, SECOND } from '../../../../base/units.ts'
import { unmatchedRoute, type PathCounts } from '../../../../records/measurement.ts'
import type { NodeFaults } from '../../../../records/node-faults.ts'
import { minRequests } from '../../../plan/analysis-settings.ts'
import type { Analysis } from '../../analysis.ts'
import {
  emptyRoute,
  hasWorked,
  isUserRoute,
  lostOf,
  sumRoutes,
  userTally,
  type Sample,
  tallyOfRoutes
} from '../../sample.ts'
import {
  addTallies,
  isAbove,
  minRise,
  noTally,
  outageShare,
  type FailureCount
} from '../../usual.ts'
import { minBadRequests, tolerated, type Margins } from './request-signals.ts'

/**
 * A scope is the name of a path, `allRoutes`, or `unmatchedRoute` for all routes together with the paths
 * that have never worked.
 */
export type Tallies = ReadonlyMap<string, FailureCount>

export const allRoutes = 'all'

export function isPath(scope: string): boolean {
  return scope !== allRoutes && scope !== unmatchedRoute
}

/**
 * By route, and by the name of each path that has never worked. A request that hangs may be a long poll,
 * and a stream or a plain connection that breaks has had no server error, so those are left out.
 */
export function errorsByPath({ routes }: Sample): Tallies {
  const tallies = new Map<string, FailureCount>()
  const add = (name: string, failed: number, others: number): void => {
    if (failed + others <= 0 || !isUserRoute(name) || /^(?:TCP|TLS) /.test(name)) return
    const earlier = tallies.get(name) ?? noTally
    tallies.set(name, addTallies(earlier, { failed, requests: failed + others }))
  }
  for (const [name, { failures, broken = 0, successes, refusals, paths = {} }] of routes) {
    add(name, Math.max(0, failures - broken), successes + refusals + broken)
    for (const [path, counts] of Object.entries(paths)) add(path, counts.failures, counts.refusals)
  }
  return tallies
}

/** The scopes in which a version has failed so often that failures there are nothing new. */
export function failedScopes(sample: Sample): readonly string[] {
  if (sample.errors === 0) return []
  const failed = [...errorsByPath(sample)].filter(([, one]) => 2 * one.failed >= one.requests)
  const { failures } = sample.routes.get(unmatchedRoute) ?? emptyRoute
  return [...failed.map(([name]) => name), ...(failures >= minBadRequests ? [unmatchedRoute] : [])]
}

/** A sample's requests in each scope for which `counts` holds. */
export function errorsByScope(sample: Sample, counts: (scope: string) => boolean): Tallies {
  const tallies = new Map([...errorsByPath(sample)].filter(([scope]) => counts(scope)))
  let known = noTally
  for (const name of sample.routes.keys()) known = addTallies(known, tallies.get(name) ?? noTally)
  tallies.set(allRoutes, known)
  // For paths that have never worked, only server errors count: their 4xx answers usually go to scanners.
  const { failures } = sample.routes.get(unmatchedRoute) ?? emptyRoute
  if (counts(unmatchedRoute))
    tallies.set(unmatchedRoute, addTallies(known, { failed: failures, requests: failures }))
  return tallies
}

/** Leaves out the scopes in which failures are nothing new. */
export function errorsAfter(baseline: Sample, sample: Sample): Tallies {
  const failed = failedScopes(baseline)
  return errorsByScope(sample, (scope) => !failed.includes(scope))
}

const usualErrors = memoize((baseline: Sample) => errorsAfter(baseline, baseline))

export function usualTally(baseline: Sample, scope: string): FailureCount {
  return usualErrors(baseline).get(scope) ?? noTally
}

/** The errors that a baseline's version would have given for these requests, route by route. */
export function expectedErrors(baseline: Sample, tallies: Tallies): number {
  return [...tallies].reduce((sum, [scope, { requests }]) => {
    const usual = isPath(scope) ? usualTally(baseline, scope) : noTally
    return sum + (requests * usual.failed) / Math.max(1, usual.requests)
  }, 0)
}

/** The share of failures, out of at least `minRequests`, so that a few requests cannot make it high. */
function usualShare({ failed, requests }: FailureCount): number {
  return failed / Math.max(minRequests, requests)
}

/**
 * Shares of the requests that the old version would have served. A failure counts from `least`, and
 * the node reacts fastest from `urgent`. A crawler can raise the errors of paths that never worked.
 */
const shares = {
  routes: { least: 0.05, urgent: 0.5 },
  path: { least: outageShare, urgent: 0.9 },
  withNewPaths: { least: 0.5, urgent: 0.5 }
}

export type Limits = Readonly<Record<'usual' | 'least' | 'urgent', number>>

/** A plan can only widen these. */
export const leastMargins: Margins = { ratio: 2, absolute: 0 }

/**
 * The `least` and `urgent` of `shares` for one scope, raised by the old version's failures in `tally`.
 * `mixShare` is the share that the old version would have failed with the present mix of routes.
 */
export function limitsOf(
  tally: FailureCount,
  scope: string,
  margins = leastMargins,
  mixShare = 0
): Limits {
  const usual = usualShare(tally)
  const own = shares[isPath(scope) ? 'path' : scope === allRoutes ? 'routes' : 'withNewPaths']
  const urgent = usual + (1 - usual) * own.urgent
  const share = Math.max(mixShare, tally.failed / Math.max(1, tally.requests))
  const least = Math.max(usual + (1 - usual) * own.least, tolerated(share, margins))
  return { usual, least: Math.min(urgent, least), urgent }
}

/** The errors beyond those that the baseline's version would have given. */
export function addedErrors(
  { failed, requests }: FailureCount,
  baseline: Sample,
  scope: string
): number {
  return Math.max(0, failed - Math.floor(usualShare(usualTally(baseline, scope)) * requests))
}

/** Whether the routes have at least as many errors beyond the usual as the paths that have never worked. */
export function isMostlyOnRoutes(sample: Sample, baseline: Sample): boolean {
  const onRoutes = errorsAfter(baseline, sample).get(allRoutes) ?? noTally
  const { failures } = sample.routes.get(unmatchedRoute) ?? emptyRoute
  return addedErrors(onRoutes, baseline, allRoutes) >= failures
}

export function hasSucceededOn({ routes }: Sample, route: string): boolean {
  return (routes.get(route)?.successes ?? 0) > 0
}

/** Whether the errors of a finding are mostly on routes that none of the `old` samples has served or failed. */
export function isOnNewRoutes(
  { route, canary }: { readonly route: string | null; readonly canary: Sample },
  old: readonly Sample[]
): boolean {
  const isNew = (name: string): boolean =>
    isUserRoute(name) &&
    old.every((one) => !hasSucceededOn(one, name) && !one.routes.get(name)?.failures)
  const failuresOn = (selects: (name: string) => boolean): number =>
    [...canary.routes].reduce((sum, [name, one]) => sum + (selects(name) ? one.failures : 0), 0)
  if (route !== null) return isNew(route)
  return failuresOn(isNew) > failuresOn((name) => old.some((one) => hasSucceededOn(one, name)))
}

export function failingPathsOf({ routes }: Sample): readonly string[] {
  return Object.keys(routes.get(unmatchedRoute)?.paths ?? {})
}

/** Leaves out the requests for these paths that have never worked. */
export function withoutPaths(sample: Sample, names: readonly string[]): Sample {
  const unmatched = sample.routes.get(unmatchedRoute)
  const all = Object.entries(unmatched?.paths ?? {})
  const left = all.filter(([name]) => names.includes(name))
  if (unmatched === undefined || left.length === 0) return sample
  const restOf = (key: keyof PathCounts): number =>
    left.reduce((rest, [, counts]) => Math.max(0, rest - (counts[key] ?? 0)), unmatched[key])
  const [failures, refusals] = [restOf('failures'), restOf('refusals')]
  const unanswered = Math.max(unmatched.late, restOf('unanswered'))
  const paths = Object.fromEntries(all.filter((one) => !left.includes(one)))
  const rest = { ...unmatched, failures, refusals, unanswered, paths }
  const failed = unmatched.failures - failures
  const requests = sample.requests - failed - (unmatched.refusals - refusals)
  const routes = new Map(sample.routes).set(unmatchedRoute, rest)
  return { ...sample, requests, errors: sample.errors - failed, routes }
}

/**
 * Tells within seconds whether a rollback release breaks a server that worked, as when the old files no
 * longer suit the database. The full analysis takes minutes, by which time every node would have them.
 */
export type RollbackCheck =
  | { readonly kind: 'works' | 'pending' }
  | { readonly kind: 'breaks'; readonly failed: number; readonly requests: number }

/** How long a node that is usually busy waits for its first answers. A request that hangs counts late. */
const firstAnswersMs = 25 * SECOND
/** How long failures that chance could explain keep the result open. */
const fewFailuresMs = MINUTE

/**
 * `windows` are the latest requests of the rollback, oldest first. The routes that the replaced
 * version served count, together and one by one, and no 4xx, since the old files lack the routes that came later.
 */
export function checkRollback(
  { baseline, replaced }: Pick<Analysis, 'baseline' | 'replaced'>,
  windows: readonly Sample[],
  ageMs: number
): RollbackCheck {
  const before = replaced?.before ?? baseline
  const served = [...before.routes].flatMap(([name, one]) =>
    isUserRoute(name) && hasWorked(one) ? name : []
  )
  const [old, all] = [userTally(before), count(served, windows)]
  if (replaced !== undefined && (failsMost(old) || isAbove(old, all))) return { kind: 'works' }
  const failing = [allRoutes, ...served].flatMap((scope) => {
    const names = scope === allRoutes ? served : [scope]
    const usual = tallyOfRoutes(before, names)
    const [now, latest] = [count(names, windows), count(names, windows.slice(-1))]
    const { least } = limitsOf(usual, scope)
    // Failures that have ended were those of a cold start.
    if (now.failed <= least * now.requests || latest.failed < least * latest.requests) return []
    const isMost = scope === allRoutes && failsMost(now)
    const isClear = isAbove(now, usual) || (isMost && now.failed >= minRise.failed)
    return isClear || isMost || latest.failed > 0 ? { now, isClear } : []
  })
  const broken = failing.find(({ isClear }) => isClear)
  if (broken !== undefined) return { kind: 'breaks', ...broken.now }
  if (failing.length > 0) return { kind: ageMs < fewFailuresMs ? 'pending' : 'works' }
  const { failed, requests } = count(served, [before])
  const isBusy = (requests - failed) * firstAnswersMs > before.durationMs
  return { kind: all.requests === 0 && isBusy && ageMs < firstAnswersMs ? 'pending' : 'works' }
}

/** Whether most of these nodes have no working app, or fail over half of `share` of their requests. */
export function isFleetFailing(
  nodes: readonly { readonly faults?: NodeFaults | undefined }[],
  share = 1
): boolean {
  const failing = nodes.filter(
    ({ faults: { app, errors } = {} }) =>
      ['failing', 'down'].includes(app?.health ?? '') ||
      (errors !== undefined && 2 * errors.count > share * errors.requests)
  )
  return failsMost({ failed: failing.length, requests: nodes.length })
}

function failsMost({ failed, requests }: FailureCount): boolean {
  return 2 * failed > requests
}

function count(names: readonly string[], samples: readonly Sample[]): FailureCount {
  const sum = sumRoutes(
    samples.flatMap(({ routes }) => names.flatMap((name) => routes.get(name) ?? []))
  )
  return { failed: lostOf(sum), requests: lostOf(sum) + sum.successes }
}
