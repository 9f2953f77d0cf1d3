/**
 * Builds the signals of requests from the old version's measurements (the baseline). A signal counts bad
 * requests of one kind (failed, refused, unanswered or slow), and has a limit for their share. Each request
 * is compared with its own route, so a change in the mix of routes neither hides nor causes an alarm. Each
 * kind has a signal for all routes together, and one with wider margins for each busy route.
 */
import { unmatchedRoute, type RouteCounts } from '../../../../records/measurement.ts'
import { minRequests, type AnalysisSettings } from '../../../plan/analysis-settings.ts'
import { findingName, isSameFinding, type Finding } from '../../finding.ts'
import {
  countAbove,
  countFrom,
  cutoffAt,
  failsAfterAnswering,
  hasWorked,
  interpolatedMs,
  isUserRoute,
  lostOf,
  requestsOf,
  routeMsOf,
  tallyOf,
  type Sample
} from '../../sample.ts'
import { isClearlyBeyond, upperBound, type LimitedShare } from '../../sequential-test.ts'
import { addTallies, boundOf, isAbove, minRise, noTally } from '../../usual.ts'
import { PPM } from '../../../../base/units.ts'

export interface Signal {
  /** What it finds. */
  readonly finding: Finding
  /** Null if it covers all routes or a named metric. */
  readonly route: string | null
  /** Identifies its evidence. */
  readonly key: string
  /** The alternative hypothesis of its test, as an odds ratio. */
  readonly odds: number
  /** What counts while the process warms up. */
  readonly duringWarmUp: 'all' | 'gross' | 'nothing'
  /** Whether a sample is large enough to pass a version. */
  readonly hasData: (sample: Sample) => boolean
  /** `control` is what the old version did at the same time, under a split. */
  readonly observe: (sample: Sample, control?: Sample) => LimitedShare
}

export interface Margins {
  readonly ratio: number
  readonly absolute: number
}

export type BadShare = Pick<LimitedShare, 'bad' | 'total'>

/** Fewer failed or slow requests than this are often chance. */
export const minBadRequests = 3
export const noObservation: LimitedShare = { bad: 0, total: 0, limit: 0.5 }

export function isClearlyWorse(observed: LimitedShare): boolean {
  return observed.bad >= minBadRequests && isClearlyBeyond(observed)
}

/** The highest value that is within either margin. */
export function tolerated(value: number, { ratio, absolute }: Margins): number {
  return value + Math.max(Math.abs(value) * (ratio - 1), absolute)
}

/** Multiplies the tolerated increase. */
function widened({ ratio, absolute }: Margins, relative: number, times: number): Margins {
  return { ratio: 1 + relative * (ratio - 1), absolute: times * absolute }
}

/**
 * The limit while the old version serves too. If that has more bad observations than usual, the new
 * version is held to those instead, so what affects both is no regression. The limit never falls:
 * the few requests of one window cannot show that a rare event has become rarer.
 */
function limitBeside(control: BadShare, limit: number, margins: Margins): number {
  const { bad, total } = control
  if (total === 0 || (bad < minBadRequests && !isClearlyBeyond({ bad, total, limit }))) return limit
  return Math.min(1, Math.max(limit, tolerated(bad / total, margins)))
}

export function overAllRoutes(finding: Finding): Pick<Signal, 'finding' | 'route' | 'key'> {
  return { finding, route: null, key: findingName(finding) }
}

/** A signal for one share of bad observations, which by itself passes no version. */
export function rateSignal(
  finding: Finding,
  count: (sample: Sample) => BadShare,
  limit: number,
  margins: Margins
): Signal {
  const observe: Signal['observe'] = (sample, control) => ({
    ...count(sample),
    limit: control === undefined ? limit : limitBeside(count(control), limit, margins)
  })
  return {
    ...overAllRoutes(finding),
    odds: 2,
    duringWarmUp: 'gross',
    hasData: () => false,
    observe
  }
}

export function signalFor(
  finding: Finding | null | undefined,
  signals: readonly Signal[]
): Signal | undefined {
  return finding ? signals.find((signal) => isSameFinding(finding, signal.finding)) : undefined
}

/** How the requests of one route are counted. */
interface Rule {
  readonly bad: (route: RouteCounts, durationMs: number) => number
  readonly total: (route: RouteCounts) => number
  readonly limit: number
  /** Under a split: what is bad on the old version, and the margins that are added to its share. */
  readonly controlBad: (route: RouteCounts) => number
  readonly margins: Margins
}

