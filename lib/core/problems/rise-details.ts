/** Describes a rise in errors: its route, whether it has ended, and whether it began on another version. */
import { PPM, SECOND } from '../base/units.ts'
import type { RouteChange } from '../records/diagnosis.ts'
import type { Sample } from '../rollout/analysis/sample.ts'
import { endLimits } from '../rollout/analysis/usual.ts'
import { countsOf, routeCountsOf, type Counts, type ErrorWatch, type Span } from './error-rise.ts'

type Rise = NonNullable<ErrorWatch['rise']>
type Outcome = 'failed' | 'unanswered'

/** On a steady clock. Something happened at or before `firstMs`, and at or after `lastMs`. */
export interface Period {
  readonly firstMs: number
  readonly lastMs: number
}

export interface RiseDetails {
  readonly release: string
  /** The routes of the present rise, worst first. */
  readonly routes: readonly Required<Omit<RouteChange, 'others' | 'alias'>>[]
  /** The last rise, on whichever version. */
  readonly last: Rise | null
  /** The requests of this version since it last failed more than usual. */
  readonly cleanRequests: number
  /**
   * Of this process: `ended` after enough of those requests, and `unknown` before any result.
   * Failures in one long reading are `unconfirmed`, since they may have ended long before it did.
   */
  readonly state: 'unknown' | 'unconfirmed' | 'failing' | 'ended'
  /** Until the rise has ended, when requests failed, also before a switch. */
  readonly failed: Period | null
  /** When this process's requests have succeeded, since any last failed more than usual. */
  readonly worked: Period | null
  /** The version before this one, if it was failing when the node left it. */
  readonly left: { readonly release: string; readonly routes: readonly string[] } | null
}

export const noRiseDetails: RiseDetails = {
  release: '',
  routes: [],
  last: null,
  cleanRequests: 0,
  state: 'unknown',
  failed: null,
  worked: null,
  left: null
}

/** A rise has ended once it would have failed this many requests. Chance does that once in a thousand times. */
const missedFailures = endLimits.evidence
/** A route counts as affected with this many failures, at this multiple of its usual share. */
const affected = { count: 3, factor: 2 }
/** A reading that is no longer than this shows the present. */
const shortReadingMs = 12 * SECOND
/** An app works even if this share of its requests fails. */
const toleratedShare = 0.02
/** The last requests of a reading are taken to be spread no more thinly than one in this many. */
const spreadRequests = 20

/** Call it with each window of `watchErrors`, and the watch before and after that window. */
export function followRise(
  details: RiseDetails,
  { before, after }: { readonly before: ErrorWatch; readonly after: ErrorWatch },
  { release }: Span
): RiseDetails {
  const { rise } = after
  const routes = rise === null ? [] : risenRoutes(after, rise)
  const next = { ...details, release, routes, last: rise ?? details.last }
  const isNew = rise !== null && before.rise === null && details.state !== 'failing'
  if (release === details.release) return isNew ? { ...next, ...unknown } : next
  const wasFailing = before.rise !== null && details.state !== 'ended'
  const left = { release: details.release, routes: details.routes.map(({ name }) => name) }
  const failed = wasFailing ? details.failed : null
  return { ...next, ...unknown, failed, worked: null, left: wasFailing ? left : null }
}

const unknown = { cleanRequests: 0, state: 'unknown' } as const

/** What the previous process has shown says nothing about the next one, which may have other variables. */
export function withNewProcess(details: RiseDetails): RiseDetails {
  return { ...details, ...(details.state !== 'ended' && unknown), worked: null }
}

/** The requests since the last reading. They may be read more often than the windows are. */
export interface Reading extends Pick<Span, 'fromMs' | 'toMs'> {
  readonly sample: Sample
}

export function followRecovery(details: RiseDetails, reading: Reading): RiseDetails {
  const { last, state, failed } = details
  if (last === null) return details
  const { sample, fromMs, toMs } = reading
  const counts = countsOf(sample)
  const allowed = (affected.factor * (last.usualPpm ?? 0) * counts.requests) / PPM
  if (counts[outcomeOf(last)] > allowed) {
    const isPresent =
      toMs - fromMs <= shortReadingMs || state === 'unconfirmed' || state === 'failing'
    return {
      ...details,
      cleanRequests: 0,
      state: isPresent ? 'failing' : 'unconfirmed',
      failed: { firstMs: failed?.firstMs ?? toMs, lastMs: fromMs }
    }
  }
  const cleanRequests = details.cleanRequests + counts.requests
  return (cleanRequests * last.count) / last.requests >= missedFailures
    ? { ...details, cleanRequests, state: 'ended', failed: null, left: null }
    : { ...details, cleanRequests }
}

/** `usual` is that of the watch. */
export function followSuccess(details: RiseDetails, reading: Reading, usual: Sample): RiseDetails {
  const { sample, fromMs, toMs } = reading
  const [{ requests, failed, unanswered }, then] = [countsOf(sample), countsOf(usual)]
  const usualShare = then.failed / Math.max(1, then.requests)
  if (failed > Math.max(toleratedShare, affected.factor * usualShare) * requests)
    return { ...details, worked: null }
  const successes = requests - failed - unanswered
  if (successes <= 0) return details
  const lastMs = toMs - (toMs - fromMs) * Math.min(1, spreadRequests / successes)
  return { ...details, worked: { firstMs: details.worked?.firstMs ?? toMs, lastMs } }
}

export interface RiseView extends Pick<RiseDetails, 'failed' | 'worked'> {
  readonly risenRoute: RouteChange | null
  /** Whether the failures of the last rise go on. They can outlast it, by becoming usual. */
  readonly lastRise: RiseDetails['state']
  /** The version on which the requests of the present rise were already failing. */
  readonly earlierFailingRelease: string | null
}

/** `isRisen` says whether the version that serves now has a rise. */
export function describeRise(details: RiseDetails, isRisen: boolean): RiseView {
  const { routes, left, state, failed, worked } = details
  const [worst, ...others] = isRisen ? routes : []
  const isSame = isRisen && (worst === undefined || left?.routes.includes(worst.name) === true)
  return {
    risenRoute: worst === undefined ? null : { ...worst, others: others.length, alias: 0 },
    lastRise: state,
    failed,
    worked,
    earlierFailingRelease: isSame ? (left?.release ?? null) : null
  }
}

function outcomeOf({ outcome }: Rise): Outcome {
  return outcome === 'unanswered' ? 'unanswered' : 'failed'
}

/** A route's new figure counts from its first failure, so that the time before does not dilute it. */
function risenRoutes(watch: ErrorWatch, rise: Rise): RiseDetails['routes'] {
  const usual = routeCountsOf(watch.usual)
  const outcome = outcomeOf(rise)
  const since = new Map<string, Counts>()
  for (const [name, counts] of watch.windows.flatMap(({ sample }) => [...routeCountsOf(sample)]))
    if (since.has(name) || counts[outcome] > 0) since.set(name, add(counts, since.get(name)))
  const shareOf = (counts: Counts): number => Math.round((PPM * counts[outcome]) / counts.requests)
  return [...since]
    .map(([name, counts]) => {
      const earlier = usual.get(name)
      // One or two failures do not make a route's failures usual.
      const isKnown =
        earlier !== undefined && (earlier.requests >= affected.count || earlier[outcome] === 0)
      const old = isKnown ? shareOf(earlier) : null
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
