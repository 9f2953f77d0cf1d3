/**
 * Builds the reports that this node publishes about a rollout. An enrolment says that it joins an arm of a
 * stage: the canaries, which upgrade, or the baseline nodes, which do not. Outcomes follow at checkpoints
 * (fixed ages), each with a higher number `seq`. Only the k best-ranked nodes of an arm, its reporters,
 * publish. A `mark` says that an outcome is a measured pass, blocks the rollout (`held`) or is delayed.
 */
import { toHex } from '../../base/bytes.ts'
import { armOf, populationOf, type Arm } from '../../evidence/stage-plan.ts'
import { reporterRank } from '../../evidence/draws.ts'
import { stageLag } from '../../evidence/rollouts.ts'
import { checkpointsInBake } from '../../evidence/reports/rollout-evidence.ts'
import type { Cause, EvidenceBody, EvidenceDraft } from '../../records/evidence/types.ts'
import {
  analysisOutcome,
  hasBlockingFinding,
  isAbstaining,
  isAnalysing
} from '../progress/own-attempt.ts'
import { metricsOf } from '../plan/gate-extensions.ts'
import { isRollbackRelease } from '../plan/rollback-release.ts'
import { restartsBaseline } from './baseline-restart.ts'
import {
  checkpointMs,
  tallyOf,
  type RolloutContext,
  type RolloutPosition
} from '../progress/context.ts'
import { runsNewerRelease } from '../outcome/release-queue.ts'
import type { OwnUpgrade } from '../state/input.ts'
import { isUnderWay, type OwnEnrolment, type Run, type AnalysisMark } from '../state/memory.ts'
import { analysisSettings } from '../plan/analysis-settings.ts'
import { idleObservationMs, precedentOf } from '../progress/pace.ts'
import { egressQuestion, areFindingsAccepted } from '../progress/findings.ts'
import {
  allowsRetry,
  hasLastingHostFault,
  isOutcomeDeferred,
  isUnproven,
  reportedTries,
  blocksForFailure,
  hasUnexplainedFailure
} from './fault-attribution.ts'
import { hasYieldedTurn, hasUnjudgedFailure, mustWithdraw } from './withdrawal.ts'
import { checkpoints, checkpoint, reportSeq } from '../../evidence/reports/checkpoints.ts'
import { immediateTimes } from '../plan/immediate-plan.ts'
import {
  encodeResult,
  withdrawal,
  type Result,
  type EncodedResult
} from '../../evidence/reports/result.ts'

/** Evidence to publish, and the updated run that prevents publishing it twice. */
export interface EvidenceUpdate {
  readonly run: Run
  readonly evidence: readonly EvidenceDraft[]
}

export interface EnrolmentRequest {
  readonly arm: Arm
  readonly stage: number
  readonly position: RolloutPosition
}

/**
 * Enrols this node in one arm of a stage. The enrolment is always recorded, but published only if
 * the node was drawn as a reporter and the pool lacks k better-ranked reports.
 */
export function enrol(
  context: RolloutContext,
  run: Run,
  { arm, stage, position }: EnrolmentRequest
): EvidenceUpdate {
  const { input } = context
  if (run.enrolments.some((enrolled) => enrolled.stage === stage)) return { run, evidence: [] }
  const { stratum } = position
  const role = reporterRole(context, { arm, stage, position })
  const publishes = role === 'reporter'
  const dataMask = baselineMask(context)
  const isRestarted = arm === 'baseline' && role !== 'none' && restartsBaseline(context)
  const base: OwnEnrolment = {
    ...(dataMask === 0 ? {} : { dataMask }),
    arm,
    stage,
    stratum,
    enrolMs: input.nowMs,
    isReporter: publishes,
    seq: reportSeq.enrolment,
    isFinished: role === 'none',
    ...(isRestarted ? { restarts: true as const } : {})
  }
  const enrolled = role === 'reserve' ? { ...base, reserve: true } : base
  const evidence = publishes ? [draftEnrolment(context, enrolled)] : []
  return { run: { ...run, enrolments: [...run.enrolments, enrolled] }, evidence }
}

