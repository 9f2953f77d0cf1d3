/**
 * Runs the checks that `ota.json` declares on each window of measurements: the level and the progress of
 * readings (app metrics), and the test by peers. On a regression the node rolls back, and the same checks
 * test the old version. A trend is another node's reading as a multiple of its usual value, and reveals
 * fleet-wide changes. Rules (rows of the table of blame, first match wins) decide what follows.
 */
import { findRow, type Row } from '../../../../blame/blame.ts'
import * as json from '../../../../records/json-format.ts'
import { hasPassed, regress, type Analysis } from '../../analysis.ts'
import {
  actionOf,
  attribute,
  attributeWithoutRollback,
  judge,
  withFirstAnswer,
  type Recovery
} from '../../attribution.ts'
import {
  blameFor,
  goesBack,
  isIgnored,
  type AnalysisContext,
  type Conditions
} from '../../blame.ts'
import {
  describeRegression,
  findingName,
  isSameFinding,
  metricFinding,
  type Finding
} from '../../finding.ts'
import { awaitTest, noMembers } from '../../turns.ts'
import type { Check, CheckWindow } from '../check.ts'
import {
  beginDeclared,
  declaredFormat,
  followsReadings,
  hasOpenPause,
  noAnswers,
  startSlack,
  withoutMeaninglessLevels,
  type DeclaredChecks,
  type PeerAnswers,
  type WorseReading,
  unjudged
} from './checks.ts'
import { beginPeerCheck, isRoundDue, observeRound } from './peer-test.ts'
import {
  collectFacts,
  isLevel,
  judgeProgress,
  needsAnswers,
  unobserved,
  usualLagMs,
  wholePauseMs,
  type FactsWindow,
  type ProgressCheck
} from './progress-facts.ts'
import {
  boundedGraceMs,
  hasFallen,
  isClearlyWorse,
  isWorse,
  needsTrends,
  observeReading,
  onOldVersion,
  recentValue,
  sharedTrend,
  type ReadingCheck,
  type Trends
} from './readings.ts'
import {
  attributeStandstill,
  awaitOldRise,
  awaitRise,
  followStandstill,
  withEarlierStandstill,
  type Checked
} from './standstill.ts'
import { declaredNotes, describePeerFailure, describeProgress, describeReading } from './text.ts'

/** Its sample is of the version that serves. */
type DeclaredWindow = PeerAnswers &
  Conditions &
  Pick<FactsWindow, 'durationMs' | 'sample' | 'isBrief'>

function isExempt({ isFollower, context }: DeclaredWindow): boolean {
  return isFollower || context.isHotfix || context.isRollback
}

/** The trends of all nodes that have answered; null until they have had time. */
function allTrends({ trends, upgradedTrends = [] }: DeclaredWindow): readonly Trends[] | null {
  return trends && [...trends, ...upgradedTrends]
}

/** Adds a window to the time for which the node has reported the reading as worse. */
function aged(worse: WorseReading | null, durationMs: number): WorseReading | null {
  return worse && { ...worse, forMs: worse.forMs + durationMs }
}

/** Whether the signers have accepted the worse reading, by a `widen` issued since the node reported it. */
function isAccepted({ declared, confirmations }: Analysis, context: AnalysisContext): boolean {
  const worse = declared?.worse ?? null
  return worse !== null && confirmations === 0 && context.widenAgeMs <= worse.forMs
}

function withoutWorseReading(declared: DeclaredChecks): DeclaredChecks {
  const readings = declared.readings.filter(({ name }) => name !== declared.worse?.name)
  return { ...declared, readings, worse: null }
}

