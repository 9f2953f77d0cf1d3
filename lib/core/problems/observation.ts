/**
 * Detects a rise in a node's failed requests, by comparing the latest ones with its past hour, and follows
 * the rise until it ends. Also tracks whether two versions have failed in a row, as in an outage. `observe`
 * sums that up for the node's status. A window is the requests of one measuring period. None of this causes a
 * rollback.
 */
import { HOUR, MINUTE, PPM, SECOND } from '../base/units.ts'
import { isOldFailureExpected } from '../cutover/edges/failed-conversion.ts'
import { isProcessFailure } from '../cutover/failure-blame.ts'
import { isFailing } from '../cutover/guard/member-failure.ts'
import { isQuarantined, isRejected } from '../cutover/quarantine.ts'
import type { CutoverState } from '../cutover/state.ts'
import { versionHealth } from '../cutover/version-health.ts'
import type { RouteChange } from '../records/diagnosis.ts'
import { unmatchedRoute, type RouteCounts } from '../records/measurement.ts'
import type { NodeFaults } from '../records/node-faults.ts'
import type { Observation } from '../records/observation.ts'
import { blockMs, recordSample, surveyOf, type History } from '../rollout/analysis/baseline.ts'
import {
  emptyRoute,
  emptySample,
  isUserRoute,
  requestsOf,
  type Sample
} from '../rollout/analysis/sample.ts'
import {
  endLimits,
  isAbove,
  minRise,
  outageShare,
  riseLimits,
  type RiseLimits
} from '../rollout/analysis/usual.ts'
import { worksAgain } from './facts.ts'

export interface FailureTrail {
  /** Up to two releases, the one that failed last at the end. */
  readonly releases: readonly string[]
  /** On a steady clock; null while the app does not work. */
  readonly workingSinceMs: number | null
  /** When the last of `releases` began to fail; null without one. */
  readonly failingSinceMs: number | null
}

export const emptyFailureTrail: FailureTrail = {
  releases: [],
  workingSinceMs: null,
  failingSinceMs: null
}

/** After working for this long, the app's earlier failures are forgotten. Until then, it may yet give up on a service. */
const recoveredAfterMs = MINUTE
/** After a rollback, a worker that never passes its probe counts as working until its start timeout. */
const probedAfterMs = 90 * SECOND

/** Notes whether two versions have failed one after the other, with no recovery between. Call it after each change of the state. */
export function followFailures(
  trail: FailureTrail,
  state: CutoverState,
  nowMs: number
): FailureTrail {
  const { op, slots, live } = state
  const { status } = versionHealth(state)
  // A version whose exit begins the rollback is never seen in a failing state.
  const isLeft =
    op?.state === 'back' &&
    op.reason !== null &&
    (op.reason === 'baseline-bad' || isProcessFailure(op.reason))
  const failing = isLeft ? op.release : isFailing(status) ? slots[live]?.release : undefined
  const isWorking = status === 'working' && !isLeft
  const limitMs = isWorking || status === 'unready' ? probedAfterMs : recoveredAfterMs
  const hasRecovered = nowMs - (trail.workingSinceMs ?? Infinity) >= limitMs
  const earlier = hasRecovered ? [] : trail.releases.filter((one) => one !== failing)
  const releases = failing === undefined ? earlier : [...earlier.slice(-1), failing]
  const isSame = !hasRecovered && releases.at(-1) === trail.releases.at(-1)
  return {
    releases,
    failingSinceMs: releases.length === 0 ? null : isSame ? trail.failingSinceMs : nowMs,
    workingSinceMs: isWorking ? (trail.workingSinceMs ?? nowMs) : null
  }
}

/** Both releases, while the app does not work and nothing else explains that. */
export function bothFailing(
  { releases: [first, second], workingSinceMs }: FailureTrail,
  state: CutoverState
): readonly [string, string] | null {
  if (first === undefined || second === undefined || workingSinceMs !== null) return null
  const isBlamed = [first, second].some(
    (release) => isQuarantined(state, release, 'own') && !isRejected(state, release)
  )
  // The members of a cluster fail with each other, which has its own words.
  return isBlamed || state.group !== null || isOldFailureExpected(state) ? null : [first, second]
}

type Outcome = 'failed' | 'unanswered'
type Counts = Readonly<Record<Outcome | 'requests', number>>

/** The running release, between two times of a steady clock. */
export interface Span {
  readonly release: string
  readonly fromMs: number
  readonly toMs: number
}

interface Window extends Counts, Span {
  readonly sample: Sample
}

export interface ErrorWatch {
  /** The latest windows that had requests, oldest first. */
  readonly windows: readonly Window[]
  /** The hour before them. */
  readonly past: History
  /** What was usual in that hour. It is computed only while requests fail. */
  readonly usual: Sample
  readonly rise: NonNullable<NodeFaults['errors']> | null
}

export const emptyErrorWatch: ErrorWatch = { windows: [], past: [], usual: emptySample, rise: null }