/**
 * Bit mask of the policy's metrics for which this node has a baseline. A rollback reports none,
 * because the gate would halt it for being slower than the rejected version.
 */
function baselineMask({ input, facts }: RolloutContext): number {
  const metrics = input.node.metrics ?? null
  if (metrics === null || isRollbackRelease(input.trustState, facts.known)) return 0
  const count = metricsOf(facts.rollout.policy)?.length ?? 0
  return metrics.before & ((1 << count) - 1)
}

/** Captures the metrics once, at the last checkpoint within the bake. */
function captureMetrics(
  context: RolloutContext,
  enrolled: OwnEnrolment,
  seq: number
): Pick<OwnEnrolment, 'metrics'> {
  const { dataMask = 0, stage } = enrolled
  if (dataMask === 0) return {}
  if (enrolled.metrics !== undefined) return { metrics: enrolled.metrics }
  const { rollout } = context.facts
  const last = checkpointsInBake(rollout, rollout.stagePlan.list[stage - 1]?.bakeMs ?? 0)
  if (seq < last) return {}
  const buckets = context.input.node.metrics?.buckets ?? []
  const metrics = Array.from({ length: 5 }, (_, metric) => metric)
    .filter((metric) => ((dataMask >> metric) & 1) === 1 && buckets[metric] !== undefined)
    // A metric whose readings stopped gets the worst value, in either arm.
    .map((metric) => ({ checkpoint: last - 1, metric, bucket: clamp(buckets[metric] ?? 32_767) }))
  return { metrics }
}

function clamp(bucket: number): number {
  return Math.max(-32_766, Math.min(32_767, bucket))
}

function draftEnrolment(
  context: RolloutContext,
  { arm, stage, stratum, dataMask = 0 }: OwnEnrolment
): EvidenceDraft {
  return draftEvidence(context, stage, 0, { tag: 'enrol', enrol: { arm, stratum, dataMask } })
}

/** Whether a node would report on a stage, or be in reserve for it, if it enrolled now. */
export function isReporter(context: RolloutContext, options: EnrolmentRequest): boolean {
  return reporterRole(context, options) !== 'none'
}

/** Whether the node is one of the k reporters, a reserve, or neither. */
function reporterRole(
  context: RolloutContext,
  options: EnrolmentRequest
): 'reporter' | 'reserve' | 'none' {
  const { arm, stage, position } = options
  const { facts, input } = context
  const planned = facts.rollout.stagePlan.list[stage - 1]
  if (planned === undefined || !mayReport(context, options)) return 'none'
  const rank = reporterRank(facts.rollout.draw, stage, input.self.nodeKey)
  const place = { stage, arm, stratum: position.stratum, rank }
  const isBelow = rank < (arm === 'canary' ? planned.canaryCutoff : planned.baselineCutoff)
  if (isBelow && input.pool.lacksReport(facts.hex, place)) return 'reporter'
  const [k, more] =
    arm === 'canary'
      ? [planned.maxCanaries, planned.maxCanariesWhenBlocked]
      : [planned.maxBaseline, planned.maxBaselineWhenBlocked]
  const isReserve =
    more > k &&
    rank < (arm === 'canary' ? planned.canaryCutoffWhenBlocked : planned.baselineCutoffWhenBlocked)
  return isReserve ? 'reserve' : 'none'
}

function mayReport(context: RolloutContext, { arm, stage, position }: EnrolmentRequest): boolean {
  const { input, facts } = context
  const { rollout } = facts
  const { nodeKey, member } = input.self
  const { member: membership, u, stratum } = position
  if (!member || membership === null) return false
  if (rollout.excluded.has(toHex(nodeKey))) return false
  // Peers know only the certified tier, so a node delayed by a higher local tier is not counted.
  const place = { u, population: populationOf(stratum), lag: stageLag(rollout, membership) }
  return armOf(rollout.stagePlan, stage, place) === arm
}

