/**
 * Runs canary analyses from what is installed and what was measured. The daemon, the updater and
 * the simulator supply those two, and roll back while the state is `regressed`.
 */
import { memoize } from '../../base/memoize.ts'
import { cached } from '../../base/once.ts'
import { MINUTE } from '../../base/units.ts'
import { countedAttempts, nextAttempt, noAttempts } from '../../blame/attempts.ts'
import { unmatchedRoute } from '../../records/measurement.ts'
import {
  asksAboutRegression,
  cutOffSignal,
  endedChecks,
  hasPassed,
  holdOf,
  isUndecided,
  usesSplit,
  enter,
  regress,
  type Analysis,
  type EarlierRegression,
  type Precedent,
  type Verification,
  type AnalysisWindow
} from './analysis.ts'
import { recordActivities, type Activities } from './activity.ts'
import {
  afterRollback,
  attribute,
  attributeWithoutRollback,
  followOutage,
  hasNewBaseline,
  judge,
  withFirstAnswer
} from './attribution.ts'
import {
  recordSample,
  samplesOf,
  surveyOf,
  withLaterRoutesBroken,
  withoutLaterRoutes
} from './baseline.ts'
import { noCoverage, withCoverage } from './coverage.ts'
import {
  beginDeclared,
  followsReadings,
  hasOpenPause,
  withoutFollowing,
  type Declaration
} from './declared/checks.ts'
import { noMovements, withMovements, type Movements } from './declared/movement.ts'
import {
  attributeDeclared,
  checkDeclared,
  noAnswers,
  type PeerAnswers
} from './declared/observe.ts'
import { beginOutputChecks, outputSignal, restarted } from './error-output.ts'
import { isOnNewRoutes, withoutPaths } from './failure-scopes.ts'
import { isIgnored, type AnalysisContext } from './finding.ts'
import { beginGrossCheck, followStreaks, hasFreshFailures } from './gross-failure.ts'
import { answerGrossFailure } from './gross-response.ts'
import {
  activitySignal,
  beginActivityCheck,
  beginOldWorkerCheck,
  restartedWorkers,
  type ActivityCheck
} from './idle-workers.ts'
import {
  comparedHistories,
  earlierFaultsOf,
  hasKeptBaseline,
  provenBaseline,
  type Histories,
  type KeptBaseline
} from './kept-baseline.ts'
import { compareWithBaseline, measure, watch } from './measuring.ts'
import { attributeProcessFinding, checkProcesses } from './process-findings.ts'
import { followQuestion, withOldVersion } from './question.ts'
import { replacedVersion, withRequests } from './replaced-version.ts'
import { observeOldVersion, observeWithoutRollback } from './request-recovery.ts'
import { beginResourceCheck, recordUsage, type Usage } from './resources.ts'
import { userOutcomes } from './routes.ts'
import { emptySample, type Sample } from './sample.ts'
import { withPresent } from './survey.ts'
import { minRequests, type AnalysisSettings } from '../plan/analysis-settings.ts'
import {
  beginVerification,
  isVerificationDue,
  verifyIntervalMs,
  verifySignal,
  type VerifyResult
} from './verification.ts'

export interface Upgrade {
  readonly release: string
  /** Empty for a first install, which is only verified. */
  readonly previous: string
  /** Differs between two upgrades to the same release. */
  readonly id: number
}

export interface Attempt extends Upgrade {
  readonly analysis: Analysis
}

/** All that a node keeps for its analyses. */
export interface Canary extends Histories {
  /** Absent until a later release than the running one has begun. */
  readonly kept?: KeptBaseline
  /** While later versions are unproven: the copy of the last proven one. */
  readonly proven?: KeptBaseline | undefined
  /** Absent until the app has offered a reading. */
  readonly movements?: Movements
  readonly attempt: Attempt | null
  /** The members whose `verify.peer` passed just before the upgrade to a release. */
  readonly testers?: { readonly release: string; readonly keys: readonly string[] }
}

export const emptyCanary: Canary = { history: [], usage: [], activities: [], attempt: null }

