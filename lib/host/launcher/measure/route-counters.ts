import {
  worstPaths,
  type PathCounts,
  unmatchedRoute,
  type FailingPaths,
  type OutcomeTotals,
  type RouteCounts
} from '../../../core/records/measurement.ts'
import { outcomes, type OutcomeSink, type RequestOutcome } from './outcomes.ts'
import { anySegment, isFingerprinted, RouteTable, type RouteEntry } from './route-table.ts'
import type { RouteMemory } from './route-memory.ts'

/** Some of a version's routes. All of them would not fit in one control message. */
export interface RoutePage {
  readonly routes: readonly (readonly [name: string, counts: RouteCounts])[]
  /** The `after` of the next page; null on the last. */
  readonly next: number | null
}

class Counts {
  successes = 0
  failures = 0
  refusals = 0
  unanswered = 0
  late = 0
  readonly latency: number[] = []
  declare broken?: number
  declare redirects?: number
  declare grpc?: Record<string, number>
}

interface Tally {
  readonly counts: Counts
  succeededMs: number
}

/** Collects the successes that find the table full. */
const overflowRoute = 'other'
const maxPageLength = 48_000
/** A route has stopped working after this many of its usual gaps between successes. */
const silentGaps = 5
const minSilenceMs = 1_000
const hasPlaceholder = /\/[:*]/
const hasWord = /\/[^:*]/
const pathCountNames = new Map<RequestOutcome, keyof PathCounts>([
  [outcomes.failure, 'failures'],
  [outcomes.unanswered, 'unanswered'],
  [outcomes.refusal, 'refusals'],
  [outcomes.notFound, 'refusals']
])

/**
 * Names the paths that have never worked and get server errors or no answer, such as a broken new page. They
 * have a table of their own, so that a crawler cannot displace the routes that work.
 */
class FailingPathCounters {
  readonly #table = new RouteTable()
  readonly #counts = new WeakMap<RouteEntry, PathCounts>()

  /** The paths with the most failures; undefined if there are none. */
  get worst(): FailingPaths | undefined {
    const entries = [...this.#table.routes].flatMap((route) => {
      const counts = this.#counts.get(route)
      return counts && hasWord.test(route.name) ? [[route.name, counts] as const] : []
    })
    return entries.length === 0 ? undefined : worstPaths(entries)
  }

  count(key: string, outcome: RequestOutcome, nowMs: number): void {
    const name = pathCountNames.get(outcome)
    if (name === undefined) return
    const route = name === 'refusals' ? this.#table.find(key) : this.#table.learn(key, nowMs)
    if (route === null) return
    const counts = this.#counts.get(route) ?? { failures: 0, refusals: 0 }
    this.#counts.set(route, { ...counts, [name]: (counts[name] ?? 0) + 1 })
  }
}

/** Counts the outcomes of one version per route. */
export class RouteCounters implements OutcomeSink {
  /** The version has been told to stop serving, so it is right to end its streams. */
  isStopping = false
  readonly #memory: RouteMemory
  #tallies = new WeakMap<RouteEntry, Tally>()
  /** Connections by `TCP name` or `TLS name`, and the routes that are not in the table. */
  readonly #others = new Map<string, Counts>()
  #failingPaths = new FailingPathCounters()
  #totals = new Counts()
  #firstMs: number | null = null
  #release = ''

  constructor(memory: RouteMemory) {
    this.#memory = memory
  }

  get totals(): OutcomeTotals {
    const { successes, failures, refusals, unanswered } = this.#totals
    return { successes, failures, refusals, unanswered }
  }

  clear(release = ''): void {
    this.#release = release
    this.#tallies = new WeakMap()
    this.#others.clear()
    this.#failingPaths = new FailingPathCounters()
    this.#totals = new Counts()
    this.#firstMs = null
  }