/** Builds the due outcomes for all of this node's enrolments in the rollout. */
export function reportOutcomes(context: RolloutContext, run: Run): EvidenceUpdate {
  const isQuiet = ({ isFinished, reserve, isReporter: publishes }: OwnEnrolment) =>
    isFinished && (reserve !== true || publishes || run.staged.reservesActive !== true)
  if (run.enrolments.every(isQuiet)) return { run, evidence: [] }
  let next = run
  const evidence: EvidenceDraft[] = []
  run.enrolments.forEach((enrolled, i) => {
    const outcomeOf = enrolled.arm === 'canary' ? canaryOutcome : baselineOutcome
    const update = enrolled.isFinished ? null : outcomeOf(context, next, enrolled)
    if (update !== null) next = applyUpdate(next, i, update)
    const current = next.enrolments[i] ?? enrolled
    const called = callUp(context, next, current)
    if (called !== null) next = applyUpdate(next, i, called)
    // Reserve reporters record outcomes without publishing them.
    evidence.push(...(called?.evidence ?? (current.isReporter ? (update?.evidence ?? []) : [])))
  })
  return { run: next, evidence }
}

function applyUpdate(run: Run, i: number, update: OutcomeUpdate): Run {
  const enrolled = run.enrolments.map((existing, j) => (i === j ? update.enrolment : existing))
  return { ...run, ...update.run, enrolments: enrolled }
}

/** During a block, a reserve reporter publishes its earlier enrolment and latest outcome. */
function callUp(context: RolloutContext, run: Run, enrolled: OwnEnrolment): OutcomeUpdate | null {
  if (run.staged.reservesActive !== true || enrolled.reserve !== true || enrolled.isReporter)
    return null
  const { arm, stage, stratum, seq, failed } = enrolled
  if (stage !== run.stage) return null
  const { input, facts } = context
  const rank = reporterRank(facts.rollout.draw, stage, input.self.nodeKey)
  const place = { stage, arm, stratum, rank, reservesActive: true }
  if (!input.pool.lacksReport(facts.hex, place)) return null
  const evidence = [draftEnrolment(context, enrolled)]
  const result: Result =
    failed === undefined
      ? markedResult(context, enrolled, 0)
      : { kind: 'failed', age: seq, failures: failed.tries, finding: failed.cause }
  if (seq > reportSeq.enrolment)
    evidence.push(draftOutcome(context, enrolled, encodeResult(result)))
  return { enrolment: { ...enrolled, isReporter: true }, evidence }
}

interface OutcomeUpdate {
  readonly enrolment: OwnEnrolment
  readonly evidence: readonly EvidenceDraft[]
  readonly run?: Partial<Run>
}

function canaryOutcome(
  context: RolloutContext,
  run: Run,
  enrolled: OwnEnrolment
): OutcomeUpdate | null {
  const { upgrade } = context.input.node
  const { facts } = context
  const isCounted = upgrade?.state === 'failed' && toHex(upgrade.release) === facts.hex
  const isStill = context.input.node.analysis?.blocksAtOnce === true && isHolding(context, enrolled)
  const isBlocking =
    isStill || egressQuestion(context) !== null || blocksForFailure(context, run, enrolled)
  const hold = !isCounted && isBlocking ? blockReport(enrolled) : null
  const delay = hold ?? dueDelayReport(context, enrolled)
  if (delay !== null) return recordSuccess(context, enrolled, delay, 0)
  if (upgrade === null || toHex(upgrade.release) !== facts.hex) {
    if (runsAwaitedRelease(context, run))
      return outcomeSince(context, enrolled, context.input.nowMs)
    if (enrolled.seq > reportSeq.enrolment || !enrolled.isReporter) return null
    if (hasUnjudgedFailure(context) || (!mustWithdraw(context) && !hasYieldedTurn(context)))
      return null
    const evidence = [draftOutcome(context, enrolled, encodeResult(withdrawal))]
    return { enrolment: { ...enrolled, seq: withdrawal.age }, evidence }
  }
  const isOwn = upgrade.resume === run.resume
  if (upgrade.state === 'failed') {
    return isOwn ? failedUpgradeOutcome(context, run, enrolled, upgrade) : null
  }

  // After a resume, age counts from the new enrolment and earlier attempts are ignored.
  const sinceMs = isOwn ? upgrade.startedMs : enrolled.enrolMs
  return checkpointOutcome(context, enrolled, { sinceMs, tries: isOwn ? upgrade.tries : 0 })
}

