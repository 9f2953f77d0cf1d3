/** Describes a rise in errors: its route, whether it has ended, and whether it began on another version. */
import { PPM } from '../base/units.ts'
import type { RouteChange } from '../records/diagnosis.ts'
import type { Sample } from '../rollout/analysis/sample.ts'
import { endLimits, outageShare } from '../rollout/analysis/usual.ts'
import { countsOf, routeCountsOf, type Counts, type ErrorWatch, type Span } from './error-rise.ts'

type Rise = NonNullable<ErrorWatch['rise']>
type Outcome = 'failed' | 'unanswered'

export interface RiseDetails {
  readonly release: string
  /** The routes of the present rise, worst first. */
  readonly routes: readonly Required<Omit<RouteChange, 'others' | 'alias'>>[]
  /** The last rise, on whichever version. */
  readonly last: Rise | null
  /** The requests of this version since it last failed more than usual. */
  readonly cleanRequests: number
  /** On this version: `ended` after enough of those requests, and `unknown` before any result. */
  readonly state: 'unknown' | 'failing' | 'ended'
  /** The version before this one, if it was failing when the node left it. */
  readonly left: { readonly release: string; readonly routes: readonly string[] } | null
}

export const noRiseDetails: RiseDetails = {
  release: '',
  routes: [],
  last: null,
  cleanRequests: 0,
  state: 'unknown',
  left: null
}

/** A rise has ended once it would have failed this many requests. Chance does that once in a thousand times. */
const missedFailures = endLimits.evidence
/** A route counts as affected with this many failures, at this multiple of its usual share. */
const affected = { count: 3, factor: 2 }

/** Call it with each window of `watchErrors`, and the watch before and after that window. */
export function followRise(
  details: RiseDetails,
  { before, after }: { readonly before: ErrorWatch; readonly after: ErrorWatch },
  { release }: Span
): RiseDetails {
  const { rise } = after
  const routes = rise === null ? [] : risenRoutes(after, rise)
  const next = { ...details, release, routes, last: rise ?? details.last }
  const isNew = rise !== null && before.rise === null
  if (release === details.release) return isNew ? { ...next, ...failing } : next
  const wasFailing = before.rise !== null && details.state !== 'ended'
  const left = { release: details.release, routes: details.routes.map(({ name }) => name) }
  return { ...next, cleanRequests: 0, state: 'unknown', left: wasFailing ? left : null }
}

const failing = { cleanRequests: 0, state: 'failing' } as const

/** Takes the requests since the last call. They may be read more often than the windows are. */
export function followRecovery(details: RiseDetails, sample: Sample): RiseDetails {
  const { last } = details
  if (last === null) return details
  const counts = countsOf(sample)
  const allowed = (affected.factor * (last.usualPpm ?? 0) * counts.requests) / PPM
  if (counts[outcomeOf(last)] > allowed) return { ...details, ...failing }
  const cleanRequests = details.cleanRequests + counts.requests
  return (cleanRequests * last.count) / last.requests >= missedFailures
    ? { ...details, cleanRequests, state: 'ended', left: null }
    : { ...details, cleanRequests }
}

export interface RiseView {
  readonly risenRoute: RouteChange | null
  /** Whether the failures of the last rise go on. They can outlast it, by becoming usual. */
  readonly lastRise: RiseDetails['state']
  /** The version on which the requests of the present rise were already failing. */
  readonly earlierFailingRelease: string | null
}

/** `isRisen` says whether the version that serves now has a rise. */
export function describeRise({ routes, left, state }: RiseDetails, isRisen: boolean): RiseView {
  const [worst, ...others] = isRisen ? routes : []
  const isSame = isRisen && (worst === undefined || left?.routes.includes(worst.name) === true)
  return {
    risenRoute: worst === undefined ? null : { ...worst, others: others.length, alias: 0 },
    lastRise: state,
    earlierFailingRelease: isSame ? (left?.release ?? null) : null
  }
}

function outcomeOf({ outcome }: Rise): Outcome {
  return outcome === 'unanswered' ? 'unanswered' : 'failed'
}

/** If no route is worse than usual, the rise comes from one that has failed ever since it appeared. */
function risenRoutes(watch: ErrorWatch, rise: Rise): RiseDetails['routes'] {
  const usual = routeCountsOf(watch.usual)
  const worse = routesAbove(usual, watch, rise)
  if (worse.length > 0) return worse
  const working = [...usual].filter(([, { failed, requests }]) => failed < outageShare * requests)
  return routesAbove(new Map(working), watch, rise)
}

/** A route's new figure counts from its first failure, so that the time before does not dilute it. */
function routesAbove(
  usual: ReadonlyMap<string, Counts>,
  watch: ErrorWatch,
  rise: Rise
): RiseDetails['routes'] {
  const outcome = outcomeOf(rise)
  const since = new Map<string, Counts>()
  for (const [name, counts] of watch.windows.flatMap(({ sample }) => [...routeCountsOf(sample)]))
    if (since.has(name) || counts[outcome] > 0) since.set(name, add(counts, since.get(name)))
  const shareOf = (counts: Counts): number => Math.round((PPM * counts[outcome]) / counts.requests)
  return [...since]
    .map(([name, counts]) => {
      const earlier = usual.get(name)
      const old = earlier === undefined ? null : shareOf(earlier)
      const excess = counts[outcome] - ((old ?? 0) * counts.requests) / PPM
      return { excess, route: { name, measure: outcome, old, new: shareOf(counts) } }
    })
    .filter(({ excess }) => excess >= affected.count)
    .filter(({ route }) => route.new >= affected.factor * (route.old ?? 0))
    .toSorted((a, b) => b.excess - a.excess)
    .map(({ route }) => route)
}

function add(a: Counts, b: Counts | undefined): Counts {
  if (b === undefined) return a
  return {
    requests: a.requests + b.requests,
    failed: a.failed + b.failed,
    unanswered: a.unanswered + b.unanswered
  }
}