/** Call it after the checks have observed a window of the new version. Null if no reading is worse. */
function judgeWorseReading(
  analysis: Checked,
  seen: DeclaredWindow
): { readonly row: WorseReadingRow; readonly worse: WorseReading } | null {
  const { readings, worse: before } = analysis.declared
  const isStillWorse = ({ name, state }: ReadingCheck): boolean =>
    name === before?.name && state !== 'passed' && state !== 'shared'
  const check =
    readings.find(({ state }) => state === 'failed') ??
    readings.find(isStillWorse) ??
    readings.find((one) => isClearlyWorse(one, seen))
  if (check === undefined) return null
  const isListed = check.name === before?.name
  const row = findRow(worseReadingRows, {
    isExempt: isExempt(seen),
    isAccepted: isListed && isAccepted(analysis, seen.context),
    isLasting: check.state === 'failed',
    isUntestable: isUntestable(check, analysis, seen)
  })
  return {
    row,
    worse: (isListed && aged(before, seen.durationMs)) || { name: check.name, forMs: 0 }
  }
}

function isUntestable(
  { name, bad }: ReadingCheck,
  analysis: Analysis,
  seen: DeclaredWindow
): boolean {
  // Forged trends may delay a result, but not keep a node from reaching one.
  if (seen.areTrusted ? seen.context.canRollBack : !hasPassed(analysis)) return false
  const trend = sharedTrend(allTrends(seen) ?? [], name, bad)
  return trend === null ? hasPassed(analysis) : isWorse(trend, 1, bad)
}

export interface WorseReadingFacts {
  /** The release is a hotfix or a rollback, or the node is a follower, whose pass nobody awaits. */
  readonly isExempt: boolean
  /** The signers have widened the rollout since the node began to list the reading. */
  readonly isAccepted: boolean
  /** The reading has been worse for its grace time, and nodes on another release do not explain that. */
  readonly isLasting: boolean
  /**
   * One member cannot test the previous version for all, because this node cannot roll back or anyone can
   * claim to be a member. Nor does the node differ from the others that run the release.
   */
  readonly isUntestable: boolean
}

type WorseReadingRow = Row<WorseReadingFacts, 'compare' | 'continue' | 'test-previous' | 'hold'>

export const worseReadingRows: readonly WorseReadingRow[] = [
  {
    name: 'reading-without-suspension',
    when: { isExempt: true },
    action: 'compare',
    explanation:
      'Nothing waits for this pass, so after it the metric counts only if it differs from those of other nodes.'
  },
  {
    name: 'reading-accepted',
    when: { isExempt: false, isAccepted: true },
    action: 'continue',
    explanation: 'The signers have accepted the metric, so the node no longer compares it.'
  },
  {
    name: 'reading-stays-worse',
    when: { isExempt: false, isAccepted: false, isLasting: true, isUntestable: false },
    action: 'test-previous',
    explanation:
      'The metric stays worse, and no node on another release shows that the change is general, so one member tests the previous version.'
  },
  {
    name: 'reading-suspends-pass',
    when: {},
    action: 'hold',
    explanation:
      'The metric is clearly worse than before the upgrade, so the rollout does not complete, and no follower starts.'
  }
]

/** Null unless `ota.json` has `verify.peer` or a reading with `bad`. */
const format = json.struct({ declared: json.orNull(declaredFormat) })

declare module '../../analysis.ts' {
  interface CheckStates extends json.Infer<typeof format> {}
}

export const declaredCheck: Check<json.Infer<typeof format>> = {
  format,
  begin: ({ declaration: given, retried }, settings) => ({
    declared: given && beginDeclared(given.wanted, given.old, retried?.declared ?? null, settings)
  }),
  observe: (analysis, window) =>
    isChecked(analysis) ? checkDeclared(analysis, withAnswers(window)) : analysis,
  notes: ({ declared }) => declaredNotes(declared),
  isWatching: (analysis) => hasOpenPause(analysis) || followsReadings(analysis),
  needsShortWindows: followsReadings,
  end: ({ declared }) => ({ declared: declared && { ...declared, worse: null, isAwaited: false } }),
  regressions: {
    isOwn: ({ declared }) => Boolean(declared?.finding),
    follow: (analysis, window) =>
      isChecked(analysis) ? attributeDeclared(analysis, withAnswers(window)) : analysis,
    describe: ({ declared }, finding) => describeRegression(findingName(finding), declared?.finding)
  }
}