/**
 * Whether the node runs the release, and the rollout can still use its reports. If it has no record
 * of the upgrade, it has lost its journal, and observes the release from the beginning.
 */
function runsAwaitedRelease(context: RolloutContext, run: Run): boolean {
  const { superseded, aborted } = context.facts
  return isUnderWay(run) && !superseded && !aborted && runsHere(context)
}

function runsHere({ input: { node }, facts }: RolloutContext): boolean {
  return node.running !== null && toHex(node.running) === facts.hex
}

/** Allows one retry where a single node is decisive: small plans and first stages of up to four. */
function failedUpgradeOutcome(
  context: RolloutContext,
  run: Run,
  enrolled: OwnEnrolment,
  upgrade: OwnUpgrade
): OutcomeUpdate | null {
  const { input, facts } = context
  const { cause } = upgrade
  const tries = reportedTries(context, run, upgrade, enrolled)
  if (run.failedTries >= tries) {
    // The others must not wait for a second attempt that this host keeps preventing.
    const failure = { seq: enrolled.seq + 1, cause, tries }
    return hasLastingHostFault(context) ? recordFailure(context, enrolled, failure) : null
  }
  const ownKey = toHex(input.self.nodeKey)
  const isOnlyFailure = tallyOf(context).everFailed.every(({ hex }) => hex === ownKey)
  const memory = { failedMs: input.nowMs, failedTries: tries }
  const mayGoOn = isOnlyFailure || facts.rollout.rules.isPacedQueue
  const isFirst =
    tries === 1 && mayGoOn && enrolled.seq === reportSeq.enrolment && allowsRetry(context, run)
  if (isFirst) {
    const retry: Result = {
      kind: 'retrying',
      age: reportSeq.first,
      failures: tries,
      finding: cause
    }
    const evidence = [draftOutcome(context, enrolled, encodeResult(retry))]
    return { enrolment: { ...enrolled, seq: reportSeq.first }, evidence, run: memory }
  }
  const age = input.nowMs - upgrade.startedMs
  const seq = Math.min(reportSeq.last, Math.max(enrolled.seq, checkpointsPassed(context, age)) + 1)
  return { ...recordFailure(context, enrolled, { seq, cause, tries }), run: memory }
}

function baselineOutcome(
  context: RolloutContext,
  _: Run,
  enrolled: OwnEnrolment
): OutcomeUpdate | null {
  if (runsHere(context) || runsNewerRelease(context.input, context.facts))
    return { enrolment: { ...enrolled, isFinished: true }, evidence: [] }
  if (enrolled.restarts) return restartOutcome(context, enrolled)
  return checkpointOutcome(context, enrolled, { sinceMs: enrolled.enrolMs, tries: 0 })
}

/** A restarted baseline node's age counts from the restart, and a failed restart is a failure. */
function restartOutcome(context: RolloutContext, enrolled: OwnEnrolment): OutcomeUpdate | null {
  const { restarted = null } = context.input.node
  const isOwn = restarted !== null && restarted.atMs === (enrolled.sinceMs ?? restarted.atMs)
  if (isOwn && restarted.atMs >= enrolled.enrolMs && restarted.state === 'failed') {
    const age = context.input.nowMs - restarted.atMs
    const seq = Math.min(
      reportSeq.last,
      Math.max(enrolled.seq, checkpointsPassed(context, age)) + 1
    )
    return recordFailure(context, enrolled, { seq, cause: restarted.cause, tries: 1 })
  }
  if (enrolled.sinceMs !== undefined) return outcomeSince(context, enrolled, enrolled.sinceMs)
  if (restarted === null || restarted.atMs < enrolled.enrolMs) return null
  return outcomeSince(context, enrolled, restarted.atMs)
}

