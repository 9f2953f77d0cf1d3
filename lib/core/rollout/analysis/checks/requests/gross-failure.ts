/**
 * Finds a gross failure: many requests get a server error or no answer, unlike on the old version. That needs
 * no statistical test. A streak counts the requests of one scope (all routes, or one path) since they began
 * to fail, and the more of them fail, the sooner the node rolls back to test the old version. An attempt is
 * one installation of the release, and `confirmations` counts those that only the release failed.
 */
import { maxRoutes, unmatchedRoute } from '../../../../records/measurement.ts'
import { minRequests, type AnalysisSettings } from '../../../plan/analysis-settings.ts'
import { hasPassed, regress, type Analysis, type AnalysisWindow } from '../../analysis.ts'
import {
  addedErrors,
  allRoutes,
  errorsAfter,
  errorsByPath,
  errorsByScope,
  failedScopes,
  failingPathsOf,
  hasSucceededOn,
  isMostlyOnRoutes,
  isPath,
  withoutPaths,
  leastMargins,
  limitsOf,
  usualTally,
  expectedErrors,
  type Limits
} from './failure-scopes.ts'
import {
  addSamples,
  emptyRoute,
  emptySample,
  requestsOf,
  sampleFormat,
  sumRoutes,
  userOutcomes,
  userTally,
  withHangsAsErrors,
  type Sample
} from '../../sample.ts'
import { minBadRequests, type Signal } from './request-signals.ts'
import {
  addTallies,
  noTally,
  isAbove,
  outageShare,
  shareOf,
  minRise,
  type FailureCount
} from '../../usual.ts'
import { PPM } from '../../../../base/units.ts'
import * as json from '../../../../records/json-format.ts'

const streakFormat = json.struct({
  failed: json.number,
  requests: json.number,
  /** The added errors of the first window, if that was partly before the onset and is not in the tally. */
  earlier: json.number,
  /** For all routes: the errors that are usual for the requests in the tally. */
  expected: json.withDefault(json.number, 0),
  onsetMs: json.number,
  /** The end of the last window in which requests failed. */
  lastMs: json.number,
  /** How clearly requests have succeeded since then; 0 if they have not. */
  recovered: json.number
})

/** The requests of one scope since they began to fail. The times are ages of the attempt. */
export type Streak = json.Infer<typeof streakFormat>

export const grossFormat = json.struct({
  /** The rise in errors that the plan tolerates. */
  margins: json.withDefault(
    json.struct({ ratio: json.number, absolute: json.number }),
    leastMargins
  ),
  streaks: json.map(streakFormat),
  /** The requests since a streak became notable. */
  sample: sampleFormat,
  /** The age at which a streak last had failures. */
  failedMs: json.withDefault(json.number, 0),
  /** Whether a failure has ended by itself or was an outage, so that a service may come and go. */
  isUnsteady: json.boolean,
  /** The `elapsedMs` since which the old version has worked, while that is too short for a result. */
  worksSinceMs: json.nullable(json.number),
  /** The paths without a route that the old version has failed in a test. */
  oldBugs: json.array(json.string),
  /** The routes that have answered a request late, as long polls do. */
  polled: json.withDefault(json.array(json.string), []),
  /** Whether the node waits for its turn because of a gross failure. */
  isWaiting: json.boolean,
  /** The gross failure that went on when the release regressed, whichever check found that. */
  found: json.nullable(
    json.struct({
      scope: json.string,
      onsetMs: json.number,
      urgency: json.withDefault(json.number, 1)
    })
  )
})

export type GrossCheck = json.Infer<typeof grossFormat>

type WindowTally = Pick<Streak, keyof FailureCount | 'expected'>
type ScopedStreak = readonly [scope: string, streak: Streak]

const minFailures = 20
/** A window with more failures than this share began after the onset. */
const wholeWindowShare = 0.9
/** A window continues a streak if its share of failures reaches this fraction of the required share. */
const windowShare = 0.75
/** A window with this share may have had the onset near its end. */
const onsetShare = 0.05
/** Failures are not the release's if the old version has at least this fraction of its share. */
const sharedPart = 0.1
/** A less urgent streak often ends by chance, which does not show that a service comes and goes. */
const steadyUrgency = 0.5
/** This many failed requests shorten the windows and delay a pass. This many successes end a streak. */
const notable = 5
/** Each failure cancels this many of the successes that would end a streak. */
const successesPerFailure = 3
/**
 * The windows for which a failure must last. A service that comes and goes can recover just as the node
 * rolls back. The second attempt goes back sooner, so that the old version then meets that outage.
 */
