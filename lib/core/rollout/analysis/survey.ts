/** Finds, route by route, how a version usually behaves and how it behaves now. */
import { median } from '../../base/collections.ts'
import { unmatchedRoute, type RouteCounts } from '../../records/measurement.ts'
import { minRequests } from '../plan/analysis-settings.ts'
import { quantileMs } from './histogram.ts'
import {
  failsAfterAnswering,
  hasRoutes,
  isUserRoute,
  sumRoutes,
  tallyOf,
  userTally,
  withHangsAsErrors
} from './routes.ts'
import { addSamples, emptySample, requestsOf, routeMsOf, type Sample } from './sample.ts'
import {
  addTallies,
  divide,
  endLimits,
  failsFarLess,
  isAbove,
  noTally,
  type Division
} from './usual.ts'

export interface Survey {
  /** Without any incident. */
  readonly usual: Sample
  /** The same, except that a route whose incident goes on has its counts of that incident. */
  readonly present: Sample
  /** What remains of `present` when failures stop: an incident that comes and goes has only paused. */
  readonly lasting: Sample
  /** The routes whose incident goes on. */
  readonly risen: ReadonlySet<string>
}

type RouteEntry = readonly [name: string, counts: RouteCounts, countedMs: number]

/** A part is slow at this multiple of the median latency. */
const slowFactor = 4

/** `parts` are consecutive measurements, oldest first. */
export function survey(parts: readonly Sample[]): Survey {
  const whole = sum(parts)
  const durationsMs = parts.map(({ durationMs }) => durationMs)
  const totals = parts.map(({ errors, requests }) => ({ failed: errors, requests }))
  const overall = divide(totals, durationsMs)
  const slow = slowParts(parts.filter((_, at) => overall?.isUsual[at] !== false))
  const usualParts = (division: Division | null): readonly Sample[] =>
    parts.filter((part, at) => division?.isUsual[at] !== false && !slow.includes(part))
  const presentParts = (division: Division | null): readonly Sample[] => {
    const latest = parts.slice(division?.incidentFrom ?? parts.length)
    const requests = latest.reduce((count, part) => count + part.requests, 0)
    return requests >= minRequests ? latest : usualParts(division)
  }
  const calm = overall === null && slow.length === 0 ? whole : sum(usualParts(overall))
  const divisions = divideRoutes(parts, whole, overall)
  const risen = new Set(
    [...divisions].flatMap(([name, one]) => ((one?.incidentFrom ?? null) === null ? [] : name))
  )
  const select = (partsOf: typeof usualParts): Sample => {
    if (overall === null && [...divisions.values()].every((one) => one === null)) return calm
    const entries = [...divisions]
      .flatMap(([name, one]) => routeIn(partsOf(one), name))
      .map(([name, counts, countedMs]): RouteEntry => {
        const isInIncident = partsOf === presentParts && risen.has(name)
        return [name, isInIncident ? withHangsAsErrors(counts) : counts, countedMs]
      })
    const selected = withRoutes({ ...calm, routes: new Map() }, entries)
    return selected.requests >= minRequests ? selected : whole
  }
  const usual = select(usualParts)
  const present = risen.size === 0 ? usual : select(presentParts)
  const recurs = (name: string): boolean => divisions.get(name)?.isRecurring === true
  const lasting = [...risen].every(recurs) ? present : withPresent(usual, present, recurs)
  return { usual, present, lasting, risen }
}

function sum(parts: readonly Sample[]): Sample {
  return parts.reduce(addSamples, emptySample)
}

/**
 * A route can have too few requests to show an incident. So those without one are divided together,
 * in groups that fail alike: otherwise a change in their mix would look like an incident.
 */
