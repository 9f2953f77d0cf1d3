/**
 * Connects the two checks of requests to the canary analysis. `grossCheck` acts when many requests keep
 * failing, but first lets the nodes with that failure agree on one that rolls back. `requestCheck` runs the
 * statistical test of each signal (a share of failed or slow requests, or a metric). After a regression,
 * `checkRecovery` tells for both whether the version that now serves still shows it.
 */
import { isLastAttempt } from '../../../../blame/attempts.ts'
import { choosingRow } from '../../../../blame/turn-rows.ts'
import * as json from '../../../../records/json-format.ts'
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import { hasPassed, type Analysis, type AnalysisWindow } from '../../analysis.ts'
import {
  attribute,
  attributeWithoutRollback,
  withFirstAnswer,
  type Recovery,
  awaitsOldVersion
} from '../../attribution.ts'
import { blameKindOf, goesBack, type Conditions } from '../../blame.ts'
import { isSameFinding } from '../../finding.ts'
import { withOldVersion } from '../../replaced-version.ts'
import { addSamples, emptySample, type Sample } from '../../sample.ts'
import type { LimitedShare } from '../../sequential-test.ts'
import { awaitTest, noMembers } from '../../turns.ts'
import { isAbove, type FailureCount } from '../../usual.ts'
import type { Check, CheckWindow, Regressions } from '../check.ts'
import {
  beginGrossCheck,
  dueFailure,
  followStreaks,
  grossFormat,
  hasFreshFailures,
  isFailingGrossly,
  leastMissingFailures,
  leastTestWindows,
  mayComeAndGo,
  recoveryWindows,
  steadyMs,
  withGrossFinding
} from './gross-failure.ts'
import { compareWithBaseline, measure, watch } from './measuring.ts'
import { isClearlyWorse, minBadRequests } from './request-signals.ts'
import { regressedSignal, signalsOf } from './signals.ts'
import { describeRequestFinding } from './words.ts'

/** How a regression is followed and described, also after a gross failure. */
export const requestRegressions: Omit<Regressions, 'isOwn'> = {
  follow: observeWindow,
  describe: describeRequestFinding
}

export const requestCheck: Check = {
  observe: observeWindow,
  isWatching: ({ watchMs }) => watchMs > 0
}

type RequestWindow = AnalysisWindow & Conditions

export function observeWindow(analysis: Analysis, window: RequestWindow): Analysis {
  const { state, watchMs } = analysis
  if (state === 'measuring') return withFirstAnswer(measure(analysis, window), window.context)
  if (hasPassed(analysis))
    return watchMs > 0 ? withFirstAnswer(watch(analysis, window), window.context) : analysis
  if (state === 'regressed') return observeWithoutRollback(analysis, window)
  return awaitsOldVersion(analysis) ? observeOldVersion(analysis, window) : analysis
}

function observeOldVersion(before: Analysis, window: RequestWindow): Analysis {
  const control = addSamples(before.control, window.old)
  const [analysis, recovery] = checkRecovery({ ...before, control }, window.old, window)
  // A migration can break the old version in another way than the outage did.
  const unclear = window.context.hasReleaseCommand ? 'affected' : null
  return attribute(analysis, recovery === 'fails-otherwise' ? unclear : recovery, window)
}

/** Each recovery begins a new attempt. A regression that keeps coming back has not ended. */
function observeWithoutRollback(before: Analysis, window: RequestWindow): Analysis {
  const [analysis, recovery] = checkRecovery(before, window.new, window)
  // Neither a rollback nor a question ends in a verdict, so their attempts need no limit.
  const isAsking = analysis.question !== null
  if (recovery !== 'recovered' || (isLastAttempt(analysis) && !isAsking))
    return attributeWithoutRollback(analysis, null, window)
  const attempt = analysis.attempt + (window.context.isRollback || isAsking ? 0 : 1)
  const next = { ...analysis, attempt, lastingFinding: null }
  return attributeWithoutRollback(next, recovery, window)
}