const lastingWindows = { first: 8, again: 3, atSameAge: 1 }
/** A path's streak ends after this many of its usual gaps without a request. */
const pauseGaps = 10
/** The windows for which the old version must work after the rollback, by how widely the release failed. */
export const recoveryWindows = { usual: 6, allRoutes: 3, everyRequest: 1 }
/** The windows to allow for both tests of the old version, the handovers and the halt. */
const windowsBesideAttempts = 6

/** `retried` is the attempt before, after its test of the old version. */
export function beginGrossCheck(retried: Analysis | null, settings: AnalysisSettings): GrossCheck {
  const followsOutage = retried?.confirmations === 0
  const oldBugs = followsOutage ? bugsIn(retried.control) : []
  const ratio = Math.max(leastMargins.ratio, settings.errorRatio / 1_000)
  return {
    margins: { ratio, absolute: settings.errorMarginPpm / PPM },
    streaks: new Map(),
    sample: emptySample,
    failedMs: 0,
    isUnsteady: Boolean(retried?.gross?.isUnsteady || (followsOutage && retried.gross?.found)),
    worksSinceMs: null,
    oldBugs: [...new Set([...(retried?.gross?.oldBugs ?? []), ...oldBugs])],
    polled: retried?.gross?.polled ?? [],
    isWaiting: false,
    found: null
  }
}

/** The paths without a route that the old version has failed while its routes worked. */
function bugsIn(old: Sample): readonly string[] {
  if (shareOf(errorsByScope(old, () => true).get(allRoutes)) >= sharedPart) return []
  return [...failingPathsOf(old), ...failedScopes(old).filter((one) => one === unmatchedRoute)]
}

/**
 * Counts the requests that get no answer as errors, except where they may be long polls: on a route that has
 * answered late, that has such requests in the baseline, or that a large baseline lacks.
 */
function withHangs(sample: Sample, { baseline, gross }: Analysis): Sample {
  const hanging = [...sample.routes].filter(([name, { unanswered, late }]) => {
    if (unanswered === 0 || late > 0 || gross?.polled.includes(name)) return false
    const old = baseline.routes.get(name) ?? emptyRoute
    if (old.unanswered > minRise.share * requestsOf(old)) return false
    return old.successes > 0 || baseline.requests < minRequests
  })
  if (hanging.length === 0) return sample
  const routes = new Map(sample.routes)
  for (const [name, counts] of hanging) routes.set(name, withHangsAsErrors(counts))
  return { ...sample, routes, errors: sumRoutes(routes.values()).failures }
}

function withPolledRoutes(analysis: Analysis, { routes }: Sample): Analysis {
  const { gross } = analysis
  const added = [...routes.keys()].filter(
    (name) => routes.get(name)?.late && !gross?.polled.includes(name)
  )
  if (gross === null || added.length === 0) return analysis
  return { ...analysis, gross: { ...gross, polled: [...gross.polled, ...added].slice(-maxRoutes) } }
}