export interface Installation {
  readonly running: string | null
  /** The upgrade that installed the running version, if there was one and its plan is known. */
  readonly upgrade: (Upgrade & { readonly settings: AnalysisSettings }) | null
  /** Whether the running release has a `verify` command, and the caller will run it. */
  readonly verifies?: boolean
  /** What its `ota.json` wants checked, under any plan. */
  readonly declaration?: Declaration | null
  /** If the upgrade is a rollback, the earlier releases that had its files. */
  readonly returnsTo?: readonly string[]
  /** The rollout is complete or widened to all, so the old version counts as it is now. */
  readonly isWidened?: boolean
  /** Asked when an attempt begins. */
  readonly precedent: (release: string) => Precedent
  /** Asked when the node has rolled an attempt back. */
  readonly context: (attempt: Attempt) => AnalysisContext
}

/** What each release did since the previous reading. */
export interface TrafficWindow {
  readonly durationMs: number
  readonly samples: ReadonlyMap<string, Sample>
  readonly usage?: ReadonlyMap<string, Usage>
  readonly activities?: ReadonlyMap<string, Activities>
  /** A replaced worker was still running, and may have held a lock or a port of the new one. */
  readonly hasOldWorkers?: boolean
  /** The app has served clients on this machine, and no others. */
  readonly isLocalOnly?: boolean
  readonly answers?: PeerAnswers | undefined
}

type JudgedWindow = TrafficWindow & { readonly context: AnalysisContext }

/** Adds a window to the baselines. */
export function recordWindow(canary: Canary, window: TrafficWindow, nowMs: number): Canary {
  let { history, usage, activities } = canary
  for (const [release, sample] of window.samples) {
    history = recordSample(history, release, sample, nowMs)
  }
  for (const [release, used] of window.usage ?? []) usage = recordUsage(usage, release, used, nowMs)
  for (const [release, done] of window.activities ?? [])
    activities = recordActivities(activities, release, done, nowMs)
  return history === canary.history && usage === canary.usage && activities === canary.activities
    ? canary
    : withMovements({ ...canary, history, usage, activities }, window.samples, nowMs)
}

/** The attempt after an upgrade or a rollback; the same one if nothing has changed. */
export function followInstallation(canary: Canary, installation: Installation): Attempt | null {
  const { attempt } = canary
  const { running, upgrade, verifies = false, declaration = null } = installation
  const last = attempt?.release === upgrade?.release ? attempt : null
  const isCompared = upgrade?.settings.policy !== 'off'
  if (upgrade !== null && isNewAttempt(upgrade, last) && (isCompared || verifies || declaration))
    return beginAttempt(canary, installation, upgrade)
  if (attempt === null || running === attempt.release) return attempt
  const { analysis } = attempt
  // A crash, a halt, an operator or the next release ended the attempt.
  const isOpen = analysis.state === 'measuring' || asksAboutRegression(analysis)
  if (running !== attempt.previous || isOpen) return null
  if (analysis.state === 'regressed')
    return { ...attempt, analysis: afterRollback(analysis, installation.context(attempt)) }
  if (!isWatching(analysis)) return attempt
  const ended = { ...endedChecks, gross: null, declared: withoutFollowing(analysis.declared) }
  return { ...attempt, analysis: { ...enter(analysis, analysis.state), ...ended } }
}