/**
 * Whether requests fail in another way than in the regression. In one outage, a version with a
 * timeout answers with an error, and a version without one does not answer.
 */
export function failsOtherRequests(
  analysis: Analysis,
  sample: Sample,
  settings: AnalysisSettings
): boolean {
  return signalsOf(analysis, settings)
    .filter(
      ({ finding }) =>
        blameKindOf(finding) === 'requests' && !isSameFinding(finding, analysis.finding)
    )
    .filter(({ route }) => route === null || route === analysis.route)
    .some((signal) => isClearlyWorse(signal.observe(sample)))
}

/**
 * Every few windows, tells whether the regressed signal is nearer to its limit than to the
 * regression, on a log scale. Null in between, and while a restarted version may be warming up.
 */
function checkRecovery(
  before: Analysis,
  sample: Sample,
  { durationMs, settings, context }: RequestWindow
): readonly [Analysis, Recovery | 'fails-otherwise'] {
  const analysis = { ...before, elapsedMs: before.elapsedMs + durationMs }
  const signal = regressedSignal(analysis, settings)
  if (signal === null || signal.observe(sample).total === 0) return [analysis, null]
  const recent = addSamples(analysis.recent, sample)
  const windows = analysis.windows + 1
  const regression = signal.observe(analysis.canary)
  const last = signal.observe(sample)
  const isBack = last.bad >= minBadRequests && !hasRecovered(last, regression, null)
  const counted = { ...analysis, recent, windows }
  const pending = [isBack ? workingSince(null, counted) : counted, null] as const
  const now = signal.observe(recent)
  const isTest = analysis.state === 'verifying'
  const isQuick =
    isTest && now.total >= minBadRequests && windows >= leastTestWindows(analysis, settings)
  if (windows < recoveryWindows.usual && !isQuick) return pending
  const checked = { ...analysis, recent: emptySample, windows: 0 }
  const share = badShare(now)
  // An unproven version has recovered once it is as it was, which may be beyond the limit.
  const { replaced, state } = analysis
  const isOwnFault =
    replaced?.isProven === false && state !== 'regressed' && !context.failsOnOldNodes
  const old = isOwnFault ? signal.observe(replaced.before) : null
  if (hasRecovered(now, regression, old)) {
    // On a quiet app, a minute can pass without a failure by chance.
    if (isTest && now.total * badShare(regression) < leastMissingFailures(analysis)) return pending
    if (isTest && failsOtherRequests(analysis, recent, settings))
      return [{ ...checked, lastingFinding: null }, 'fails-otherwise']
    if (state === 'regressed' || !mayComeAndGo(analysis, settings)) return [checked, 'recovered']
    // Users are safe meanwhile, so the check can outlast a pause of the outage.
    const sinceMs = analysis.gross?.worksSinceMs ?? analysis.elapsedMs - windows * settings.windowMs
    const isSteady =
      analysis.elapsedMs - sinceMs >= steadyMs(analysis, settings) - settings.windowMs / 2
    return isSteady ? [checked, 'recovered'] : [workingSince(sinceMs, checked), null]
  }
  if (windows < recoveryWindows.usual) return pending
  const isCold =
    signal.duringWarmUp === 'nothing'
      ? analysis.elapsedMs < settings.maxWarmUpMs
      : analysis.elapsedMs < settings.minWarmUpMs && share < badShare(regression) / 2
  // A later recovery may be the end of an outage, and not the effect of the rollback.
  return [{ ...workingSince(null, checked), lastingFinding: null }, isCold ? null : 'affected']
}

function workingSince(worksSinceMs: number | null, analysis: Analysis): Analysis {
  return { ...analysis, gross: analysis.gross && { ...analysis.gross, worksSinceMs } }
}

/** `old` is what an unproven version was like before the switch. */
function hasRecovered(
  now: LimitedShare,
  regression: LimitedShare,
  old: LimitedShare | null
): boolean {
  const isNearerTo = (limit: number): boolean =>
    badShare(now) <= Math.sqrt(limit * badShare(regression))
  if (old === null || old.total === 0) return isNearerTo(regression.limit)
  if (isNearerTo(Math.max(regression.limit, badShare(old)))) return true
  // If both versions are alike, chance decides which of them a share is nearer to.
  return [now, regression].every((one) => !isAbove(tallyOf(one), tallyOf(old)))
}