/** Adds a window of the release, which ends at `analysis.ageMs`. */
export function followStreaks(before: Analysis, window: AnalysisWindow): Analysis {
  const { settings } = window
  const analysis = withPolledRoutes(before, window.new)
  const { gross, ageMs } = analysis
  const served = withHangs(window.new, analysis)
  if (gross === null || (gross.streaks.size === 0 && served.errors === 0)) return analysis
  const counts = newErrorsOf(analysis, settings)
  const tallies = errorsByScope(served, counts)
  const isSplit = analysis.state === 'measuring' && analysis.method === 'split'
  const beside = errorsByScope(isSplit ? withHangs(window.old, analysis) : emptySample, counts)
  const streaks = new Map<string, Streak>()
  for (const scope of new Set([...gross.streaks.keys(), ...tallies.keys()])) {
    const expected = scope === allRoutes ? expectedErrors(analysis.baseline, tallies) : 0
    const tally = { ...(tallies.get(scope) ?? noTally), expected }
    const besideShare = Math.max(shareOf(beside.get(scope)), shareOf(beside.get(allRoutes)))
    if (besideShare > 0 && besideShare >= sharedPart * shareOf(tally)) continue
    const streak =
      extend(scope, gross.streaks.get(scope), tally, analysis) ??
      begin(scope, tally, analysis, Math.min(window.durationMs, longestOnsetMs(settings)))
    if (streak && (scope === allRoutes || !hasPaused(streak, ageMs, settings)))
      streaks.set(scope, streak)
  }
  const isNotable = [...streaks.values()].some((one) => failuresOf(one) >= notable)
  const sample = isNotable ? addSamples(gross.sample, served) : emptySample
  // A streak also ends when the requests for a rare path stay away, which shows no recovery.
  const hasEnded = (scope: string): boolean =>
    !streaks.has(scope) && (tallies.has(scope) || beside.has(scope))
  const hasComeAndGone = [...gross.streaks].some(
    (one) =>
      isFailing(one, notable, analysis) &&
      urgencyOf(one, analysis) >= steadyUrgency &&
      hasEnded(one[0]) &&
      one[1].onsetMs > settings.minWarmUpMs
  )
  const isUnsteady = gross.isUnsteady || hasComeAndGone
  const failedMs = Math.max(gross.failedMs, ...streaks.values().map(({ lastMs }) => lastMs))
  return { ...analysis, gross: { ...gross, streaks, sample, failedMs, isUnsteady } }
}

/** Whether its requests have stayed away, as between the bursts of a crawler. */
function hasPaused(streak: Streak, ageMs: number, settings: AnalysisSettings): boolean {
  const gapMs = (streak.lastMs - streak.onsetMs) / failuresOf(streak)
  const limitMs = Math.max(1.5 * settings.windowMs, pauseGaps * gapMs)
  return ageMs - streak.lastMs >= Math.min(limitMs, settings.maxWarmUpMs)
}

/** A long window cannot show when its failures came, so a short one always follows. */
function longestOnsetMs({ windowMs }: AnalysisSettings): number {
  return (lastingWindows.first - 0.5) * windowMs
}

/** Selects the scopes whose failures count. */
function newErrorsOf(
  { baseline, gross, replaced }: Analysis,
  { ignoredKinds = [] }: AnalysisSettings
): (scope: string) => boolean {
  const failed = new Set([
    ...failedScopes(baseline),
    ...failingPathsOf(replaced?.before ?? emptySample),
    ...(gross?.oldBugs.filter((one) => !isPath(one)) ?? [])
  ])
  // If the old version failed almost every request, a rollback would not help. A 4xx may be the right answer.
  const old = userTally(baseline)
  if (old.requests - old.failed < minRequests && old.failed >= minRequests) return () => false
  const ignoresNewPaths = ignoredKinds.includes('new-paths')
  return (scope) =>
    !failed.has(scope) &&
    (!ignoresNewPaths || scope === allRoutes || hasSucceededOn(baseline, scope))
}

function limitsFor([scope, streak]: ScopedStreak, { baseline, gross }: Analysis): Limits {
  const mixShare = streak.expected / Math.max(1, streak.requests)
  return limitsOf(usualTally(baseline, scope), scope, gross?.margins, mixShare)
}

/** From 0 to 1, by the share of failures. At half the urgency, a failure must last twice as long. */
function urgencyOf([scope, streak]: ScopedStreak, analysis: Analysis): number {
  const { usual, urgent } = limitsFor([scope, streak], analysis)
  return Math.min(1, (shareOf(streak) - usual) / (urgent - usual))
}

function begin(
  scope: string,
  tally: WindowTally,
  { ageMs, baseline }: Analysis,
  windowMs: number
): Streak | null {
  const share = shareOf(tally)
  if (share < onsetShare) return null
  const times = { onsetMs: ageMs - windowMs * share, lastMs: ageMs, recovered: 0 }
  return share > wholeWindowShare
    ? { ...tally, ...times, earlier: 0 }
    : { ...noTally, ...times, expected: 0, earlier: addedErrors(tally, baseline, scope) }
}

