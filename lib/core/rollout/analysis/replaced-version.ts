/**
 * Tells whether a rollback would help if the replaced version was itself doubtful: in an incident (failing
 * more requests than usual), or unproven (it neither passed here nor completed its rollout). If that version
 * was no better, the node keeps the new release despite a regression, and asks the signers.
 */
import { HOUR } from '../../base/units.ts'
import { unmatchedRoute } from '../../records/measurement.ts'
import { minRequests, type AnalysisSettings } from '../plan/analysis-settings.ts'
import type { Analysis, ReplacedVersion } from './analysis.ts'
import { latestOf, partsOf, samplesOf, survey, type History } from './baseline.ts'
import { printsMore } from './checks/processes/error-output.ts'
import { compareWithBaseline } from './checks/requests/measuring.ts'
import {
  emptyRoute,
  isUserRoute,
  lostOf,
  requestsOf,
  routeMsOf,
  sumRoutes,
  tallyOf,
  type Sample,
  tallyOfRoutes
} from './sample.ts'
import { isBeyondLimit } from './sequential-test.ts'
import { regressedSignal } from './checks/requests/signals.ts'
import {
  addTallies,
  failsFarLess,
  isAbove,
  minRise,
  noTally,
  outageShare,
  type FailureCount
} from './usual.ts'
import { allRoutes, isOnNewRoutes } from './checks/requests/failure-scopes.ts'
import type { AnalysisContext, Conditions } from './blame.ts'
import type { Usage } from './usage.ts'

/** Keeping the release is the safer mistake, so a small difference makes the old version the worse one. */
const worseLimits = { factor: 1.25, evidence: 3 }
/** The release's tally is scaled down to this many requests, so that recent ones outweigh old ones. */
const recentRequests = 2_000
/** An incident on a route is over if none of this many latest requests has failed there. */
const latestRequests = 200
/** A healthy app's share of failures varies from minute to minute, but stays below both of these. */
const variation = { factor: 4, share: 0.1 }

/** Undefined if `previous` is proven and in no incident, so that the baseline says it all. */
export function replacedVersion(
  { history, usage }: { readonly history: History; readonly usage: History<Usage> },
  previous: string,
  { before, usual }: Pick<ReplacedVersion, 'before' | 'usual'>,
  proven: { readonly previous: string; readonly usage: History<Usage> } | null
): ReplacedVersion | undefined {
  const known = { before, usual, since: noTally, drop: noTally }
  if (proven !== null) {
    const earlier = samplesOf(proven.usage, proven.previous)
    const hasPrintedMore = printsMore(earlier, samplesOf(usage, previous).slice(-2))
    return { ...known, isProven: false, hasPrintedMore }
  }
  const isFailing = before.requests >= minRequests && lostTally(before, true).failed > 0
  return isFailing && hasIncident(history, previous, before)
    ? { ...known, isProven: true, hasPrintedMore: false }
    : undefined
}

/** As in `status`, a rise counts whichever version served when it began. */
function hasIncident(history: History, previous: string, before: Sample): boolean {
  const own = history.filter(({ release }) => release === previous)
  const [firstMs = 0, lastMs = 0] = [own[0]?.fromMs, own.at(-1)?.fromMs]
  // Any other route has its name only because a later version has served it.
  const hasWorked = (name: string): boolean =>
    own.some(({ sample: { routes } }, at) =>
      at === 0 ? routes.has(name) : routes.get(name)?.successes
    )
  const worked = [...before.routes].filter(([name]) => isUserRoute(name) && hasWorked(name))
  const all = sumRoutes(worked.map(([, counts]) => counts))
  if (all.failures > 0 && all.failures >= outageShare * requestsOf(all)) return true
  const others = history
    .filter(({ fromMs }) => fromMs < firstMs && fromMs > lastMs - HOUR)
    .toSorted((a, b) => a.fromMs - b.fromMs)
  const parts = [...others, ...own].flatMap((block) => [block.calm ?? [], partsOf(block)].flat())
  const latest = latestOf(parts, latestRequests)
  const { risen, present, usual } = survey(parts)
  const failing = [...risen].filter((name) => isUserRoute(name) && tallyOf(latest, name).failed > 0)
  return [failing, ...failing.map((name) => [name])].some((names) =>
    exceedsVariation(tallyOfRoutes(present, names), tallyOfRoutes(usual, names))
  )
}

function exceedsVariation({ failed, requests }: FailureCount, usual: FailureCount): boolean {
  if (failed < minRise.failed) return false
  const share = failed / requests
  return share >= variation.share || share * usual.requests >= variation.factor * usual.failed
}