function isChecked(analysis: Analysis): analysis is Checked {
  return analysis.declared !== null
}

function withAnswers(window: CheckWindow): DeclaredWindow {
  return { ...window, ...(window.answers ?? noAnswers) }
}

interface Regression {
  readonly finding: Finding
  readonly text: string
}

export interface Questions {
  readonly testers: readonly string[]
  readonly trends: boolean
  /** The time between requests for the progress of other nodes; null if none is needed. */
  readonly progressEveryMs: number | null
}

/** What the node must ask other nodes now. */
export function questionsOf(analysis: Analysis): Questions {
  const { state, declared, watchMs } = analysis
  const isPeerFinding = analysis.finding?.kind === 'peer-test'
  const {
    peers = null,
    readings = [],
    progress = [],
    finding = null,
    oldVersionMs = null
  } = declared ?? {}
  const isOld = (state === 'verifying' || state === 'outage') && oldVersionMs !== null
  const isKept = state === 'regressed' && finding !== null
  const isJudging = state === 'measuring' || isKept || (isOld && !isPeerFinding)
  const isFollowed = hasPassed(analysis) && followsReadings(analysis)
  const isCompared = state === 'measuring' || isKept || watchMs > 0 || isFollowed
  const isTested = state === 'measuring' || (isPeerFinding && (isOld || isKept))
  return {
    testers:
      isTested && peers !== null && isRoundDue(peers)
        ? peers.testers.filter((key) => !peers.last.passed.includes(key))
        : [],
    trends: isCompared && readings.some((one) => needsTrends(one) || hasFallen(one)),
    progressEveryMs: isJudging ? (progress[0]?.spanMs ?? null) : watchedEveryMs(analysis, progress)
  }
}

/** All nodes are watched at once, and a slow chain is usually in a pause, so the watch asks seldom. */
function watchedEveryMs(analysis: Analysis, progress: readonly ProgressCheck[]): number | null {
  const isWatched = hasPassed(analysis) && (analysis.watchMs > 0 || hasOpenPause(analysis))
  return isWatched ? (progress.find(needsAnswers)?.graceMs ?? null) : null
}

/**
 * The grace time after a start, going by the nodes that have accepted the release. One of them may be
 * faulty or lying, so the longest time counts only while no other node names one.
 */
function startGraceOf({ isFirstNode }: Analysis, window: DeclaredWindow): number {
  const { progress, areTrusted, settings } = window
  // Among members, the reports show that no node has accepted it.
  if (isFirstNode && areTrusted) return 0
  const claims = (progress ?? []).filter(({ isControl, startMs }) => !isControl && startMs > 0)
  const [longestMs = 0, secondMs = longestMs] = claims
    .map(({ startMs }) => startMs)
    .toSorted((a, b) => b - a)
  return boundedGraceMs(startSlack * secondMs, settings)
}

/**
 * Whether the reading has stopped on other nodes too. That explains a low counter, or a missing gauge that
 * the app offers only from its first signature.
 */
function isStill(progress: readonly ProgressCheck[], level: ReadingCheck): boolean {
  return progress.some(
    ({ name, isGauge, value, isPauseShared, pauseMs, spanMs }) =>
      name === level.name && (!isGauge || value === null) && isPauseShared && pauseMs >= spanMs
  )
}