/** Counts the node's age from `startMs`, which the first call stores in the enrolment. */
function outcomeSince(
  context: RolloutContext,
  enrolled: OwnEnrolment,
  startMs: number
): OutcomeUpdate | null {
  if (enrolled.sinceMs !== undefined)
    return checkpointOutcome(context, enrolled, { sinceMs: enrolled.sinceMs, tries: 0 })
  const since = { ...enrolled, sinceMs: startMs }
  const update = checkpointOutcome(context, since, { sinceMs: since.sinceMs, tries: 0 })
  return update ?? { enrolment: since, evidence: [] }
}

/**
 * Reports only the latest checkpoint passed, which implies the earlier ones. In both arms, a crash
 * loop is reported immediately and bad health at the next checkpoint.
 */
function checkpointOutcome(
  context: RolloutContext,
  enrolled: OwnEnrolment,
  { sinceMs, tries }: { readonly sinceMs: number; readonly tries: number }
): OutcomeUpdate | null {
  const { input, wakeup } = context
  // Failing members must learn at once that the release is no fix, even if this app fails with them.
  const isFailing = runsHere(context) && input.node.canaryVerdict === 'failing'
  const hold = isFailing ? blockReport(enrolled) : null
  if (hold !== null) return recordSuccess(context, enrolled, hold, tries)
  if (isOutcomeDeferred(context, enrolled)) return null
  const { loopedMs = null, isBad = false } = input.node.health ?? {}
  const seq = checkpointsPassed(context, input.nowMs - sinceMs)
  if (loopedMs !== null && loopedMs > sinceMs) {
    const next = Math.min(reportSeq.last, Math.max(enrolled.seq, seq) + 1)
    return recordFailure(context, enrolled, { seq: next, cause: 'crash-loop', tries: tries + 1 })
  }
  for (const at of checkpoints.slice(seq)) wakeup.reached(sinceMs + checkpointMs(context, at))
  const isCanary = enrolled.arm === 'canary'
  const success = isCanary ? dueSuccessReport(context, enrolled, seq, sinceMs) : null
  const isCheckpoint = seq > enrolled.seq && seq >= firstReportSeq(context)
  const hasRegressed = isCanary && analysisOutcome(context) === 'fail'
  if (hasRegressed || (isBad && (isCheckpoint || success !== null))) {
    const failure = { seq: Math.max(seq, enrolled.seq + 1), tries: tries + 1 }
    return recordFailure(context, enrolled, { ...failure, cause: 'health' })
  }
  if (isCanary) return success && recordSuccess(context, enrolled, success, tries)
  if (!isCheckpoint) return null
  const update = recordSuccess(context, enrolled, { seq }, tries)
  return isSoonReplaced(context, enrolled, seq) ? { ...update, evidence: [] } : update
}

function recordSuccess(
  context: RolloutContext,
  enrolled: OwnEnrolment,
  { seq, mark }: SuccessReport,
  tries: number
): OutcomeUpdate {
  const metrics = captureMetrics(context, enrolled, seq)
  const next = { ...enrolled, ...metrics, seq, mark, isFinished: seq >= reportSeq.last }
  const outcome = encodeResult(markedResult(context, next, tries))
  return { enrolment: next, evidence: [draftOutcome(context, next, outcome)] }
}

