/**
 * Runs a node's canary analysis: records each window (time slice) of measurements, begins an attempt whenever
 * a release is installed, and gives the windows to the checks. The daemon, the updater and the simulator
 * supply the inputs, and roll back while the state is `regressed`. A version is proven once it has passed
 * here or its rollout has completed; the baseline comes from the last proven one.
 */
import { cached, memoize } from '../../base/memoize.ts'
import type { NodeImpact } from '../../records/node-pace.ts'
import { nextAttempt, noAttempts } from '../../blame/attempts.ts'
import { unmatchedRoute, type ScheduledJobs } from '../../records/measurement.ts'
import { minRequests, type AnalysisSettings } from '../plan/analysis-settings.ts'
import {
  asksAboutRegression,
  enter,
  hasPassed,
  isUndecided,
  noCoverage,
  usesSplit,
  type Analysis,
  type CheckStates,
  type EarlierRegression,
  type Precedent,
  unmeasured
} from './analysis.ts'
import { afterRollback, awaitsOldVersion, followOutage, hasNewBaseline } from './attribution.ts'
import {
  recordSample,
  samplesOf,
  surveyOf,
  withLaterRoutesBroken,
  withoutLaterRoutes,
  withPresent,
  recordBlock
} from './baseline.ts'
import {
  blameFor,
  blameSignalOf,
  isIgnored,
  lastingRow,
  type AnalysisContext,
  type Conditions
} from './blame.ts'
import type { AttemptStart, CheckWindow } from './checks/check.ts'
import type { Declaration, PeerAnswers } from './checks/declared/checks.ts'
import { noMovements, withMovements, type Movements } from './checks/declared/usual-progress.ts'
import {
  beginChecks,
  blockReasonOf,
  checks,
  describeFinding,
  endChecks,
  observeChecks,
  regressionsOf
} from './checks/list.ts'
import { type Activities, activityBlockMs, addActivities } from './checks/processes/idle-workers.ts'
import { isOnNewRoutes, withoutPaths } from './checks/requests/failure-scopes.ts'
import { compareWithBaseline } from './checks/requests/measuring.ts'
import { isVerificationDue, withVerifyResult, type VerifyResult } from './checks/verify.ts'
import {
  comparedHistories,
  earlierFaultsOf,
  hasKeptBaseline,
  provenBaseline,
  type Measurements,
  type PlannedUpgrade,
  type Versions
} from './kept-baseline.ts'
import { replacedVersion, wasWorse, withOldVersion, withRequests } from './replaced-version.ts'
import { emptySample, userOutcomes, type Sample } from './sample.ts'
import { isConfirmedElsewhere, noMembers } from './turns.ts'
import { type Usage, addUsage, noUsage } from './usage.ts'
import { withCoverage } from './view.ts'

/** Opens, ages or closes the question to the signers about a regression. Call it after each update. */
function followQuestion(
  before: Analysis,
  analysis: Analysis,
  window: Conditions & { readonly durationMs: number }
): Analysis {
  const { durationMs, settings } = window
  const asked = before.state === 'regressed' ? before.question : null
  // A finding against a rollback is listed in any case, and has no answer.
  if (analysis.state !== 'regressed' || window.context.isRollback)
    return asked === null ? analysis : { ...analysis, question: null }
  const context = withOldVersion(analysis, window)
  const signal = blameSignalOf(analysis)
  const ageMs = asked === null ? 0 : asked.ageMs + durationMs
  const hasReturned = analysis.confirmations > 0 && signal === 'new-paths'
  const symptom = hasReturned && ageMs < settings.periodMs ? 'returned' : 'lasting'

  const { name, action } = blameFor(signal, context, { symptom })
  if (action !== 'ask') return asked ? { ...analysis, decidedBy: name, question: null } : analysis
  if (context.isAnswered === true)
    return accept(analysis, blameFor(signal, context, { isWaived: true }).name)
  const limitMs = lastingRow(signal, context).action === 'ask' ? null : settings.periodMs
  const text = `${describeFinding(analysis)}, ${reasonOf(analysis, context)}`
  return { ...analysis, decidedBy: name, question: { text, isGuess: true, ageMs, limitMs } }
}

function reasonOf({ replaced, finding }: Analysis, context: AnalysisContext): string {
  if (replaced === undefined || context.isOldVersionNoBetter !== true) {
    if (context.hasReturnedOnNewRoutes === true)
      return 'on a new route that has also worked, so that a service may be at fault'
    if (context.isHotfix && context.mayBeUsual === true)
      return 'and the node does not go back from a hotfix to see whether that is usual'
    return context.isGross === true || finding?.kind !== 'new-paths'
      ? 'and the node cannot roll back to test the previous version'
      : 'which a crawler can cause too'
  }
  return wasWorse(replaced)
    ? 'but the previous version failed more requests'
    : 'as on the previous version, which never passed'
}