interface Kind {
  readonly finding: Finding
  readonly duringWarmUp: Signal['duringWarmUp']
  /** The rules of the signal for all routes, and the rule for routes that they do not list. */
  readonly pooled: ReadonlyMap<string, Rule | null>
  readonly unlisted?: Rule
  /** The rules of the signals for single routes. */
  readonly single: ReadonlyMap<string, Rule>
}

type NamedRoute = readonly [name: string, counts: RouteCounts]
type Counter = (route: RouteCounts) => number
/** A share of requests, and how far it may rise. */
type Rate = Pick<Rule, 'total' | 'margins'> & { readonly bad: Counter }

/** The successes that a route needs for signals of its own. */
const minOwnSuccesses = 10
/** A route that keeps this share of its usual successes has gained its 4xx from other clients. */
const steadySuccessShare = 0.75
/** A ratio means little at a high rate, so no margin exceeds this share of the good requests. */
const maxLostShare = 1 / 3
/** A route with a higher share of bad requests is not judged, since it cannot become clearly worse. */
const maxJudgedRate = 0.8

/** The tail varies more than the median, so it has wider margins and needs more requests. */
const quantiles = [
  { quantile: 0.5, minCount: 3, relative: 1, absolute: 1 },
  { quantile: 0.95, minCount: 50, relative: 2, absolute: 5 },
  { quantile: 0.99, minCount: 300, relative: 4, absolute: 10 }
] as const

export function requestSignals(
  baseline: Sample,
  settings: AnalysisSettings,
  slack: number
): readonly Signal[] {
  if (baseline.requests < minRequests) return []
  const marginsOf = (perMille: number, absolute: number): Margins =>
    widened({ ratio: perMille / 1_000, absolute }, slack, slack)
  const errors = marginsOf(settings.errorRatio, settings.errorMarginPpm / PPM)
  const latency = marginsOf(settings.latencyRatio, settings.latencyMarginMs)
  const all = [...baseline.routes]
  const working = all.filter(([, route]) => hasWorked(route))
  const unmatched = tallyOf(baseline, unmatchedRoute)
  // A path that always failed gets a route when a release makes some of its requests work.
  const hasBrokenPaths = unmatched.failed > minRise.share * unmatched.requests
  const kinds = [
    errorKind(all, errors),
    refusalKind(working, baseline, errors),
    unansweredKind(working, errors),
    ...quantiles.map((spec) => latencyKind(working, spec, latency))
  ]
  // A route that the old files of a rollback lack can answer with 500 as well as with 404.
  const ignoresNewRoutes = settings.ignoredKinds?.includes('refusals') === true || hasBrokenPaths
  return [
    ...kinds.filter(hasPooledRules).map((kind) => pooledSignal(kind, ignoresNewRoutes)),
    ...kinds.flatMap((kind) =>
      [...kind.single].map(([route, rule]) => routeSignal(kind, route, rule))
    ),
    ...newPathSignals(baseline, errors, hasBrokenPaths)
  ]
}

/** Server errors on paths that never worked, as a share of all requests. Their 4xx usually go to scanners. */
function newPathSignals(
  baseline: Sample,
  margins: Margins,
  hasNewRoutes: boolean
): readonly Signal[] {
  const { failed: count, requests } = tallyOf(baseline, unmatchedRoute)
  if (requests < minRequests) return []
  const limit = limitOf(count, requests, margins)
  const countsOf = (sample: Sample): BadShare => {
    const { failed: bad, requests: total } = tallyOf(sample, unmatchedRoute)
    const added = [...(hasNewRoutes ? sample.routes : [])]
      .filter(([name]) => isUserRoute(name) && !baseline.routes.has(name))
      .reduce((sum, [, route]) => sum + lostOf(route), 0)
    return { bad: Math.min(total, bad + added), total }
  }
  return limit < 1 ? [rateSignal({ kind: 'new-paths' }, countsOf, limit, margins)] : []
}

const answered: Counter = ({ successes, failures }) => successes + failures

function rateOf(key: 'failures' | 'refusals' | 'unanswered', margins: Margins): Rate {
  return { bad: (route) => route[key], total: key === 'failures' ? answered : requestsOf, margins }
}