function markedResult(
  context: RolloutContext,
  { arm, seq: age, mark }: OwnEnrolment,
  failures: number
): Result {
  if (mark === 'held') return { kind: 'doubt', age, failures }
  if (mark === 'analysing') return { kind: 'trying', age, failures }
  const abstains = arm === 'canary' && isAbstaining(context)
  return { kind: 'passed', age, failures, finding: mark ?? (abstains ? 'abstained' : 'healthy') }
}

/** A failure is a node's final outcome in a stage. */
function recordFailure(
  context: RolloutContext,
  enrolled: OwnEnrolment,
  { seq, cause, tries }: { readonly seq: number; readonly cause: Cause; readonly tries: number }
): OutcomeUpdate {
  const failure: Result = { kind: 'failed', age: seq, failures: tries, finding: cause }
  const evidence = [draftOutcome(context, enrolled, encodeResult(failure))]
  const unpublished = enrolled.reserve === true ? { failed: { cause, tries } } : {}
  return { enrolment: { ...enrolled, seq, isFinished: true, ...unpublished }, evidence }
}

function checkpointsPassed(context: RolloutContext, ageMs: number): number {
  return checkpoints.find((at) => checkpointMs(context, at) > ageMs) ?? reportSeq.last
}

export function draftOutcome(
  context: RolloutContext,
  enrolled: Pick<OwnEnrolment, 'arm' | 'stage' | 'stratum' | 'dataMask' | 'metrics'>,
  { seq, result, cause, tries }: EncodedResult
): EvidenceDraft {
  const { arm, stage, stratum, dataMask = 0, metrics = [] } = enrolled
  const outcome = { arm, stratum, dataMask, result, cause, tries, metrics }
  return draftEvidence(context, stage, seq, { tag: 'outcome', outcome })
}

export function draftEvidence(
  { facts }: RolloutContext,
  stage: number,
  seq: number,
  body: EvidenceBody
): EvidenceDraft {
  const { id, resume } = facts.rollout
  return { subject: id.slice(0, 16), stage, interval: resume, seq, ttlS: 0, body }
}

interface SuccessReport {
  readonly seq: number
  readonly mark?: AnalysisMark
}

/** The last report number that can block, since only a report with a higher number lifts a block. */
const lastBlockSeq = reportSeq.watch

/** The report that is due for a version that started at `sinceMs` and has reached `passed` checkpoints. */
function dueSuccessReport(
  context: RolloutContext,
  enrolled: OwnEnrolment,
  passed: number,
  sinceMs: number
): SuccessReport | null {
  // After a rollback, the old version's health says nothing about the release.
  if (!runsHere(context)) return null
  const outcome = analysisOutcome(context)
  if (outcome !== 'measured' && outcome !== 'unmeasured') return null
  if (isUnproven(context) || hasUnexplainedFailure(context)) return null
  const next = enrolled.seq + 1
  if (isHolding(context, enrolled)) {
    if (enrolled.mark === 'held') return null
    if (next <= lastBlockSeq) return { seq: next, mark: 'held' }
  }
  // No failure can follow the last report, so that waits until none could halt the rollout.
  const watchedMs = 4 * analysisSettings(context.facts.rollout.policy).watchMs
  const isTooEarly = passed === reportSeq.last && !context.wakeup.reached(sinceMs + watchedMs)
  const isEarly = outcome === 'measured' || wasObservedLongEnough(context, sinceMs)
  const reached = reachedSeq(context, isTooEarly ? reportSeq.watch : passed, isEarly)
  if (reached === 0) return null
  const verdict = context.input.node.canaryVerdict ?? 'passed'
  if (verdict !== 'passed') return verdict === 'waiting' ? null : blockReport(enrolled)
  const mark = outcome === 'measured' && !isAbstaining(context) ? 'measured' : undefined
  // An installation that has given up its place has used the number of the first pass.
  const isNews = mark !== enrolled.mark || followsWithdrawal(context)
  const seq = isNews ? Math.max(reached, next) : reached
  if (seq < next || seq > reportSeq.last) return null
  return mark === undefined ? { seq } : { seq, mark }
}