/** The latest requests span at least `minMs`, and up to `maxMs` if it takes longer to reach `minRequests`. */
const recent = { minMs: MINUTE, maxMs: 15 * MINUTE, minRequests: 30 }
/** Below these shares of the latest requests, no rise is reported. */
const minShare = { failed: minRise.share, unanswered: 0.05 }
/** A rise ends at lower limits than it begins, so that it does not come and go. */
const limits = { begin: riseLimits, stay: { factor: 1.5, evidence: 4 } }
const anyVersion = ''

/** Adds what the running release has served, and compares the latest requests with the node's last hour. */
export function watchErrors(before: ErrorWatch, sample: Sample, span: Span): ErrorWatch {
  const counts = countsOf(sample)
  const all = [...before.windows, ...(counts.requests > 0 ? [{ ...span, ...counts, sample }] : [])]
  const start = recentStart(all, span)
  const windows = all.slice(start)
  const past = all
    .slice(0, start)
    .reduce(recordPast, before.past)
    .filter(({ fromMs }) => fromMs + blockMs > span.toMs - HOUR)
  const now = sum(windows)
  const frequent = (['failed', 'unanswered'] as const).filter(
    (name) => now[name] >= minRise.failed && now[name] >= minShare[name] * now.requests
  )
  const usual = frequent.length === 0 ? emptySample : usualOf(past)
  const then = countsOf(usual)
  const outcome = frequent.find((name) =>
    hasRisen(name, now, then, limits[before.rise?.outcome === name ? 'stay' : 'begin'])
  )
  if (outcome === undefined) return { windows, past, usual, rise: null }
  const rise = {
    outcome,
    count: now[outcome],
    requests: now.requests,
    spanMs: Math.round(span.toMs - (windows[0] ?? span).fromMs),
    usualPpm: then.requests === 0 ? null : Math.round((PPM * then[outcome]) / then.requests)
  }
  return { windows, past, usual, rise }
}

/** Makes all requests so far part of the past, from which only the usual share is taken. */
export function asPast({ windows, past }: ErrorWatch): ErrorWatch {
  return { ...emptyErrorWatch, past: windows.reduce(recordPast, past) }
}

/** Latencies are left out, since adding them up is most of the work. */
function recordPast(past: History, { sample, requests, failed, fromMs, toMs }: Window): History {
  const routes = new Map([...sample.routes].map(([name, one]) => [name, { ...one, latency: [] }]))
  const counted = { ...emptySample, requests, errors: failed, routes, durationMs: toMs - fromMs }
  return recordSample(past, anyVersion, counted, fromMs)
}

function usualOf(past: History): Sample {
  const { usual } = surveyOf(past, anyVersion)
  if (usual.errors >= outageShare * usual.requests) return emptySample
  const routes = [...usual.routes].filter(([name, route]) => {
    const { failed, requests } = toCounts(route)
    return failed < outageShare * requests || !isNewRoute(past, name, requests / usual.requests)
  })
  return { ...usual, routes: new Map(routes) }
}

/** Whether the route was missing at first, so that it is no usual failure if it has failed ever since. */
function isNewRoute(past: History, name: string, share: number): boolean {
  const first = past.findIndex(
    ({ sample }) => requestsOf(sample.routes.get(name) ?? emptyRoute) > 0
  )
  const earlier = past.slice(0, Math.max(0, first)).map(({ sample }) => countsOf(sample))
  return share * sum(earlier).requests >= endLimits.evidence
}

/** Leaves out health checks, which would dilute the failures of a quiet service. */
export function countsOf(sample: Sample): Counts {
  const { routes, requests, errors } = sample
  if (routes.size === 0) return { requests, failed: errors, unanswered: 0 }
  const unmatched = routes.get(unmatchedRoute)
  return sum([...routeCountsOf(sample).values(), ...(unmatched ? [toCounts(unmatched)] : [])])
}

/** The routes of users, by name. */
function routeCountsOf({ routes }: Sample): ReadonlyMap<string, Counts> {
  const ofUsers = [...routes].filter(([name]) => isUserRoute(name))
  return new Map(ofUsers.map(([name, route]) => [name, toCounts(route)]))
}

function toCounts(route: RouteCounts): Counts {
  const { failures: failed, unanswered } = route
  return { requests: Math.max(requestsOf(route), failed, unanswered), failed, unanswered }
}

/** The index of the first recent window. What another release has served is never recent. */
function recentStart(
  windows: readonly Window[],
  { release, toMs: nowMs }: Pick<Window, 'release' | 'toMs'>
): number {
  let requests = 0
  const last = windows.findLastIndex((window) => {
    const ageMs = nowMs - window.toMs
    const isEnough = ageMs >= recent.minMs && requests >= recent.minRequests
    requests += window.requests
    return isEnough || ageMs >= recent.maxMs || window.release !== release
  })
  return last + 1
}