function beginAttempt(
  canary: Canary,
  installation: Installation,
  upgrade: NonNullable<Installation['upgrade']>
): Attempt {
  const { attempt } = canary
  const { verifies = false, declaration = null, returnsTo = [] } = installation
  const { settings, ...identity } = upgrade
  const last = attempt?.release === upgrade.release ? attempt.analysis : null
  const precedent = installation.precedent(upgrade.release)
  const usesRecent = installation.isWidened === true || (last !== null && hasNewBaseline(last))
  const proven = provenBaseline(canary, upgrade)
  const reference = proven?.previous ?? upgrade.previous
  const recent = usesRecent ? canary : comparedHistories(canary, upgrade, precedent)
  const atBeginning = proven ?? ((hasKeptBaseline(canary, upgrade) && canary.kept) || canary)
  const isCompared = settings.policy !== 'off'
  const past = isCompared ? (proven ?? recent) : emptyCanary
  const earlier = isCompared ? returnsTo.flatMap((one) => samplesOf(canary.history, one)) : []
  const retried = last?.state === 'retrying' ? last : null
  const then = surveyOf(past.history, reference)
  const isKept = past.history !== canary.history
  const now = !isKept ? then : surveyOf(isCompared ? canary.history : [], upgrade.previous)
  // An incident that is older than the rollout, and a crawler, count as they are at each switch. An
  // unproven version can only show that an incident has ended.
  const current = withPresent(retried?.baseline ?? then.present, now.present, (route, isOutdated) =>
    proven
      ? isOutdated && then.risen.has(route)
      : isOutdated || (isKept && then.risen.has(route)) || route === unmatchedRoute
  )
  const baseline = withLaterRoutesBroken(current, earlier)
  const resources = beginResourceCheck(past.usage, reference, settings)
  const worked = samplesOf(past.activities, reference)
  const isUnmeasured = userOutcomes(then.usual).good < minRequests
  const old = {
    blocks: samplesOf(recent.history, upgrade.previous),
    provenBlocks: proven?.history.map(({ sample }) => sample),
    movements: canary.movements ?? noMovements,
    checks: attempt?.release === upgrade.previous ? attempt.analysis.declared : null
  }
  const analysis = beginAnalysis(last && { ...last, baseline }, baseline, settings, {
    ...precedent,
    verifies,
    gross: isCompared && upgrade.previous !== '' ? beginGrossCheck(retried) : null,
    declared: declaration && beginDeclared(declaration, old, retried?.declared ?? null, settings),
    earlierFaults: earlierFaultsOf(atBeginning, reference, settings),
    replaced: replacedVersion(
      canary,
      upgrade.previous,
      { before: withoutLaterRoutes(now.present, earlier), usual: then.lasting },
      proven
    ),
    resources,
    oldWorkers: beginOldWorkerCheck(worked),
    activity: beginActivityCheck(worked, settings),
    outputs: resources ? beginOutputChecks(samplesOf(past.usage, reference), isUnmeasured) : []
  })
  return { ...identity, analysis: withCoverage(analysis, worked, settings) }
}

/** Ids repeat after a lost journal, so an upgrade that follows a rollback is new whatever its id. */
function isNewAttempt({ id }: Upgrade, last: Attempt | null): boolean {
  return id !== last?.id || ['verifying', 'outage', 'retrying'].includes(last.analysis.state)
}

/** For versions that cannot serve at the same time. */
export function withoutSplit(attempt: Attempt, settings: AnalysisSettings): Attempt {
  const { analysis } = attempt
  if (!usesSplit(analysis)) return attempt
  return { ...attempt, analysis: compareWithBaseline(analysis, settings) }
}

/** Whether a version that has its result is still compared with the old one. */
function isWatching(analysis: Analysis): boolean {
  const watchesRequests = analysis.watchMs > 0 || analysis.gross !== null
  const watchesReadings = hasOpenPause(analysis) || followsReadings(analysis)
  return hasPassed(analysis) && (watchesRequests || hasProcessChecks(analysis) || watchesReadings)
}

function hasProcessChecks({ resources, outputs, activity }: Analysis): boolean {
  return resources !== null || outputs.length > 0 || activity !== null
}

/** The time until the next window is due, or null if the analysis needs no more. */
export function nextWindowMs(analysis: Analysis, settings: AnalysisSettings): number | null {
  if (isUndecided(analysis)) return settings.windowMs
  if (!isWatching(analysis)) return null
  if (analysis.activity !== null || holdOf(analysis) !== null) return settings.windowMs
  if (analysis.waitedMs !== null || hasFreshFailures(analysis, settings)) return settings.windowMs
  if (followsReadings(analysis)) return settings.windowMs
  // Without traffic, the check of resources is all that precedes the node's report.
  const isYoung = (analysis.resources?.ageMs ?? Infinity) < settings.periodMs
  return isYoung && analysis.watchMs === 0 ? settings.windowMs : settings.watchWindowMs
}