  count(key: string, reported: RequestOutcome, bucket: number, nowMs: number): void {
    if (reported !== outcomes.broken) this.#count(key, reported, bucket, nowMs)
    else if (!this.isStopping) withdrawSuccess(this.#count(key, outcomes.failure, 0, nowMs), bucket)
  }

  countCall(key: string, outcome: RequestOutcome, status: string, nowMs: number): void {
    const counts = this.#count(key, outcome, 0, nowMs)
    if (counts === null) return
    counts.grpc ??= {}
    counts.grpc[status] = (counts.grpc[status] ?? 0) + 1
  }

  /** Returns the counts to which it was added. */
  #count(key: string, reported: RequestOutcome, bucket: number, nowMs: number): Counts | null {
    this.#firstMs ??= nowMs
    let outcome = reported
    let counts: Counts | null
    if (key[key.indexOf(' ') + 1] !== '/') counts = this.#ofConnection(key, outcome)
    else if (outcome > outcomes.empty) counts = this.#ofBadRequest(key, outcome, nowMs)
    else {
      const route = this.#learn(key, outcome, nowMs)
      // Webhooks, beacons and preflight requests are often answered without a body.
      if (outcome === outcomes.empty && route?.hasBody !== true) outcome = outcomes.success
      counts = route === null ? this.#other(overflowRoute) : this.#ofAnswer(route, nowMs)
    }
    if (counts === null) return null
    add(counts, outcome, bucket)
    add(this.#totals, outcome, 0)
    if (outcome === outcomes.redirect) counts.redirects = (counts.redirects ?? 0) + 1
    return counts
  }

  /** The routes with requests, starting behind the one with the id `after`. */
  page(after: number): RoutePage {
    const routes: [string, RouteCounts][] = after === 0 ? this.#otherRoutes() : []
    let length = JSON.stringify(routes).length
    for (const route of this.#memory.table.routes) {
      const counts = route.id > after ? this.#tallies.get(route)?.counts : undefined
      if (counts === undefined) continue
      routes.push([route.name, counts])
      length += JSON.stringify(routes.at(-1)).length
      if (length > maxPageLength) return { routes, next: route.id }
    }
    return { routes, next: null }
  }

  #otherRoutes(): [string, RouteCounts][] {
    const paths = this.#failingPaths.worst
    return [...this.#others].map(([name, counts]: [string, RouteCounts]) => [
      name,
      name === unmatchedRoute && paths ? { ...counts, paths } : counts
    ])
  }

  #learn(key: string, outcome: RequestOutcome, nowMs: number): RouteEntry | null {
    const route = this.#memory.table.learn(key, nowMs)
    this.#memory.markWorked(key)
    if (route !== null && outcome === outcomes.content) route.hasBody = true
    return route
  }

  #ofAnswer(route: RouteEntry, nowMs: number): Counts {
    const tally = this.#tally(route)
    tally.succeededMs = nowMs
    return tally.counts
  }

  /** Null if the app never answered such a connection: stray bytes on an HTTP port, for example. */
  #ofConnection(key: string, outcome: RequestOutcome): Counts | null {
    const { listeners } = this.#memory
    if (outcome === outcomes.success) listeners.add(key)
    return listeners.has(key) ? this.#other(key) : null
  }

  #ofBadRequest(key: string, outcome: RequestOutcome, nowMs: number): Counts {
    const route = this.#memory.table.find(key)
    if (route === null) {
      this.#failingPaths.count(key, outcome, nowMs)
      return this.#other(unmatchedRoute)
    }
    const isRefused = outcome === outcomes.notFound || outcome === outcomes.refusal
    const build = isRefused ? this.#memory.buildOf(key, this.#release) : null
    // A page from a node with another version has named it.
    if (build === 'other') return this.#other(unmatchedRoute)
    if (build === 'own') return this.#tally(route).counts
    const mayBeGuess =
      (outcome === outcomes.notFound && hasPlaceholder.test(route.name)) ||
      (outcome === outcomes.refusal && route.name.includes(anySegment))
    const isGuess = mayBeGuess && !this.#shouldHaveWorked(key, route, nowMs)
    return isGuess ? this.#other(unmatchedRoute) : this.#tally(route).counts
  }

  /**
   * Anyone can ask for an identifier that does not exist. That is the version's fault only if the
   * same path worked before, or if nothing on the route works any more.
   */
  #shouldHaveWorked(key: string, route: RouteEntry, nowMs: number): boolean {
    if (this.#memory.hasWorked(key) && !isFingerprinted(key)) return true
    if (!hasWord.test(route.name)) return false
    const gapMs = route.uses === 0 ? 0 : (nowMs - route.sinceMs) / route.uses
    const sinceMs = this.#tallies.get(route)?.succeededMs ?? this.#firstMs ?? nowMs
    return nowMs - sinceMs >= Math.max(minSilenceMs, silentGaps * gapMs)
  }

  #tally(route: RouteEntry): Tally {
    const known = this.#tallies.get(route)
    if (known !== undefined) return known
    const tally = { counts: new Counts(), succeededMs: this.#firstMs ?? 0 }
    this.#tallies.set(route, tally)
    return tally
  }

  #other(name: string): Counts {
    return this.#others.getOrInsertComputed(name, () => new Counts())
  }
}

/** Only on the route. The totals are exported as Prometheus counters, which must never fall. */
function withdrawSuccess(counts: Counts | null, bucket: number): void {
  const inBucket = counts?.latency[bucket] ?? 0
  if (counts === null || inBucket === 0) return
  counts.successes--
  counts.broken = (counts.broken ?? 0) + 1
  counts.latency[bucket] = inBucket - 1
}

function add(counts: Counts, outcome: RequestOutcome, bucket: number): void {
  if (outcome <= outcomes.content) {
    const { latency } = counts
    counts.successes++
    while (latency.length <= bucket) latency.push(0)
    latency[bucket] = (latency[bucket] ?? 0) + 1
  } else if (outcome === outcomes.failure) counts.failures++
  else if (outcome === outcomes.unanswered) counts.unanswered++
  else if (outcome === outcomes.late) counts.late++
  else counts.refusals++
}