function tallyOf({ bad, total }: LimitedShare): FailureCount {
  return { failed: bad, requests: total }
}

function badShare({ bad, total }: LimitedShare): number {
  return bad / total
}

/** Null if the node does not, or no longer, look for a gross failure. */
const format = json.struct({ gross: json.orNull(grossFormat) })

declare module '../../analysis.ts' {
  interface CheckStates extends json.Infer<typeof format> {}
}

export const grossCheck: Check<json.Infer<typeof format>> = {
  format,
  begin: ({ isCompared, retried }, settings) => ({
    gross: isCompared ? beginGrossCheck(retried, settings) : null
  }),
  observe: followStreaks,
  review: answerGrossFailure,
  isWatching: ({ gross }) => gross !== null,
  needsShortWindows: hasFreshFailures,
  end: () => ({ gross: null })
}

/**
 * Acts on a gross failure that has lasted. `before` includes this window's failures, and `judged` also the
 * later checks' results, which are dropped while the node waits for another member to test the old version.
 */
function answerGrossFailure(before: Analysis, judged: Analysis, window: CheckWindow): Analysis {
  const { settings } = window
  const hasRegressed = judged.state === 'regressed'
  const failure = dueFailure(before, window, hasRegressed)
  // Short outages add up to a regression on all members at once, which must take turns then too.
  const mayBecomeGross =
    isFailingGrossly(before, settings) ||
    (hasFreshFailures(before, settings) && window.durationMs > 2 * settings.windowMs)
  if (failure === null) {
    if (hasRegressed && before.gross?.isUnsteady && mayBecomeGross) return before
    if (!before.gross?.isWaiting) return withEndOfWatch(judged, settings)
    return isFailingGrossly(before, settings) ? before : endWait(before, window)
  }
  const found = waitingIf(false, withGrossFinding(before, failure, judged, settings))
  const context = withOldVersion(found, window)
  if (goesBack(found, context)) {
    // An outage that comes and goes is older than its present failure.
    const presentMs = before.ageMs - failure[1].onsetMs
    const lastedMs = before.gross?.isUnsteady ? before.ageMs : presentMs
    const maxResultAgeMs = presentMs - recoveryWindows.allRoutes * settings.windowMs
    const symptom = { lastedMs, maxResultAgeMs, durationMs: window.durationMs }
    const { row, waiting } = awaitTest(before, symptom, context.members?.() ?? noMembers)
    if (row.action === 'wait') return waitingIf(true, waiting)
  }
  return withFirstAnswer(found, context)
}

/**
 * The failure has ended during the wait. If another member answers for it, the measurement begins
 * again: the windows before the wait would make it look worse for an hour.
 */
function endWait(before: Analysis, { settings, context }: Conditions): Analysis {
  const analysis = waitingIf(false, before)
  const hasTester = before.decidedBy !== choosingRow && context.members?.().isOpenNetwork === false
  return hasTester && before.state === 'measuring'
    ? compareWithBaseline(analysis, settings)
    : analysis
}

function waitingIf(isWaiting: boolean, analysis: Analysis): Analysis {
  const { gross, waitedMs } = analysis
  return {
    ...analysis,
    waitedMs: isWaiting ? waitedMs : null,
    gross: gross && { ...gross, isWaiting }
  }
}

/** A version that cannot be measured has its result at once, so its watch includes the period. */
function withEndOfWatch(analysis: Analysis, settings: AnalysisSettings): Analysis {
  const { gross, state, watchMs, ageMs } = analysis
  if (gross === null || !hasPassed(analysis) || watchMs > 0) return analysis
  const isWatched = state === 'not-measured' && ageMs < settings.periodMs + settings.watchMs
  return isWatched || isFailingGrossly(analysis, settings) ? analysis : { ...analysis, gross: null }
}