/** The version whose windows the analysis waits for. */
export function observedRelease({ release, previous, analysis }: Attempt): string {
  return analysis.state === 'verifying' || analysis.state === 'outage' ? previous : release
}

export function observeTraffic(
  attempt: Attempt,
  window: JudgedWindow,
  settings: AnalysisSettings
): Attempt {
  const sample = window.samples.get(attempt.release)
  const counted =
    sample === undefined || attempt.analysis.replaced === undefined
      ? attempt
      : { ...attempt, analysis: withRequests(attempt.analysis, sample, settings) }
  const context = withOldVersion(window.context, counted.analysis, settings)
  const next = runChecks(counted, { ...window, context }, withoutIgnoredSignals(settings, context))
  const followed = followOutage(next.analysis, settings, context)
  const analysis = followQuestion(attempt.analysis, followed, window, settings)
  return analysis === next.analysis ? next : { ...next, analysis }
}

/** The signals of a baseline are cached by the identity of the settings. */
const narrowedSettings = memoize(
  (_settings: AnalysisSettings) => new Map<string, AnalysisSettings>()
)

function withoutIgnoredSignals(
  settings: AnalysisSettings,
  context: AnalysisContext
): AnalysisSettings {
  const ignoredKinds = (['refusals', 'latency', 'new-paths'] as const).filter((kind) =>
    isIgnored(kind, context)
  )
  if (ignoredKinds.length === 0) return settings
  return cached(narrowedSettings(settings), ignoredKinds.join(), () => ({
    ...settings,
    ignoredKinds,
    // A route that the old files lack can answer with 500 as well as with 404.
    ignoresNewRoutes: ignoredKinds.includes('refusals')
  }))
}

function runChecks(attempt: Attempt, window: JudgedWindow, settings: AnalysisSettings): Attempt {
  const intervalMs = nextWindowMs(attempt.analysis, settings)
  if (intervalMs === null || attempt.analysis.signal === cutOffSignal) return attempt
  const old = window.samples.get(attempt.previous) ?? emptySample
  const sample = window.samples.get(attempt.release) ?? emptySample
  // A stalled daemon must not use up the period in a few windows.
  const maxMs = isDraining(attempt.analysis, old.requests - sample.requests) ? 0 : 1.5 * intervalMs
  const durationMs = Math.min(window.durationMs, maxMs)
  const { analysis: before } = attempt
  const requests = { old, new: withoutPaths(sample, before.gross?.oldBugs ?? []), durationMs }
  if (before.state !== 'measuring' && !hasPassed(before))
    return compare(attempt, window, requests, settings)
  const aged = followStreaks({ ...before, ageMs: before.ageMs + durationMs }, requests, settings)
  const judged = compare({ ...attempt, analysis: aged }, window, requests, settings).analysis
  const { context } = window
  return {
    ...attempt,
    analysis: answerGrossFailure(aged, judged, { durationMs, context }, settings)
  }
}

/** Runs the checks that compare the two versions. */
function compare(
  attempt: Attempt,
  window: JudgedWindow,
  requests: AnalysisWindow,
  settings: AnalysisSettings
): Attempt {
  const { old, new: sample, durationMs } = requests
  const { analysis: before } = attempt
  if (before.signal === verifySignal)
    return { ...attempt, analysis: awaitNextRun(before, durationMs) }
  const { context, hasOldWorkers = false } = window
  const serving = observedRelease(attempt)
  const processes = {
    durationMs: window.durationMs,
    observedMs: durationMs,
    sample: serving === attempt.release ? sample : old,
    usage: window.usage?.get(serving),
    activities: window.activities?.get(serving),
    hasOldWorkers,
    context
  }
  if (before.signal === outputSignal || before.signal === activitySignal)
    return { ...attempt, analysis: attributeProcessFinding(before, processes, settings) }
  const { declared } = before
  const work = { ...(window.answers ?? noAnswers), durationMs, sample: processes.sample }
  if (declared?.finding)
    return {
      ...attempt,
      analysis: attributeDeclared({ ...before, declared }, work, settings, context)
    }
  const tested = checkDeclared(before, work, settings, context)
  const checked = hasProcessChecks(tested) ? checkProcesses(tested, processes, settings) : tested
  if (checked.signal !== before.signal) return { ...attempt, analysis: checked }
  return { ...attempt, analysis: observeWindow(checked, requests, settings, context) }
}

