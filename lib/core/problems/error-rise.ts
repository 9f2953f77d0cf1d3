/** Compares a node's latest requests with its own last hour, whichever version served them. */
import { HOUR, MINUTE, PPM } from '../base/units.ts'
import { unmatchedRoute, type RouteCounts } from '../records/measurement.ts'
import type { NodeFaults } from '../records/node-faults.ts'
import { blockMs, recordSample, surveyOf, type History } from '../rollout/analysis/baseline.ts'
import { isUserRoute } from '../rollout/analysis/routes.ts'
import { emptyRoute, emptySample, requestsOf, type Sample } from '../rollout/analysis/sample.ts'
import {
  endLimits,
  isAbove,
  minRise,
  outageShare,
  riseLimits,
  type RiseLimits
} from '../rollout/analysis/usual.ts'

type Outcome = 'failed' | 'unanswered'
export type Counts = Readonly<Record<Outcome | 'requests', number>>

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

/** The latest requests are those of a minute, or of a longer time on a quiet node. */
const recent = { minMs: MINUTE, maxMs: 15 * MINUTE, minRequests: 30 }
const minShare = { failed: minRise.share, unanswered: 0.05 }
/** A rise ends at lower limits than it begins, so that it does not come and go. */
const limits = { begin: riseLimits, stay: { factor: 1.5, evidence: 4 } }
const anyVersion = ''

/** Adds what the running release has served. */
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
export function routeCountsOf({ routes }: Sample): ReadonlyMap<string, Counts> {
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