/** Null if the window ends the streak. One with few requests may have no failure by chance. */
function extend(
  scope: string,
  streak: Streak | undefined,
  tally: WindowTally,
  analysis: Analysis
): Streak | null {
  if (streak === undefined) return null
  const sum = {
    ...streak,
    ...addTallies(streak, tally),
    expected: streak.expected + tally.expected
  }
  const { least, urgent } = limitsFor([scope, sum], analysis)
  const share = shareOf(streak)
  if (shareOf(tally) > windowShare * Math.max(least, urgent * share))
    return { ...sum, lastMs: analysis.ageMs, recovered: 0 }
  if (tally.requests === 0) return streak
  // The fewer requests fail, the less a success shows.
  const weight = share === 0 ? 1 : Math.min(1, share / (1 - share))
  const surplus = weight * (tally.requests - tally.failed) - successesPerFailure * tally.failed
  const recovered = streak.recovered + Math.max(weight, surplus)
  return recovered < notable && shareOf(sum) > windowShare * least ? { ...sum, recovered } : null
}

function failuresOf({ failed, earlier }: Streak): number {
  return failed + earlier
}

function isFailing([scope, streak]: ScopedStreak, failures: number, analysis: Analysis): boolean {
  const isBeyond = shareOf(streak) > limitsFor([scope, streak], analysis).least
  return isBeyond && streak.earlier + addedErrors(streak, analysis.baseline, scope) >= failures
}

/** All routes first, and then a path, which can be named. */
function streaksOf(analysis: Analysis): readonly ScopedStreak[] {
  const { gross, state } = analysis
  if (!gross?.streaks.size || (state !== 'measuring' && !hasPassed(analysis))) return []
  const rank = ([scope]: ScopedStreak): number => (scope === allRoutes ? 0 : isPath(scope) ? 1 : 2)
  return [...gross.streaks].toSorted((a, b) => rank(a) - rank(b))
}

/** The gross failures that go on, however briefly they have lasted. */
function grossFailures(analysis: Analysis): readonly ScopedStreak[] {
  return streaksOf(analysis).filter(
    (one) => isFailing(one, minFailures, analysis) && one[1].recovered === 0
  )
}

/**
 * The gross failure to act on, once one has lasted long enough to test the old version. An urgent one
 * need not last if another check `hasRegressed`, and none if other members have confirmed a regression.
 */
export function dueFailure(
  analysis: Analysis,
  { isConfirmed, settings }: AnalysisWindow,
  hasRegressed: boolean
): ScopedStreak | null {
  const { windowMs } = settings
  const isDue = ([scope, streak]: ScopedStreak): boolean => {
    const { onsetMs, lastMs } = streak
    // Timers are not exact, so the limits lie between two windows.
    if (lastMs < warmUpMs(analysis, streak, settings) + windowMs / 2) return false
    // Requests for other paths than the routes may be a crawler's burst, which has ended.
    const lastedMs = (scope === allRoutes ? analysis.ageMs : lastMs) - onsetMs + windowMs / 10
    const harmMs = lastedMs * urgencyOf([scope, streak], analysis)
    return harmMs >= lastingMs(analysis, onsetMs, settings) || isConfirmed?.() === true
  }
  const serious = grossFailures(analysis)
    .filter((one) => isDue(one) || urgencyOf(one, analysis) === 1)
    .toSorted((a, b) => urgencyOf(b, analysis) - urgencyOf(a, analysis))
  return hasRegressed || serious.some(isDue) ? (serious[0] ?? null) : null
}

/** Whether requests have begun to fail, so that the next window must be short. */
export function hasFreshFailures(analysis: Analysis, settings: AnalysisSettings): boolean {
  return streaksOf(analysis).some(
    ([, streak]) => failuresOf(streak) >= notable && isFresh(streak, analysis, settings)
  )
}

/** Whether a gross failure may have begun. The node reports no success meanwhile. */
export function isFailingGrossly(analysis: Analysis, settings: AnalysisSettings): boolean {
  return streaksOf(analysis).some(
    (one) => isFailing(one, notable, analysis) && isFresh(one[1], analysis, settings)
  )
}

function isFresh({ lastMs }: Streak, { ageMs }: Analysis, settings: AnalysisSettings): boolean {
  return ageMs - lastMs <= settings.watchWindowMs
}

/**
 * Only a later attempt can fail a release, so it gives a bad start the longest warm-up. Until the start is
 * over, a route that fails after each start cannot be told from one that always fails.
 */