function observe(
  analysis: Checked,
  window: DeclaredWindow,
  extendWait = (check: ProgressCheck): ProgressCheck => awaitOldRise(check, window.settings)
): DeclaredChecks {
  const { declared, isFirstNode } = analysis
  const startGraceMs = startGraceOf(analysis, window)
  const seen = { ...window, isFirstNode, startGraceMs }
  const progress = declared.progress.flatMap((before) => {
    const { facts, others } = collectFacts(before, window)
    const check = withEarlierStandstill({ ...before, ...facts }, declared.progress)
    if (isLevel(facts)) return []
    return extendWait({ ...check, state: judgeProgress(check, { ...seen, others }) })
  })
  const readings = withoutMeaninglessLevels(declared.readings, progress).map((check) => {
    const gauge = progress.find(({ name, isGauge }) => name === check.name && isGauge)
    // The last height that a node signed can be zero until its first duty.
    const dutyMs = gauge === undefined ? 0 : check.graceMs + usualLagMs(gauge)
    const own = { ...seen, startGraceMs: Math.max(startGraceMs, dutyMs) }
    if (!window.areTrusted) return observeReading(check, own)
    if (isStill(progress, check)) return { ...observeReading(check, own), state: 'shared' as const }
    // The mean needs time to recover from a standstill.
    const hasResumed = isStill(declared.progress, check)
    return observeReading(hasResumed ? { ...check, unpassedMs: 0 } : check, own)
  })
  const peers = declared.peers && observeRound(declared.peers, window, window.settings)
  return { ...declared, readings, progress, peers }
}

/** Takes a window of the new version, while no regression is known. */
export function checkDeclared(before: Checked, seen: DeclaredWindow): Analysis {
  const { context } = seen
  const suspends = !isExempt(seen)
  const isBrief = context.isHotfix || !before.isFirstNode
  const window = { ...seen, isBrief, ...(!suspends && { trends: allTrends(seen) }) }
  const observed = observe(before, window, (check) => awaitRise(check, before, window, !suspends))
  const checks = {
    ...withoutUnreadable(observed, window),
    isAwaited: suspends && !context.isCompleted,
    ...(isIgnored('metric', context) && { readings: [], progress: [] }),
    ...(isIgnored('peer-test', context) && { peers: null })
  }
  const { row: answer, worse } = judgeWorseReading({ ...before, declared: checks }, window) ?? {}
  const listed = { ...checks, worse: suspends ? (worse ?? null) : null }
  const declared = answer?.action === 'continue' ? withoutWorseReading(listed) : listed
  const analysis = { ...before, declared, waitedMs: null }
  const fail = ({ finding, text }: Regression): Analysis =>
    withFirstAnswer(
      regress({ ...analysis, declared: { ...declared, finding: text, standstill: null } }, finding),
      context
    )
  if (declared.peers?.state === 'failed')
    return fail({ finding: { kind: 'peer-test' }, text: describePeerFailure(declared.peers) })
  const isDue = answer?.action === 'test-previous'
  const found = findRegression(analysis, { ...window, isDue })
  if (found === null) {
    const decided =
      worse || before.declared.worse ? { ...analysis, decidedBy: answer?.name } : analysis
    const confirmed = { ...decided, declared: { ...declared, unconfirmed: null } }
    return followStandstill(confirmed, { ...window, startGraceMs: startGraceOf(before, window) })
  }
  if (isDue && goesBack(fail(found), context))
    return awaitTurn({ ...before, declared }, window) ?? fail(found)
  const isUnconfirmedOnFollower = context.isCompleted
  const row = window.isFollower ? blameFor('metric', context, { isUnconfirmedOnFollower }) : null
  if (row?.action !== 'continue') return fail(found)
  const unconfirmed = `${findingName(found.finding)} looks worse on this follower (${found.text})`
  return { ...analysis, decidedBy: row.name, declared: { ...declared, unconfirmed } }
}