/** After a failure of the `verify` command only its next run decides anything. */
function awaitNextRun(analysis: Analysis, durationMs: number): Analysis {
  const { verification: before, elapsedMs } = analysis
  const verification = before && { ...before, waitMs: Math.max(0, before.waitMs - durationMs) }
  return { ...analysis, verification, elapsedMs: elapsedMs + durationMs }
}

/** Takes the result of the run that `isVerificationDue` asked for, against `observedRelease`. */
export function observeVerification(
  attempt: Attempt,
  result: VerifyResult,
  settings: AnalysisSettings,
  context: AnalysisContext
): Attempt {
  const { analysis: before } = attempt
  const { verification } = before
  if (verification === null || !isVerificationDue(before)) return attempt
  const waitMs = verifyIntervalMs(before, settings)
  const run = { ...result, last: { ...verification, waitMs } }
  const analysis =
    observedRelease(attempt) === attempt.release
      ? verifyNewVersion(attempt, run, settings, withOldVersion(context, before, settings))
      : verifyOldVersion(before, run, settings, context)
  return {
    ...attempt,
    analysis: followQuestion(before, analysis, { durationMs: 0, context }, settings)
  }
}

type VerifyRun = VerifyResult & { readonly last: Verification }

function verifyNewVersion(
  { analysis: before, previous }: Attempt,
  { failure, isSkipped, last }: VerifyRun,
  settings: AnalysisSettings,
  context: AnalysisContext
): Analysis {
  if (isSkipped) return compareWithBaseline({ ...before, verification: null }, settings)
  const hasCommandPassed = failure === null
  const verification = { ...last, failure, result: hasCommandPassed ? 'passed' : 'failed' } as const
  const analysis = { ...before, verification }
  const isFirstInstall = previous === ''
  if (isFirstInstall && hasCommandPassed) return { ...enter(analysis, 'passed'), signal: null }
  if (before.state === 'measuring')
    return hasCommandPassed ? analysis : withFirstAnswer(regress(analysis, verifySignal), context)
  // A first install is not part of a rollout, so it only waits for a pass.
  if (isFirstInstall) return analysis
  return attributeWithoutRollback(
    analysis,
    hasCommandPassed ? 'recovered' : 'affected',
    settings,
    context
  )
}

function verifyOldVersion(
  before: Analysis,
  { failure, hasOwnCommand, last }: VerifyRun,
  settings: AnalysisSettings,
  context: AnalysisContext
): Analysis {
  const isAmbiguous = failure !== null && !hasOwnCommand
  const analysis = { ...before, verification: { ...last, isAmbiguous } }
  if (failure === null) return attribute(analysis, 'recovered', settings, context)
  if (before.state === 'verifying') return attribute(analysis, 'affected', settings, context)
  const isLasting = before.elapsedMs >= verifyOutageMs(analysis, settings)
  const oldVersion = isAmbiguous ? 'unclear' : 'fails'
  return judge(analysis, { oldVersion, course: isLasting ? 'lasting' : 'present' }, context)
}

/**
 * How long the old version may fail the command too before the next attempt. If that may be no outage,
 * the waits begin short, and together outlast an outage of two periods.
 */
function verifyOutageMs(analysis: Analysis, settings: AnalysisSettings): number {
  if (analysis.verification?.isAmbiguous !== true) return settings.periodMs
  return Math.min(settings.periodMs, ambiguousWaitsMs[countedAttempts(analysis) - 1] ?? 0)
}

const ambiguousWaitsMs = [2 * MINUTE, 4 * MINUTE, 10 * MINUTE, 15 * MINUTE, 2 * MINUTE]

/** An attempt keeps the limits of the one before it, since the old version has since had a backlog. */
function retriedActivity({ activity, confirmations }: Analysis): ActivityCheck | null {
  return activity === null || confirmations === 0 ? null : restartedWorkers(activity)
}