function warmUpMs(analysis: Analysis, streak: Streak, settings: AnalysisSettings): number {
  const { attempt, confirmations, repeats, state, warmedUpMs } = analysis
  const { minWarmUpMs, maxWarmUpMs, windowMs } = settings
  const isWarmingUp =
    confirmations > 0 &&
    state === 'measuring' &&
    warmedUpMs === null &&
    !isSameAge(analysis, streak.onsetMs, settings)
  // The streak of one path can end and begin again while all routes keep failing.
  const onsetMs = Math.min(...grossFailures(analysis).map(([, one]) => one.onsetMs))
  if (attempt === 1 || (onsetMs > minWarmUpMs && !isWarmingUp)) return minWarmUpMs
  if (repeats === null || hasServed(analysis) || streak.failed < streak.requests) return maxWarmUpMs
  if ((repeats.onsetMs ?? 0) > minWarmUpMs) return minWarmUpMs
  // If no request succeeds, the halt is due within that time, unless the requests are too few for that.
  const leftMs = maxWarmUpMs - windowsBesideAttempts * windowMs - repeats.ageMs
  return leftMs + windowMs < repeats.ageMs ? maxWarmUpMs : leftMs - windowMs
}

function hasServed({ canary }: Analysis): boolean {
  return userOutcomes(canary).good > 0
}

function lastingMs(analysis: Analysis, onsetMs: number, settings: AnalysisSettings): number {
  const { state, confirmations } = analysis
  const isAgain = state === 'measuring' && confirmations > 0
  const kind = isSameAge(analysis, onsetMs, settings) ? 'atSameAge' : 'again'
  return lastingWindows[isAgain ? kind : 'first'] * settings.windowMs
}

/** Whether a gross failure has begun at about the age at which that of the attempt before did. */
function isSameAge(
  { repeats }: Analysis,
  onsetMs: number,
  { windowMs, minWarmUpMs }: AnalysisSettings
): boolean {
  const earlierMs = repeats?.onsetMs ?? null
  if (earlierMs === null) return false
  if (onsetMs <= minWarmUpMs) return earlierMs <= minWarmUpMs
  return Math.abs(onsetMs - earlierMs) <= Math.max(3 * windowMs, earlierMs / 10)
}

/** The fewest windows that can show a recovery of the old version. A clear failure needs few. */
export function leastTestWindows(analysis: Analysis, settings: AnalysisSettings): number {
  const { gross } = analysis
  if (!gross?.found || hasReturnedAtAnotherAge(analysis, settings)) return recoveryWindows.usual
  if (!hasBegunWell(analysis, settings) && !hasServed(analysis)) return recoveryWindows.everyRequest
  return recoveryWindows[gross.found.scope === allRoutes ? 'allRoutes' : 'usual']
}

/** The failures that the release would have had in the old version's test, before a recovery counts. */
export function leastMissingFailures({ gross }: Analysis): number {
  return gross?.found ? Math.min(minFailures, minBadRequests / gross.found.urgency) : 0
}

/**
 * Whether the old version fails about as many requests as the release did, and has never been seen to
 * fail fewer. A high share is taken for an outage until it `hasLasted`.
 */
export function showsUsualErrors(analysis: Analysis, hasLasted: boolean): boolean {
  const { gross, baseline, control, canary } = analysis
  const old = userTally(control)
  if ((gross?.found?.urgency ?? 1) === 1 || old.requests < minRequests) return false
  if (isAbove(old, userTally(baseline)) || isAbove(userTally(canary), old)) return false
  return hasLasted || shareOf(old) < outageShare
}

function hasReturnedAtAnotherAge(analysis: Analysis, settings: AnalysisSettings): boolean {
  const { confirmations, gross } = analysis
  if (confirmations === 0 || !gross?.found) return false
  return !isSameAge(analysis, gross.found.onsetMs, settings)
}

/** Whether failed requests may be those of a service that comes and goes. */
export function mayComeAndGo(analysis: Analysis, settings: AnalysisSettings): boolean {
  const { gross, finding, repeats } = analysis
  if (gross?.isUnsteady) return gross.found !== null || finding?.kind === 'errors'
  return (repeats?.onsetMs ?? null) !== null && hasReturnedAtAnotherAge(analysis, settings)
}