/** Requests for new and rare routes are held to the error rate of all routes. */
function errorKind(all: readonly NamedRoute[], margins: Margins): Kind {
  const isKnown = ([, route]: NamedRoute): boolean => requestsOf(route) >= minOwnSuccesses
  const broken = all.filter((entry) => isKnown(entry) && !hasWorked(entry[1]))
  const others = all.filter((entry) => !broken.includes(entry))
  const rate = rateOf('failures', margins)
  const { rules, fallback } = pooledRateRules(others, rate)
  return {
    finding: { kind: 'errors' },
    duringWarmUp: 'gross',
    pooled: new Map([...rules, ...broken.map(([name]) => [name, null] as const)]),
    ...(fallback && { unlisted: fallback }),
    single: singleRateRules(others, { ...rate, margins: routeMargins(margins, 0.02) })
  }
}

function refusalKind(working: readonly NamedRoute[], baseline: Sample, errors: Margins): Kind {
  const rate = rateOf('refusals', routeMargins(errors, 0.25))
  const unlessSteady = (rules: Kind['pooled']): ReadonlyMap<string, Rule> =>
    new Map(
      [...rules].flatMap(([name, rule]) => {
        const usualPerMs = (baseline.routes.get(name)?.successes ?? 0) / routeMsOf(baseline, name)
        const bad: Rule['bad'] = ({ successes, refusals }, durationMs) =>
          durationMs > 0 && successes >= steadySuccessShare * usualPerMs * durationMs ? 0 : refusals
        return rule === null ? [] : [[name, { ...rule, bad }] as const]
      })
    )
  return {
    finding: { kind: 'refusals' },
    duringWarmUp: 'gross',
    pooled: unlessSteady(pooledRateRules(working, rate).rules),
    single: unlessSteady(singleRateRules(working, rate))
  }
}

function unansweredKind(working: readonly NamedRoute[], errors: Margins): Kind {
  const rate = rateOf('unanswered', routeMargins(errors, 0.05))
  return {
    finding: { kind: 'unanswered' },
    duringWarmUp: 'gross',
    pooled: pooledRateRules(working, rate).rules,
    single: singleRateRules(working, rate)
  }
}

/** For what varies more than the errors of all routes. A rise below `leastShare` of the requests never counts. */
function routeMargins(errors: Margins, leastShare: number): Margins {
  return { ...widened(errors, 2, 1), absolute: Math.max(errors.absolute, leastShare) }
}

/**
 * A route is held to its own rate, or to the upper bound for all routes if that is higher. That bound
 * leaves out the routes that are clearly worse than the rest, as in an incident.
 */
function pooledRateRules(
  entries: readonly NamedRoute[],
  { bad, total, margins }: Rate
): { readonly rules: ReadonlyMap<string, Rule | null>; readonly fallback: Rule | null } {
  const users = entries
    .filter(([name, route]) => isUserRoute(name) && total(route) > 0)
    .map(([name, route]) => ({
      name,
      failed: Math.min(bad(route), total(route)),
      requests: total(route),
      swings: failsAfterAnswering(route)
    }))
  const all = users.reduce(addTallies, noTally)
  if (all.requests < minRequests) return { rules: new Map(), fallback: null }
  const worse = new Set(users.filter((route) => isAbove(route, all)))
  const bound = boundOf(users.filter((route) => !worse.has(route)).reduce(addTallies, noTally))
  const ruleAt = (rate: number, swings = false): Rule | null => {
    const usual = tolerated(rate, margins)
    const limit = swings ? usual : capped(usual, rate, margins)
    return limit < 1 ? { bad, total, limit, controlBad: bad, margins } : null
  }
  const rules = users.map((route) => {
    const own = worse.has(route) ? boundOf(route) : route.failed / route.requests
    return [route.name, ruleAt(Math.max(bound, own), route.swings)] as const
  })
  return { rules: new Map(rules), fallback: ruleAt(bound) }
}

function singleRateRules(entries: readonly NamedRoute[], rate: Rate): Kind['single'] {
  const { bad, total, margins } = rate
  return new Map(
    entries
      .filter(([, route]) => route.successes >= minOwnSuccesses)
      .map(([name, old]): [string, Rule] => {
        const limit = limitOf(bad(old), total(old), margins, failsAfterAnswering(old))
        return [name, { bad, total, limit, controlBad: bad, margins }]
      })
      .filter(([, { limit }]) => limit < 1)
  )
}