function followsWithdrawal(context: RolloutContext): boolean {
  const { input, facts } = context
  if (!facts.rollout.rules.isIntermittent) return false
  return tallyOf(context).withdrawn.some(({ hex }) => hex === toHex(input.self.nodeKey))
}

function blockReport({ arm, mark, seq }: OwnEnrolment): SuccessReport | null {
  const canBlock = arm === 'canary' && mark !== 'held' && seq < lastBlockSeq
  return canBlock ? { seq: seq + 1, mark: 'held' } : null
}

function isHolding(context: RolloutContext, { stage }: OwnEnrolment): boolean {
  const isOver = context.input.memory.runs[context.facts.hex]?.phase === 'completed'
  return hasBlockingFinding(context) && !isOver && !areFindingsAccepted(context, stage)
}

/** Whether a node that has nothing to measure has been observed for long enough. */
function wasObservedLongEnough(context: RolloutContext, sinceMs: number): boolean {
  const { rules } = context.facts.rollout
  if (rules.isImmediate) {
    const { pool, node, nowMs } = context.input
    const isFirst = rules.isHotfix && precedentOf(pool, context.facts.hex).isFirstNode
    if (!isFirst) return context.wakeup.reached(sinceMs + immediateTimes.provenMs)
    // After an exclusive handover, the app may take long to pass its first probe.
    const healthyMs = Math.max(sinceMs, nowMs - (node.healthyForMs ?? Infinity))
    return context.wakeup.reached(healthyMs + immediateTimes.firstProvenMs)
  }
  // The updater holds its result back for as long as it needs.
  if (rules.isIntermittent) return context.input.self.isInstallation === true
  if (!rules.isPacedQueue) return false
  return context.wakeup.reached(sinceMs + idleObservationMs(context))
}

/** The highest report number that the node may use so far, or 0. */
function reachedSeq(context: RolloutContext, passed: number, hasResult: boolean): number {
  const { isImmediate, isPacedQueue, isPaced, isIntermittent } = context.facts.rollout.rules
  if (hasResult && (isImmediate || isPacedQueue)) return Math.max(passed, reportSeq.closing)
  const seq = hasResult && (isPaced || isIntermittent) ? Math.max(passed, reportSeq.first) : passed
  if (seq < firstReportSeq(context)) return 0
  // The last node of a paced queue is observed no longer than the others.
  return isPacedQueue ? Math.max(seq, reportSeq.closing) : seq
}

/** In a queue, the first number is kept for a retry, a withdrawal or a delay. */
function firstReportSeq({ facts }: RolloutContext): number {
  return facts.rollout.rules.hasStages ? reportSeq.first : reportSeq.success
}

/**
 * Whether a baseline node's next report, which implies this one, follows long before its first is
 * overdue. Baseline nodes send most of a rollout's evidence, and plan `fast` has checkpoints seconds
 * apart.
 */
function isSoonReplaced(context: RolloutContext, { stage }: OwnEnrolment, seq: number): boolean {
  const { rollout } = context.facts
  if (seq >= checkpointsInBake(rollout, rollout.stagePlan.list[stage - 1]?.bakeMs ?? 0))
    return false
  const next = checkpoints[seq]
  return next !== undefined && checkpointMs(context, next) <= rollout.policy.time.reportMs / 2
}

/** Tells a small plan, shortly before it would skip this node, that its result takes longer. */
function dueDelayReport(
  context: RolloutContext,
  { seq, enrolMs }: OwnEnrolment
): SuccessReport | null {
  const { policy, rules } = context.facts.rollout
  if (rules.hasStages || seq > reportSeq.enrolment) return null
  if (!isAnalysing(context) && !isUnproven(context)) return null
  const { migrateMs, startMs, shadowMs } = policy.time
  const dueMs = enrolMs + checkpointMs(context, checkpoint.success) + migrateMs + startMs + shadowMs
  return context.wakeup.reached(dueMs) ? { seq: reportSeq.first, mark: 'analysing' } : null
}