function hasBegunWell({ gross }: Analysis, { minWarmUpMs }: AnalysisSettings): boolean {
  return (gross?.found?.onsetMs ?? 0) > minWarmUpMs
}

/** How long the old version must work if an outage may come and go; longer if the verdict is final. */
export function steadyMs(analysis: Analysis, settings: AnalysisSettings): number {
  const isDeciding = analysis.confirmations > 0 && hasBegunWell(analysis, settings)
  return isDeciding ? (2 * settings.periodMs) / 3 : settings.maxWarmUpMs
}

/** A release that is at fault fails from its start, or at the age at which it did before. */
export function resemblesOutage(analysis: Analysis, settings: AnalysisSettings): boolean {
  const followsOutage = analysis.attempt > analysis.confirmations + 1
  return (
    followsOutage && hasBegunWell(analysis, settings) && hasReturnedAtAnotherAge(analysis, settings)
  )
}

/**
 * Makes a gross failure of `before` the finding. If `judged`, which follows from the same window, has
 * already regressed in another check, that finding stays.
 */
export function withGrossFinding(
  before: Analysis,
  failure: ScopedStreak,
  judged: Analysis,
  { maxWarmUpMs }: AnalysisSettings
): Analysis {
  if (before.gross === null) return judged
  const [failing, { onsetMs }] = failure
  const { sample } = before.gross
  // That scope includes the routes, and can pass the needed share before they do.
  const isOnRoutes = failing === unmatchedRoute && isMostlyOnRoutes(sample, before.baseline)
  const scope = isOnRoutes ? allRoutes : failing
  const gross = {
    ...before.gross,
    sample: emptySample,
    found: { scope, onsetMs, urgency: urgencyOf(failure, before) }
  }
  const isNewPath = scope !== allRoutes && !sample.routes.has(scope)
  const isNamed = judged.finding?.kind === 'new-paths' && isNewPath && isPath(scope)
  if (judged.state === 'regressed' && !isNamed) return { ...judged, gross }
  const failed = sumRoutes([...sample.routes.values()].filter(({ failures }) => failures > 0))
  const kind = 2 * failed.unanswered > failed.failures ? 'unanswered' : 'errors'
  const finding = { kind: isNewPath || scope === unmatchedRoute ? 'new-paths' : kind } as const
  const isLasting = before.state === 'measuring' && before.ageMs - onsetMs > maxWarmUpMs
  return {
    ...regress(before, finding),
    ...(isLasting && { lastingFinding: finding }),
    route: isPath(scope) ? scope : null,
    canary: isNewPath && isPath(scope) ? withRoute(sample, scope) : sample,
    control: emptySample,
    gross
  }
}

/** Gives a path that has never worked a route of its own, so that the views can name it. */
function withRoute(sample: Sample, name: string): Sample {
  const { failures, refusals } = sample.routes.get(unmatchedRoute)?.paths?.[name] ?? emptyRoute
  const own = { ...emptyRoute, failures, refusals }
  return { ...sample, routes: new Map(withoutPaths(sample, [name]).routes).set(name, own) }
}

/** The share of errors that an old version without a baseline may have: on its routes, and on others. */
const assumedShare = { served: 0.02, unknown: 0.0001 }

/** The signal under which the old version is tested after a gross failure. */
export function grossSignal(analysis: Analysis): Signal | null {
  const { gross, baseline, finding, route } = analysis
  if (!gross?.found || finding === null) return null
  const { scope } = gross.found
  // Clients may ask for a new page only while the release links to it.
  const isServed = !isPath(scope) || hasSucceededOn(baseline, scope)
  const tallyIn = (sample: Sample): FailureCount => {
    const own = errorsAfter(baseline, sample).get(scope) ?? noTally
    const all = [...errorsByPath(sample).values()].reduce(addTallies, noTally)
    return isServed ? own : { failed: own.failed, requests: all.requests }
  }
  const limit = Math.max(assumedShare[isServed ? 'served' : 'unknown'], shareOf(tallyIn(baseline)))
  const observe: Signal['observe'] = (sample) => {
    const { failed: bad, requests: total } = tallyIn(withHangs(sample, analysis))
    return { bad, total, limit }
  }
  const names = { finding, route, key: `gross ${scope}` }
  return { ...names, odds: 2, duringWarmUp: 'gross', hasData: () => false, observe }
}