/** The analysis of a node that leaves the test of the old version to another member; null in its own turn. */
function awaitTurn(analysis: Checked, { durationMs, context }: DeclaredWindow): Analysis | null {
  const failed = analysis.declared.readings.filter(({ state }) => state === 'failed')
  const lastedMs = Math.max(...failed.map(({ unpassedMs }) => unpassedMs))
  const checkMs = Math.max(...failed.map(({ graceMs, spanMs }) => graceMs + spanMs))
  const symptom = { lastedMs, durationMs, checkMs }
  const { row, waiting } = awaitTest(analysis, symptom, context.members?.() ?? noMembers)
  return row.action === 'wait' ? waiting : null
}

/** A page that is too large for the node says nothing about the release, so its readings are not compared. */
function withoutUnreadable(declared: DeclaredChecks, { unread = [] }: PeerAnswers): DeclaredChecks {
  const { readings, progress, uncompared, faults } = declared
  const lost = unread.filter(
    ({ name, exceedsLimit }) =>
      exceedsLimit === true &&
      [...readings, ...progress].some((check) => check.name === name && check.state === 'failed')
  )
  const isKept = ({ name }: { readonly name: string }) => !lost.some((one) => one.name === name)
  return {
    ...declared,
    readings: readings.filter(isKept),
    progress: progress.filter(isKept),
    uncompared: [...uncompared, ...lost.map(({ name }) => name)],
    faults: [...lost.map((one) => ({ check: metricFinding(one), cause: one.cause })), ...faults]
  }
}

/** `isDue`: the table of blame wants the old version tested for a reading that stays worse. */
type JudgedWindow = DeclaredWindow & { readonly isDue: boolean }

function findRegression(analysis: Checked, window: JudgedWindow): Regression | null {
  const { readings, progress } = analysis.declared
  const worse = readings.find((check) => hasRegressed(check, analysis, window))
  const regression = (check: { readonly name: string }, text: string): Regression => {
    const cause = window.unread?.find(({ name }) => name === check.name)?.cause
    return { finding: metricFinding(check), text: cause === undefined ? text : `${text}: ${cause}` }
  }
  if (worse !== undefined) return regression(worse, describeReading(worse))
  const stalled = progress.find(({ state }) => state === 'failed')
  return stalled ? regression(stalled, describeProgress(stalled)) : null
}

function hasRegressed(check: ReadingCheck, analysis: Analysis, window: JudgedWindow): boolean {
  const { trends, areTrusted, context, settings } = window
  const { state, name, bad, unpassedMs, graceMs } = check
  if (state === 'failed' && !isExempt(window)) return window.isDue
  // The whole fleet is watched at once, so only a difference from other nodes is a finding.
  if (hasPassed(analysis) && analysis.declared?.unconfirmed === null)
    return state === 'failed' && sharedTrend(trends ?? [], name, bad) !== null
  if (state !== 'shared') return state === 'failed'
  const isBelieved = areTrusted || unpassedMs < (analysis.isFirstNode ? settings.periodMs : graceMs)
  return blameFor('metric', context, isBelieved ? { oldVersion: 'fails' } : {}).fault !== 'outage'
}