function limitOf(bad: number, total: number, margins: Margins, swings = false): number {
  const rate = Math.min(1, bad / total)
  const bound = upperBound(rate, total)
  const limit = Math.max(margins.ratio * rate, bound + margins.absolute)
  return swings ? limit : capped(limit, bound, margins)
}

function capped(limit: number, rate: number, { absolute }: Margins): number {
  if (rate > maxJudgedRate) return 1
  return Math.min(1, limit, rate + Math.max(absolute, maxLostShare) * (1 - rate))
}

const inHistogram: Counter = ({ latency }) => countFrom(latency, 0)

/** A quantile is within its margins if at most 1 − quantile of the successes take longer. */
function latencyKind(
  working: readonly NamedRoute[],
  { quantile, minCount, relative, absolute }: (typeof quantiles)[number],
  latency: Margins
): Kind {
  const margins = widened(latency, relative, absolute)
  const rules = working
    // A long poll takes as long as its event does.
    .filter(
      ([, route]) => inHistogram(route) >= minCount && 10 * route.unanswered < requestsOf(route)
    )
    .map(([name, route]) => {
      const oldMs = interpolatedMs(route.latency, upperBound(quantile, route.successes))
      const [usual, slow] = [cutoffAt(oldMs), cutoffAt(tolerated(oldMs, margins))]
      const rule: Rule = {
        bad: (counts) => countAbove(counts.latency, slow),
        total: ({ successes }) => successes,
        limit: 1 - quantile,
        controlBad: (counts) => countAbove(counts.latency, usual),
        // The margins are already in the distance between the two cutoffs.
        margins: { ratio: 1, absolute: 0 }
      }
      return { name, rule, count: route.successes }
    })
  const toMap = (list: typeof rules) => new Map(list.map(({ name, rule }) => [name, rule]))
  const users = rules.filter(({ name }) => isUserRoute(name))
  const hasEnough = users.reduce((sum, { count }) => sum + count, 0) >= minRequests / 2
  return {
    finding: { kind: 'latency', percentile: Math.round(quantile * 100) },
    duringWarmUp: 'nothing',
    pooled: toMap(hasEnough ? users : []),
    single: toMap(rules.filter(({ count }) => count >= minOwnSuccesses))
  }
}

function hasPooledRules({ pooled }: Kind): boolean {
  return [...pooled.values()].some((rule) => rule !== null)
}

/** The limit is the mean of the requests' limits, which keeps the test valid. */
function pooledSignal(kind: Kind, ignoresNewRoutes: boolean): Signal {
  const { finding, duringWarmUp, pooled } = kind
  const unlisted = ignoresNewRoutes ? undefined : kind.unlisted
  const observe = (sample: Sample, control?: Sample): LimitedShare => {
    let bad = 0
    let total = 0
    let allowed = 0
    sample.routes.forEach((counts, route) => {
      let rule = pooled.get(route)
      if (rule === undefined && unlisted !== undefined && isUserRoute(route)) rule = unlisted
      if (rule === undefined || rule === null) return
      const observed = observeRoute(rule, counts, sample, control?.routes.get(route))
      bad += observed.bad
      total += observed.total
      allowed += observed.limit * observed.total
    })
    return total === 0 ? noObservation : { bad, total, limit: allowed / total }
  }
  const hasData = (sample: Sample): boolean => observe(sample).total >= minRequests
  return { ...overAllRoutes(finding), odds: 2, duringWarmUp, hasData, observe }
}

function routeSignal({ finding, duringWarmUp }: Kind, route: string, rule: Rule): Signal {
  return {
    finding,
    route,
    key: `${findingName(finding)} on ${route}`,
    odds: 3,
    duringWarmUp,
    hasData: () => false,
    observe: (sample, control) => {
      const counts = sample.routes.get(route)
      if (counts === undefined) return noObservation
      return observeRoute(rule, counts, sample, control?.routes.get(route))
    }
  }
}

function observeRoute(
  rule: Rule,
  counts: RouteCounts,
  { durationMs }: Sample,
  control: RouteCounts | undefined
): LimitedShare {
  const total = rule.total(counts)
  const bad = Math.min(total, rule.bad(counts, durationMs))
  if (control === undefined) return { bad, total, limit: rule.limit }
  const old = { bad: rule.controlBad(control), total: rule.total(control) }
  return { bad, total, limit: limitBeside(old, rule.limit, rule.margins) }
}