function divideRoutes(
  parts: readonly Sample[],
  whole: Sample,
  overall: Division | null
): ReadonlyMap<string, Division | null> {
  const durationsMs = parts.map(({ durationMs }) => durationMs)
  const calmFrom =
    overall?.incidentFrom === null ? overall.isUsual.lastIndexOf(false) + 1 : parts.length
  const divideTogether = (names: readonly string[]): Division | null => {
    const tallyIn = (part: Sample) =>
      names.reduce((tally, name) => addTallies(tally, tallyOf(part, name)), noTally)
    if (tallyIn(whole).failed === 0) return null
    const series = parts.map(tallyIn)
    const division = divide(series, durationsMs)
    const from = division?.incidentFrom ?? calmFrom
    const between = (start: number, end?: number) =>
      series.slice(start, end).reduce(addTallies, noTally)
    // A rare route takes long to show by itself that an incident of all routes has ended.
    const hasEnded =
      calmFrom < parts.length && failsFarLess(between(calmFrom), between(from, calmFrom))
    return division && hasEnded ? { ...division, incidentFrom: null } : division
  }
  const divisible = [...whole.routes].flatMap(([name, one]) =>
    failsAfterAnswering(one) ? [] : name
  )
  const divisions = new Map<string, Division | null>(
    [...whole.routes.keys()].map((name) => [name, null])
  )
  for (const name of divisible) divisions.set(name, divideTogether([name]))
  const rest = divisible.filter((name) => !divisions.get(name) && isUserRoute(name))
  const all = userTally(whole)
  for (const failsMore of [true, false]) {
    const names = rest.filter((name) => isAbove(tallyOf(whole, name), all) === failsMore)
    const division = names.length > 1 ? divideTogether(names) : null
    for (const name of names) divisions.set(name, division)
  }
  return divisions
}

function routeIn(parts: readonly Sample[], name: string): readonly RouteEntry[] {
  const counts = sumRoutes(parts.flatMap(({ routes }) => routes.get(name) ?? []))
  // A route may be newer than the history.
  const first = name === unmatchedRoute ? 0 : parts.findIndex(({ routes }) => routes.has(name))
  const countedMs = parts.slice(first).reduce((ms, { durationMs }) => ms + durationMs, 0)
  return requestsOf(counts) > 0 || name === unmatchedRoute ? [[name, counts, countedMs]] : []
}

/** Replaces routes. The share of errors is that of a moment, whatever time each route covers. */
function withRoutes(sample: Sample, entries: readonly RouteEntry[]): Sample {
  if (entries.length === 0) return sample
  const routes = new Map(sample.routes)
  const routeMs = new Map(sample.routeMs)
  for (const [name, counts, countedMs] of entries) {
    routes.set(name, counts)
    routeMs.set(name, countedMs)
  }
  const next = { ...sample, routes, routeMs }
  const rateOf = (count: (counts: RouteCounts) => number): number =>
    [...routes].reduce((rate, [name, counts]) => rate + count(counts) / routeMsOf(next, name), 0)
  const requests = Math.max(0, requestsOf(sumRoutes(routes.values())))
  const share = rateOf(({ failures }) => failures) / rateOf(requestsOf)
  return { ...next, requests, errors: Math.round(requests * Math.min(1, share || 0)) }
}

/** Takes `present`'s counts of each route that `follows` selects. `isOutdated`: the baseline's are known to be. */
export function withPresent(
  baseline: Sample,
  present: Sample,
  follows: (route: string, isOutdated: boolean) => boolean
): Sample {
  if (baseline === present || !hasRoutes(baseline)) return baseline
  const entries = [...present.routes].flatMap(([name, counts]): readonly RouteEntry[] => {
    const [then, now] = [tallyOf(baseline, name), tallyOf(present, name)]
    // A path that this version has always failed gets a route once another version has served it.
    const isNamedSince = then.requests === 0 && counts.successes === 0 && counts.failures > 0
    return follows(name, isAbove(then, now, endLimits) || isNamedSince)
      ? [[name, counts, routeMsOf(present, name)]]
      : []
  })
  return withRoutes(baseline, entries)
}

/** The consecutive parts around the slowest that are far slower than the median. */
function slowParts(parts: readonly Sample[]): readonly Sample[] {
  const scores = parts.map(({ latency }) => quantileMs(latency, 0.5) ?? 0)
  const limit = slowFactor * (median(scores) ?? 0)
  if (limit === 0) return []
  let first = scores.indexOf(Math.max(...scores))
  let end = first
  while ((scores[first - 1] ?? 0) > limit) first--
  while ((scores[end] ?? 0) > limit) end++
  return parts.slice(first, end)
}