/**
 * Whether most requests still reach the version that was replaced, over keep-alive connections. The
 * few on new connections, such as a load balancer's health checks, must not use up the period.
 */
function isDraining(analysis: Analysis, oldSurplus: number): boolean {
  if (analysis.state === 'verifying') return oldSurplus < 0
  return analysis.state === 'measuring' && !usesSplit(analysis) && oldSurplus > 0
}

function regressionOf(analysis: Analysis): EarlierRegression | null {
  const { signal, route, ageMs, gross, baseline, control } = analysis
  if (signal === null) return null
  const wasOnOldRoutes = !isOnNewRoutes(analysis, [baseline, control])
  return { signal, route, ageMs, onsetMs: gross?.found?.onsetMs ?? null, wasOnOldRoutes }
}

/** Starts an attempt. `previous` is the analysis of the last attempt with the same release. */
export function beginAnalysis(
  previous: Analysis | null,
  baseline: Sample,
  settings: AnalysisSettings,
  start: Partial<
    Precedent &
      Pick<
        Analysis,
        | 'resources'
        | 'outputs'
        | 'activity'
        | 'oldWorkers'
        | 'declared'
        | 'gross'
        | 'earlierFaults'
        | 'replaced'
      > & {
        verifies: boolean
      }
  > = {}
): Analysis {
  const { isFirstStage = true, isFirstNode = true, resources = null, outputs = [] } = start
  const retried = previous?.state === 'retrying' ? previous : null
  // A node that accepted the release and then followed a halt has no regression to retry.
  const isContinued = previous !== null && previous.state !== 'failed' && !hasPassed(previous)
  const oldWorkers = retried?.oldWorkers ?? start.oldWorkers ?? null
  const analysis: Analysis = {
    state: 'measuring',
    method: 'split',
    ...nextAttempt(isContinued ? previous : noAttempts),
    confirmations: retried?.confirmations ?? 0,
    isFirstStage,
    isFirstNode,
    elapsedMs: 0,
    ageMs: 0,
    waitedMs: null,
    gross: start.gross ?? null,
    warmedUpMs: null,
    lastingSignal: retried !== null && retried.confirmations > 0 ? retried.lastingSignal : null,
    repeats: retried && regressionOf(retried),
    earlierFaults: retried?.earlierFaults ?? start.earlierFaults ?? [],
    watchMs: 0,
    windows: 0,
    baseline: retried?.baseline ?? baseline,
    ...(start.replaced && { replaced: start.replaced }),
    control: emptySample,
    canary: emptySample,
    recent: emptySample,
    evidence: new Map(),
    signal: null,
    route: null,
    resources,
    // The old version's history now includes what may have been an outage.
    outputs: retried?.outputs.length ? retried.outputs.map(restarted) : outputs,
    oldWorkers: oldWorkers && restartedWorkers(oldWorkers),
    question: null,
    wasUnanswered: retried !== null && retried.confirmations > 0 && retried.wasUnanswered,
    activity:
      retried?.signal === activitySignal ? retriedActivity(retried) : (start.activity ?? null),
    ...(retried?.cutOff && { cutOff: retried.cutOff }),
    coverage: noCoverage,
    declared: start.declared ?? null,
    verification: start.verifies === true ? beginVerification(retried) : null
  }
  // An unproven version is no control either.
  const isSplit =
    settings.splitPpm > 0 && settings.policy !== 'off' && start.replaced?.isProven !== false
  return isSplit ? analysis : compareWithBaseline(analysis, settings)
}

export function observeWindow(
  analysis: Analysis,
  window: AnalysisWindow,
  settings: AnalysisSettings,
  context: AnalysisContext
): Analysis {
  const { state, watchMs } = analysis
  if (state === 'measuring') return withFirstAnswer(measure(analysis, window, settings), context)
  if (hasPassed(analysis))
    return watchMs > 0 ? withFirstAnswer(watch(analysis, window, settings), context) : analysis
  if (state === 'regressed') return observeWithoutRollback(analysis, window, settings, context)
  const isRolledBack = state === 'verifying' || state === 'outage'
  return isRolledBack ? observeOldVersion(analysis, window, settings, context) : analysis
}