function sum(all: readonly Counts[]): Counts {
  const total = { requests: 0, failed: 0, unanswered: 0 }
  for (const { requests, failed, unanswered } of all) {
    total.requests += requests
    total.failed += failed
    total.unanswered += unanswered
  }
  return total
}

/** Unanswered requests can be usual in any number, as with long polling. */
function hasRisen(outcome: Outcome, now: Counts, usual: Counts, needed: RiseLimits): boolean {
  if (outcome === 'failed' && now.failed >= outageShare * now.requests) return true
  const tally = (counts: Counts) => ({ failed: counts[outcome], requests: counts.requests })
  return isAbove(tally(now), tally(usual), needed)
}

type Rise = NonNullable<ErrorWatch['rise']>

/** On a steady clock. Something happened at or before `firstMs`, and at or after `lastMs`. */
interface Period {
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
   * Failures in one long poll are `unconfirmed`, since they may have ended long before it did.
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

/** A rise has ended after so many successes that this many failures were to be expected at its rate. */
const missedFailures = endLimits.evidence
/** A route counts as affected with this many failures, at this multiple of its usual share. */
const affected = { count: 3, factor: 2 }
/** Failures in a poll that covers no more than this time count as going on, and raise an alarm. */
const shortPollMs = 12 * SECOND
/** An app works even if this share of its requests fails. */
const toleratedShare = 0.02
/** The last success is dated this many requests before the poll's end, assuming an even spread. */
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

/** The requests since the node last polled its proxy, which it may do more often than a window ends. */
interface Poll extends Pick<Span, 'fromMs' | 'toMs'> {
  readonly sample: Sample
}

export function followRecovery(details: RiseDetails, poll: Poll): RiseDetails {
  const { last, state, failed } = details
  if (last === null) return details
  const { sample, fromMs, toMs } = poll
  const counts = countsOf(sample)
  const allowed = (affected.factor * (last.usualPpm ?? 0) * counts.requests) / PPM
  if (counts[risenOutcome(last)] > allowed) {
    const isPresent = toMs - fromMs <= shortPollMs || state === 'unconfirmed' || state === 'failing'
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
export function followSuccess(details: RiseDetails, poll: Poll, usual: Sample): RiseDetails {
  const { sample, fromMs, toMs } = poll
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

function risenOutcome({ outcome }: Rise): Outcome {
  return outcome === 'unanswered' ? 'unanswered' : 'failed'
}

/** A route's new figure counts from its first failure, so that the time before does not dilute it. */
function risenRoutes(watch: ErrorWatch, rise: Rise): RiseDetails['routes'] {
  const usual = routeCountsOf(watch.usual)
  const outcome = risenOutcome(rise)
  const since = new Map<string, Counts>()
  for (const [name, counts] of watch.windows.flatMap(({ sample }) => [...routeCountsOf(sample)]))
    if (since.has(name) || counts[outcome] > 0)
      since.set(name, sum([counts, since.get(name) ?? sum([])]))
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

interface Seen extends Pick<RiseView, 'lastRise' | 'failed' | 'worked'> {
  readonly trail: FailureTrail
  /** Since when the main process passes its probe; null while it does not. */
  readonly servingSinceMs: number | null
  readonly faults: NodeFaults
  /** The analysis has found the app affected, but before the daemon started. */
  readonly isFindingStored: boolean
}

/** What the node has last seen of its app, and when. `nowMs` is on the clock of the periods. */
export function observe(seen: Seen, nowMs: number): Omit<Observation, 'runningMs' | 'variablesMs'> {
  const { trail, faults, lastRise, failed, worked, servingSinceMs, isFindingStored } = seen
  const { workingSinceMs, failingSinceMs } = trail
  const dated = (result: string, { firstMs, lastMs }: Period) => ({
    result,
    forMs: Math.max(0, Math.round(nowMs - firstMs)),
    ageMs: Math.max(0, Math.round(nowMs - lastMs))
  })
  const since = (firstMs: number): Period => ({ firstMs, lastMs: nowMs })
  const firstMs = Math.min(failingSinceMs ?? nowMs, failed?.firstMs ?? nowMs)
  const isOpen = servingSinceMs !== null && faults.errors !== undefined && lastRise !== 'ended'
  // Requests that failed before the probe passed again say nothing about the present.
  const isConfirmed = isOpen && lastRise === 'failing' && failed && failed.lastMs >= servingSinceMs
  if (isOpen && !isConfirmed) return dated('unconfirmed', since(firstMs))
  if (workingSinceMs === null && failingSinceMs !== null) return dated('fails', since(firstMs))
  if (isConfirmed) return dated('fails', failed)
  if (isFindingStored && lastRise !== 'failing' && !worksAgain({ faults }))
    return dated('unconfirmed', since(firstMs))
  if (workingSinceMs === null) return dated('unknown', since(nowMs))
  return worked === null
    ? dated('passes', since(workingSinceMs))
    : dated('works', { ...worked, firstMs: Math.max(worked.firstMs, workingSinceMs) })
}
