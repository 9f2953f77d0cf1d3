/**
 * Records each version's recent requests in blocks of two minutes, and derives from them the baseline with
 * which a new release is compared. Route by route, `survey` separates the usual behaviour from incidents,
 * which are times with clearly more failures than usual.
 */
import { median } from '../../base/collections.ts'
import { MINUTE } from '../../base/units.ts'
import { unmatchedRoute, type RouteCounts } from '../../records/measurement.ts'
import { minRequests } from '../plan/analysis-settings.ts'
import {
  addSamples,
  emptyRoute,
  emptySample,
  failsAfterAnswering,
  isEmpty,
  isUserRoute,
  quantileMs,
  requestsOf,
  routeMsOf,
  sumRoutes,
  tallyOf,
  userTally,
  withBusiestRoutes,
  withHangsAsErrors,
  type Sample,
  tallyOfRoutes
} from './sample.ts'
import {
  addTallies,
  divide,
  endLimits,
  evidenceOfChange,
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
  const select = (choose: typeof usualParts): Sample => {
    if (overall === null && [...divisions.values()].every((one) => one === null)) return calm
    const entries = [...divisions]
      .flatMap(([name, one]) => routeIn(choose(one), name))
      .map(([name, counts, countedMs]): RouteEntry => {
        const isInIncident = choose === presentParts && risen.has(name)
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
    if (tallyOfRoutes(whole, names).failed === 0) return null
    const series = parts.map((part) => tallyOfRoutes(part, names))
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

/** Replaces these routes. Routes may cover different times, so the share of errors comes from their rates. */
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

/** Takes the routes that `follows` selects from `present`. `isOutdated`: the baseline's counts are stale. */
export function withPresent(
  baseline: Sample,
  present: Sample,
  follows: (route: string, isOutdated: boolean) => boolean
): Sample {
  if (baseline === present || requestsOf(sumRoutes(baseline.routes.values())) <= 0) return baseline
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

export interface HistoryBlock<T = Sample> {
  readonly release: string
  readonly fromMs: number
  readonly sample: T
  /** `sample`, divided where the share of failures changed. Only the baseline reads them. */
  readonly parts?: readonly T[] | undefined
  /** On a version's oldest block: a block from before an incident that has outlasted the history. */
  readonly calm?: T | undefined
}

/** Oldest first. */
export type History<T = Sample> = readonly HistoryBlock<T>[]

export const blockMs = 2 * MINUTE
export const blocksPerRelease = 30
const maxRoutesPerBlock = 128
const maxPartsPerBlock = 8
/** The log-likelihood ratio that starts a new part. It is low, since a needless part only takes room. */
const partEvidence = 4

/** Idle time adds no blocks, so a quiet service keeps a longer history. */
export function recordSample(
  history: History,
  release: string,
  sample: Sample,
  nowMs: number
): History {
  if (isEmpty(sample)) return history
  const join = (earlier: Sample | null | undefined, later = sample): Sample =>
    withBusiestRoutes(addSamples(earlier ?? emptySample, later), maxRoutesPerBlock)
  const own = history.filter((block) => block.release === release)
  const [oldest, last] = [own[0], own.at(-1)]
  const recorded = recordBlock(history, { release, fromMs: nowMs }, join)
  if (oldest === undefined || last === undefined) return recorded
  const change = (index: number, fields: Partial<HistoryBlock>): History =>
    recorded.map((block, at) => (at === index ? { ...block, ...fields } : block))
  if (recorded.includes(last)) {
    if (recorded.includes(oldest)) return recorded
    const calm = [oldest.calm, oldest.sample].find(
      (one) => one && differs(last.sample, one, isAbove)
    )
    const index = recorded.findIndex((block) => block.release === release)
    return calm === undefined ? recorded : change(index, { calm })
  }
  const earlier = partsOf(last)
  const isNew = differs(sample, earlier.at(-1) ?? sample, hasChanged)
  if (!isNew && last.parts === undefined) return recorded
  const parts = isNew ? [...earlier, join(null)] : [...earlier.slice(0, -1), join(earlier.at(-1))]
  if (parts.length > maxPartsPerBlock) parts.splice(0, 2, join(parts[0], parts[1]))
  return change(history.indexOf(last), { parts })
}

export function partsOf({ sample, parts = [sample] }: HistoryBlock): readonly Sample[] {
  return parts
}

/** The sum of the newest parts, back to the one with which it reaches `requests`. */
export function latestOf(parts: readonly Sample[], requests: number): Sample {
  return parts.reduceRight(
    (latest, part) => (latest.requests < requests ? addSamples(latest, part) : latest),
    emptySample
  )
}

const hasChanged: typeof isAbove = (a, b) => evidenceOfChange(a, b) >= partEvidence

/** Whether the test holds for all routes together, or for one of them. */
function differs(a: Sample, b: Sample, test: typeof isAbove): boolean {
  const names = [...a.routes.keys(), unmatchedRoute]
  return (
    test(userTally(a), userTally(b)) ||
    names.some((name) => test(tallyOf(a, name), tallyOf(b, name)))
  )
}

/** Adds to the release's newest block, or begins one. `merge` receives that block's sample. */
export function recordBlock<T>(
  history: History<T>,
  { release, fromMs }: Omit<HistoryBlock, 'sample'>,
  merge: (earlier: T | null) => T,
  lengthMs = blockMs
): History<T> {
  const own = history.filter((block) => block.release === release)
  const last = own.at(-1)
  if (last !== undefined && Math.abs(fromMs - last.fromMs) < lengthMs) {
    return history.with(history.indexOf(last), { ...last, sample: merge(last.sample) })
  }
  const others = history.filter((block) => block.release !== release)
  return [
    ...others.slice(-2 * blocksPerRelease),
    ...own.slice(1 - blocksPerRelease),
    { release, fromMs, sample: merge(null) }
  ]
}

export function samplesOf<T>(history: History<T>, release: string): readonly T[] {
  return history.filter((block) => block.release === release).map(({ sample }) => sample)
}

export function surveyOf(history: History, release: string): Survey {
  return survey(history.filter((block) => block.release === release).flatMap(partsOf))
}

/** What the version can be expected to do now: the usual, except where an incident goes on. */
export function baselineOf(history: History, release: string): Sample {
  return surveyOf(history, release).present
}

/** For a rollback, the routes that its files did not serve when they last ran, as `earlier` shows. */
function isLaterRoute(earlier: readonly Sample[]): (name: string) => boolean {
  const old = sum(earlier)
  const isKnown = old.requests >= minRequests
  return (name) => isKnown && isUserRoute(name) && (old.routes.get(name)?.successes ?? 0) === 0
}

/** The baseline for a rollback. A later route counts as broken, so that no signal judges it. */
export function withLaterRoutesBroken(rejected: Sample, earlier: readonly Sample[]): Sample {
  const isLater = isLaterRoute(earlier)
  const routes = [...rejected.routes].map(([name, counts]) => {
    const failures = Math.max(minRequests, requestsOf(counts))
    return [name, isLater(name) ? { ...emptyRoute, failures } : counts] as const
  })
  return { ...rejected, routes: new Map(routes) }
}

export function withoutLaterRoutes(rejected: Sample, earlier: readonly Sample[]): Sample {
  const isLater = isLaterRoute(earlier)
  return { ...rejected, routes: new Map([...rejected.routes].filter(([name]) => !isLater(name))) }
}