/** The requests that failed for clients, over the time that all routes cover. */
function lostTally(sample: Sample, isProven: boolean): FailureCount {
  const names = [...sample.routes.keys()].filter(
    (one) => one === unmatchedRoute || isUserRoute(one)
  )
  const leastMs = Math.min(...names.map((name) => routeMsOf(sample, name)))
  return names.reduce((sum, name) => {
    const counts = sample.routes.get(name) ?? emptyRoute
    const isUnmatched = name === unmatchedRoute
    // An unproven release may have lost its pages. Otherwise a 4xx is usually the client's fault.
    const failed = lostOf(counts) + (isProven || isUnmatched ? 0 : counts.refusals)
    const requests = isUnmatched ? failed : Math.max(failed, requestsOf(counts))
    const part = leastMs / routeMsOf(sample, name)
    return addTallies(sum, { failed: part * failed, requests: part * requests })
  }, noTally)
}

/**
 * Adds a window of the release. If that failed as the old version did, and then far less, the incident
 * has ended: it excuses nothing any more, and the node may go back.
 */
export function withRequests(
  analysis: Analysis,
  sample: Sample,
  settings: AnalysisSettings
): Analysis {
  const { replaced } = analysis
  if (replaced === undefined) return analysis
  const { before, since, isProven } = replaced
  const drop = addTallies(replaced.drop, lostTally(sample, isProven))
  const next = (tallies: Partial<ReplacedVersion>): Analysis => ({
    ...analysis,
    replaced: { ...replaced, drop: noTally, ...tallies }
  })
  if (since.requests < minRequests || !failsFarLess(drop, since)) {
    const kept = Math.min(1, recentRequests / Math.max(1, since.requests))
    const aged = { failed: kept * since.failed, requests: kept * since.requests }
    return next({ since: addTallies(aged, drop) })
  }
  if (!isAbove(since, drop)) return next({ drop })
  // A fix can also take a while to work. The old version has then failed its test after the first attempt.
  const { attempt, confirmations, earlierFaults } = analysis
  const hasOutlasted = attempt > 1 && confirmations === 0 && earlierFaults.length > 0
  const wasAlike = !wasWorse(replaced) && !isAbove(since, lostTally(before, isProven))
  if (!isProven || !wasAlike || hasOutlasted) return next({ since: drop })
  const ended = { ...analysis, baseline: replaced.usual, replaced: undefined }
  return ended.state === 'measuring' ? compareWithBaseline(ended, settings) : ended
}

/** Whether that version failed clearly more requests just before the switch than the release does. */
export function wasWorse({ before, since, isProven }: ReplacedVersion): boolean {
  return isAbove(lostTally(before, isProven), since, worseLimits)
}

/** A release that answers 404 has no server errors, so its 4xx counts once that is the regression. */
function hasLostMorePages({ finding, canary }: Analysis, { before }: ReplacedVersion): boolean {
  if (finding?.kind !== 'refusals') return false
  return !isAbove(lostTally(before, false), lostTally(canary, false), worseLimits)
}

/** Whether a rollback would do harm, or may do so because an unproven release had the same finding. */
function isOldVersionNoBetter(analysis: Analysis, settings: AnalysisSettings): boolean {
  const { replaced } = analysis
  if (replaced === undefined) return false
  if (wasWorse(replaced)) return !hasLostMorePages(analysis, replaced)
  const { before, since, isProven } = replaced
  if (isProven || isAbove(since, lostTally(before, isProven))) return false
  if (analysis.finding?.kind === 'output') return replaced.hasPrintedMore
  const signal = regressedSignal(analysis, settings)
  // Failed requests were compared above. A release that fails as many is halted, which ends both.
  if (signal === null || signal.duringWarmUp === 'gross') return false
  return isBeyondLimit(signal.observe(before))
}

/** The context in which the table of blame is asked about this analysis. */
export function withOldVersion(
  analysis: Analysis,
  { settings, context }: Conditions
): AnalysisContext {
  const urgency = analysis.gross?.found?.urgency ?? null
  const mayBeUsual = urgency !== null && urgency < 1 && analysis.baseline.requests < minRequests
  const facts = {
    isOldVersionNoBetter: isOldVersionNoBetter(analysis, settings),
    isGross: urgency === 1 || mayBeUsual,
    mayBeUsual,
    hasReturnedOnNewRoutes: hasReturnedOnNewRoutes(analysis)
  }
  return Object.values(facts).includes(true) ? { ...context, ...facts } : context
}

function hasReturnedOnNewRoutes(analysis: Analysis): boolean {
  const { finding, confirmations, repeats, baseline, gross } = analysis
  if (finding?.kind !== 'errors' || confirmations === 0 || repeats?.wasOnOldRoutes !== false)
    return false
  // A quiet app's few requests do not show which routes are new.
  if (gross?.found?.scope === allRoutes && baseline.requests < minRequests) return false
  return isOnNewRoutes(analysis, [baseline])
}