/** Takes a window after one of these checks has found a regression. */
function attributeDeclared(before: Checked, window: DeclaredWindow): Analysis {
  const { settings, context } = window
  const elapsedMs = before.elapsedMs + window.durationMs
  if (before.state === 'regressed') {
    const declared = observe(before, { ...window, trends: allTrends(window) })
    const result = resultOf(declared, before.finding)
    const next = attributeWithoutRollback(
      { ...before, declared, elapsedMs },
      result === 'untested' ? 'recovered' : recoveryOf(result),
      { settings, context: { ...context, failsOnOldNodes: result === 'shared' } }
    )
    if (next.finding !== null) return next
    return { ...next, declared: { ...declared, finding: null, standstill: null } }
  }
  const { oldVersionMs } = before.declared
  const checks = oldVersionMs === null ? forOldVersion(before.declared) : before.declared
  const declared = {
    ...observe({ ...before, declared: checks }, { ...window, trends: [] }),
    worse: aged(checks.worse, window.durationMs),
    oldVersionMs: (oldVersionMs ?? 0) + window.durationMs
  }
  const analysis = { ...before, declared, elapsedMs }
  if (before.state === 'outage' && isAccepted(analysis, context)) {
    const accepted = { ...analysis, declared: withoutWorseReading(declared) }
    return judge(accepted, { oldVersion: 'fails', isWaived: true }, context)
  }
  const afterStandstill = attributeStandstill(analysis, window)
  if (afterStandstill !== null) return afterStandstill
  const result = resultOf(declared, before.finding)
  const kind = before.finding?.kind === 'peer-test' ? 'peer-test' : 'metric'
  if (result === 'untested' || result === 'unknown' || isIgnored(kind, context))
    return judge(analysis, { oldVersion: 'unclear', course: 'lasting' }, context)
  // A slow chain can take longer than a period to show anything, and its check has a limit of its own.
  if (before.state === 'verifying' && awaitsRise(declared, before.finding))
    return { ...analysis, elapsedMs: before.elapsedMs }
  if (result === 'passed' || elapsedMs < settings.periodMs || before.state !== 'outage')
    return attribute(analysis, result === 'shared' ? 'affected' : recoveryOf(result), window)
  const next = judge(
    analysis,
    { oldVersion: 'fails', course: 'lasting', isDeclared: true },
    context
  )
  if (actionOf(next) !== 'new-readings') return next
  const readings = declared.readings.flatMap((check) => withNewUsual(check) ?? [])
  return { ...next, declared: { ...declared, readings } }
}

type CheckResult = ReadingCheck['state'] | ProgressCheck['state'] | 'untested'

const resultsWorstFirst: readonly CheckResult[] = [
  'failed',
  'shared',
  'unknown',
  'worse',
  'pending',
  'passed'
]

/** The result of the check behind `finding`. A reading with two checks must pass both. */
function resultOf(
  { peers, readings, progress }: DeclaredChecks,
  finding: Finding | null
): CheckResult {
  if (finding?.kind === 'peer-test') return peers?.state ?? 'untested'
  const rising = progress.filter(({ usual }) => usual.kind !== 'unproven')
  const checks = [...readings, ...rising].filter((check) =>
    isSameFinding(metricFinding(check), finding)
  )
  return (
    resultsWorstFirst.find((result) => checks.some(({ state }) => state === result)) ?? 'untested'
  )
}

function awaitsRise(declared: DeclaredChecks, finding: Finding | null): boolean {
  const isPending = (check: ProgressCheck): boolean =>
    isSameFinding(metricFinding(check), finding) && check.state === 'pending'
  return resultOf(declared, finding) === 'pending' && declared.progress.some(isPending)
}

function recoveryOf(result: CheckResult): Recovery {
  if (result === 'passed') return 'recovered'
  return result === 'failed' ? 'affected' : null
}

/** The old version must pass with the testers that failed, and do clearly better in a reading. */
function forOldVersion(declared: DeclaredChecks): DeclaredChecks {
  const { peers } = declared
  const readings = declared.readings.map(onOldVersion)
  const progress = declared.progress.map((check) => ({
    ...check,
    ...unobserved,
    ...unjudged,
    earlierPauseMs: check.name === declared.standstill ? wholePauseMs(check) : 0
  }))
  if (peers?.state !== 'failed') return { ...declared, readings, progress }
  const testers = peers.last.addressFailure === null ? peers.last.failed : peers.testers
  return { ...declared, readings, progress, peers: beginPeerCheck(testers, peers.graceMs) }
}

/** Makes the old version's present value the usual one, once it has stayed worse for a whole period. */
function withNewUsual(check: ReadingCheck): ReadingCheck | null {
  const usual = recentValue(check)
  if (check.state === 'passed') return check
  if (usual === null || (usual === 0 && check.bad === 'down')) return null
  return { ...check, usual, worst: usual }
}
