/** Compares a node's latest requests with its own last hour, whichever version served them. */
import { HOUR, MINUTE, PPM } from '../base/units.ts'
import { unmatchedRoute, type RouteCounts } from '../records/measurement.ts'
import type { NodeFaults } from '../records/node-faults.ts'
import { isUserRoute } from '../rollout/analysis/routes.ts'
import { requestsOf, type Sample } from '../rollout/analysis/sample.ts'

type Outcome = 'failed' | 'unanswered'
export type Counts = Readonly<Record<Outcome | 'requests', number>>

/** The running release, between two times of a steady clock. */
export interface Span {
  readonly release: string
  readonly fromMs: number
  readonly toMs: number
}

interface Window extends Counts, Span {
  /** A window that was part of a rise does not count as usual, so that a rise cannot hide itself. */
  readonly isRisen: boolean
}

export interface ErrorWatch {
  /** Those of the last hour that had requests, oldest first. */
  readonly windows: readonly Window[]
  /** When the latest requests begin. */
  readonly recentFromMs: number
  readonly rise: NonNullable<NodeFaults['errors']> | null
}

export const emptyErrorWatch: ErrorWatch = { windows: [], recentFromMs: 0, rise: null }

/** The latest requests are those of a minute, or of a longer time on a quiet node. */
const recent = { minMs: MINUTE, maxMs: 15 * MINUTE, minRequests: 30 }
const minCount = 5
const minShare = { failed: 0.01, unanswered: 0.05 }
/** So many failures are never usual. Unanswered requests can be, as with long polling. */
const outageShare = 0.25
/**
 * A rise needs this factor over the usual share, and a log-likelihood ratio that chance reaches in
 * about one of a million tests. It ends at lower limits, so that it does not come and go.
 */
const limits = { begin: { factor: 2, evidence: 12 }, stay: { factor: 1.5, evidence: 4 } }

/** Adds what the running release has served. */
export function watchErrors(before: ErrorWatch, sample: Sample, span: Span): ErrorWatch {
  const counts = countsOf(sample)
  const windows = before.windows.filter(({ toMs }) => toMs > span.toMs - HOUR)
  if (counts.requests > 0) windows.push({ ...span, ...counts, isRisen: false })
  const start = recentStart(windows, span)
  const latest = windows.slice(start)
  const usual = windows.slice(0, start).filter(({ isRisen }) => !isRisen)
  const [now, then] = [sum(latest), sum(usual)]
  const outcome = (['failed', 'unanswered'] as const).find((name) =>
    hasRisen(name, now, then, limits[before.rise?.outcome === name ? 'stay' : 'begin'])
  )
  const recentFromMs = latest[0]?.fromMs ?? span.fromMs
  if (outcome === undefined) return { windows, recentFromMs, rise: null }
  return {
    recentFromMs,
    windows: windows.map((window, index) =>
      index >= start && window[outcome] > 0 ? { ...window, isRisen: true } : window
    ),
    rise: {
      outcome,
      count: now[outcome],
      requests: now.requests,
      spanMs: Math.round(span.toMs - recentFromMs),
      usualPpm: then.requests === 0 ? null : Math.round((PPM * then[outcome]) / then.requests)
    }
  }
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

function hasRisen(
  outcome: Outcome,
  now: Counts,
  usual: Counts,
  { factor, evidence }: (typeof limits)['begin']
): boolean {
  const share = now[outcome] / now.requests
  if (now[outcome] < minCount || share < minShare[outcome]) return false
  if (outcome === 'failed' && share >= outageShare) return true
  if (usual.requests === 0 || share < (factor * usual[outcome]) / usual.requests) return false
  const fit = (counts: Counts): number => logLikelihood(counts[outcome], counts.requests)
  return fit(now) + fit(usual) - fit(sum([now, usual])) >= evidence
}

/** Of `count` in `total`, at the share that fits them best. */
function logLikelihood(count: number, total: number): number {
  // oxlint-disable-next-line no-restricted-properties -- for display, so nodes need not agree
  const term = (part: number): number => (part <= 0 ? 0 : part * Math.log(part / total))
  return term(count) + term(total - count)
}