/** Passes a release whose regression the signers accept. No watch follows, since it would find that again. */
function accept(analysis: Analysis, decidedBy: string): Analysis {
  const ended = { declared: null, verification: null, finding: null, route: null }
  return { ...enter(endChecks(analysis), 'passed'), ...ended, decidedBy }
}

export interface Upgrade extends Versions {
  /** Differs between two upgrades to the same release. */
  readonly id: number
}

export interface Attempt extends Upgrade {
  readonly analysis: Analysis
}

/** All that a node keeps for its analyses. */
export interface Canary extends Measurements {
  /** Absent until the app has offered a reading. */
  readonly movements?: Movements
  readonly attempt: Attempt | null
  /** For the node's status only. It names its release by the whole id. */
  readonly impact?: NodeImpact
  /** The members whose `verify.peer` passed just before the upgrade to a release. */
  readonly testers?: { readonly release: string; readonly keys: readonly string[] }
}

export const emptyCanary: Canary = { history: [], usage: [], activities: [], attempt: null }

export interface Installation extends Partial<Pick<ScheduledJobs, 'workingJobs'>> {
  readonly running: string | null
  /** The upgrade that installed the running version, if there was one and its plan is known. */
  readonly upgrade: (Upgrade & PlannedUpgrade) | null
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
export interface TrafficWindow extends Partial<Pick<ScheduledJobs, 'jobRuns'>> {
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
  for (const [release, sample] of window.samples)
    history = recordSample(history, release, sample, nowMs)
  for (const [release, used] of window.usage ?? [])
    usage = recordBlock(usage, { release, fromMs: nowMs }, (sum) => addUsage(sum ?? noUsage, used))
  for (const [release, done] of window.activities ?? []) {
    const add = (sums: Activities | null): Activities => addActivities(sums, done)
    activities = recordBlock(activities, { release, fromMs: nowMs }, add, activityBlockMs)
  }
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
  return { ...attempt, analysis: enter(endChecks(analysis), analysis.state) }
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
  const worked = samplesOf(past.activities, reference)
  const old = {
    blocks: samplesOf(recent.history, upgrade.previous),
    provenBlocks: proven?.history.map(({ sample }) => sample),
    movements: canary.movements ?? noMovements,
    checks: attempt?.release === upgrade.previous ? attempt.analysis.declared : null
  }
  const analysis = beginAnalysis(last && { ...last, baseline }, baseline, settings, {
    ...precedent,
    earlierFaults: earlierFaultsOf(atBeginning, reference, settings),
    replaced: replacedVersion(
      canary,
      upgrade.previous,
      { before: withoutLaterRoutes(now.present, earlier), usual: then.lasting },
      proven
    ),
    inputs: {
      isCompared: isCompared && upgrade.previous !== '',
      isUnmeasured: userOutcomes(then.usual).good < minRequests,
      usage: samplesOf(past.usage, reference),
      activities: worked,
      workingJobs: (isCompared && installation.workingJobs) || [],
      verifies,
      declaration: declaration && { wanted: declaration, old }
    }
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
  return hasPassed(analysis) && checks.some((check) => check.isWatching?.(analysis))
}

/** The time until the next window is due, or null if the analysis needs no more. */
export function nextWindowMs(analysis: Analysis, settings: AnalysisSettings): number | null {
  if (isUndecided(analysis)) return settings.windowMs
  if (!isWatching(analysis)) return null
  const isUrgent =
    blockReasonOf(analysis) !== null ||
    analysis.waitedMs !== null ||
    checks.some((check) => check.needsShortWindows?.(analysis, settings))
  return isUrgent ? settings.windowMs : settings.watchWindowMs
}

/** The version whose windows the analysis waits for. */
export function observedRelease({ release, previous, analysis }: Attempt): string {
  return awaitsOldVersion(analysis) ? previous : release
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
  const given = { ...window, settings }
  const context = withOldVersion(counted.analysis, given)
  const narrowed = withoutIgnoredSignals({ settings, context })
  const checked = runChecks(counted, { ...window, context }, narrowed)
  const followed = followOutage(checked, { settings, context })
  const analysis = followQuestion(attempt.analysis, followed, given)
  return analysis === attempt.analysis ? attempt : { ...attempt, analysis }
}

/** The signals of a baseline are cached by the identity of the settings. */
const narrowedSettings = memoize(
  (_settings: AnalysisSettings) => new Map<string, AnalysisSettings>()
)

function withoutIgnoredSignals({ settings, context }: Conditions): AnalysisSettings {
  const ignoredKinds = (['refusals', 'latency', 'new-paths'] as const).filter((kind) =>
    isIgnored(kind, context)
  )
  if (ignoredKinds.length === 0) return settings
  return cached(narrowedSettings(settings), ignoredKinds.join(), () => ({
    ...settings,
    ignoredKinds
  }))
}

function runChecks(attempt: Attempt, traffic: JudgedWindow, settings: AnalysisSettings): Analysis {
  const { analysis } = attempt
  const intervalMs = nextWindowMs(analysis, settings)
  if (intervalMs === null) return analysis
  const old = traffic.samples.get(attempt.previous) ?? emptySample
  const all = traffic.samples.get(attempt.release) ?? emptySample
  const sample = withoutPaths(all, analysis.gross?.oldBugs ?? [])
  // A stalled daemon must not use up the period in a few windows.
  const maxMs = isDraining(analysis, old.requests - all.requests) ? 0 : 1.5 * intervalMs
  const serving = observedRelease(attempt)
  const window: CheckWindow = {
    durationMs: Math.min(traffic.durationMs, maxMs),
    wholeMs: traffic.durationMs,
    old,
    new: sample,
    sample: serving === attempt.release ? sample : old,
    usage: traffic.usage?.get(serving),
    activities: traffic.activities?.get(serving),
    jobRuns: traffic.jobRuns?.filter(({ release }) => release === serving) ?? [],
    hasOldWorkers: traffic.hasOldWorkers === true,
    answers: traffic.answers,
    isConfirmed: () => isConfirmedElsewhere(analysis, traffic.context.members?.() ?? noMembers),
    context: traffic.context,
    settings
  }
  return analysis.finding === null
    ? observeChecks({ ...analysis, ageMs: analysis.ageMs + window.durationMs }, window)
    : regressionsOf(analysis).follow(analysis, window)
}

/** Takes the result of the run that `isVerificationDue` asked for, against `observedRelease`. */
export function observeVerification(
  attempt: Attempt,
  result: VerifyResult,
  settings: AnalysisSettings,
  context: AnalysisContext
): Attempt {
  if (!isVerificationDue(attempt.analysis)) return attempt
  const window = { durationMs: 0, settings, context }
  const verified = withVerifyResult(attempt, result, window)
  return { ...attempt, analysis: followQuestion(attempt.analysis, verified, window) }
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
  const { finding, route, ageMs, gross, baseline, control } = analysis
  if (finding === null) return null
  const wasOnOldRoutes = !isOnNewRoutes(analysis, [baseline, control])
  return { finding, route, ageMs, onsetMs: gross?.found?.onsetMs ?? null, wasOnOldRoutes }
}

interface Start extends Partial<Precedent & Pick<Analysis, 'earlierFaults' | 'replaced'>> {
  /** A check does not run without its inputs, unless it is given a state. */
  readonly inputs?: Partial<AttemptStart>
  readonly states?: Partial<CheckStates>
}

const noInputs: Omit<AttemptStart, 'retried'> = {
  isCompared: false,
  isUnmeasured: false,
  usage: [],
  activities: [],
  workingJobs: [],
  verifies: false,
  declaration: null
}

/** Starts an attempt. `previous` is the analysis of the last attempt with the same release. */
export function beginAnalysis(
  previous: Analysis | null,
  baseline: Sample,
  settings: AnalysisSettings,
  start: Start = {}
): Analysis {
  const { isFirstStage = true, isFirstNode = true } = start
  const retried = previous?.state === 'retrying' ? previous : null
  // A node that accepted the release and then followed a halt has no regression to retry.
  const isContinued = previous !== null && previous.state !== 'failed' && !hasPassed(previous)
  const analysis: Analysis = {
    ...unmeasured,
    method: 'split',
    ...nextAttempt(isContinued ? previous : noAttempts),
    confirmations: retried?.confirmations ?? 0,
    isFirstStage,
    isFirstNode,
    ageMs: 0,
    lastingFinding: retried !== null && retried.confirmations > 0 ? retried.lastingFinding : null,
    repeats: retried && regressionOf(retried),
    earlierFaults: retried?.earlierFaults ?? start.earlierFaults ?? [],
    baseline: retried?.baseline ?? baseline,
    ...(start.replaced && { replaced: start.replaced }),
    question: null,
    wasUnanswered: retried !== null && retried.confirmations > 0 && retried.wasUnanswered,
    coverage: noCoverage,
    ...beginChecks({ ...noInputs, ...start.inputs, retried }, settings),
    ...start.states
  }
  // An unproven old version is not fit for comparison, so it gets no share of the traffic.
  const isSplit =
    settings.splitPpm > 0 && settings.policy !== 'off' && start.replaced?.isProven !== false
  return isSplit ? analysis : compareWithBaseline(analysis, settings)
}
