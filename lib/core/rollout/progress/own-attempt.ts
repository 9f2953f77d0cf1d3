/**
 * Tells what this node has done in a rollout, and how its canary analysis (the comparison with the old
 * version) affects its report and its next attempt to upgrade. An enrolment announces that the node takes its
 * turn, and a withdrawal gives the turn up. A `Run` is the node's stored state for the rollout.
 */
import { equal, type Bytes } from '../../base/bytes.ts'
import { spacingMs } from '../../blame/attempts.ts'
import { rulesOf } from '../../evidence/modes.ts'
import { checkpoint, reportSeq } from '../../evidence/reports/checkpoints.ts'
import { withdrawal } from '../../evidence/reports/result.ts'
import { sentences } from '../../records/released-sentences.ts'
import type { AnalysisState } from '../analysis/types.ts'
import { analysisSettings } from '../plan/analysis-settings.ts'
import { immediateTimes } from '../plan/immediate-plan.ts'
import { result, type CheckOutcome } from '../state/decision.ts'
import { includesId } from '../state/input.ts'
import type { OwnEnrolment, Run } from '../state/memory.ts'
import { checkpointMs, isInformed, tallyOf, type RolloutContext } from './context.ts'

export function canaryEnrolment(run: Run): OwnEnrolment | undefined {
  return run.enrolments.find(({ arm }) => arm === 'canary')
}

/** The report's number alone does not tell: a report on the analysis or a first failure can have it too. */
export function hasWithdrawn(run: Run): boolean {
  const own = canaryEnrolment(run)
  return own?.seq === withdrawal.age && own.mark === undefined && run.failedTries === 0
}

/** Whether the release has been started on this node, in this rollout or before a resume. */
export function hasStartedHere({ input: { node }, facts }: RolloutContext): boolean {
  const isThis = (id: Bytes | null | undefined): boolean => !!id && equal(id, facts.id)
  const traces = [node.running, node.analysis?.release, node.unexplained?.release]
  return includesId(facts.id, node.attempted) || traces.some(isThis)
}

/** Whether the node is a canary of this rollout that has run the release, or has failed with it. */
export function hasTried(context: RolloutContext, run: Run): boolean {
  const own = canaryEnrolment(run)
  if (own === undefined) return false
  return run.failedTries > 0 || own.mark !== undefined || hasStartedHere(context)
}

/**
 * Whether the node's turn has come and still lasts: it has tried the release, or the other nodes
 * keep a place for it because it has published an enrolment and has not withdrawn.
 */
export function keepsTurn(context: RolloutContext, run: Run): boolean {
  return hasTried(context, run) || (canaryEnrolment(run)?.isReporter === true && !hasWithdrawn(run))
}

/** The time between two attempts, which a quicker plan shortens. */
export function retryDelayMs(context: RolloutContext): number {
  const { input, facts } = context
  const { lastFailure: last } = input.node
  const isRuledOut = last?.isOldRestarted === true && equal(last.release, facts.id)
  const usualMs = facts.rollout.rules.isHotfix ? immediateTimes.retryMs : spacingMs.usual
  return Math.min(
    checkpointMs(context, checkpoint.first),
    isRuledOut ? spacingMs.afterRestart : usualMs
  )
}

/** Whether the release has failed here too recently for another attempt. */
function isTooSoonToRetry(context: RolloutContext): boolean {
  const { release, atMs = null } = context.input.node.lastFailure ?? {}
  if (release === undefined || atMs === null || !equal(release, context.facts.id)) return false
  return !context.wakeup.reached(atMs + retryDelayMs(context))
}

/** Nodes that enrol at the same moment must learn of each other before they install. */
export function hasClaimedPlace(context: RolloutContext, { enrolments }: Run): boolean {
  const { input, facts, wakeup } = context
  const enrolMs = enrolments.find(({ arm }) => arm === 'canary')?.enrolMs
  if (enrolMs === undefined) return false
  const hasWaited =
    input.self.shortLived === true || wakeup.reached(enrolMs + facts.rollout.policy.gate.settleMs)
  return hasWaited && isInformed(context, enrolMs)
}

/** What a node that runs the release may report about it. */
export function analysisOutcome(
  context: RolloutContext
): 'measured' | 'unmeasured' | 'pending' | 'fail' {
  const state = ownState(context)
  if (state !== null && isInDoubt(context)) return 'pending'
  if (state === 'passed') return 'measured'
  if (state === 'failed') return 'fail'
  // A result that nobody waits for can still halt the rollout. Every plan waits for `verify`.
  const isAwaited =
    !context.facts.rollout.rules.isImmediate ||
    context.input.node.analysis?.isRunningVerifyCommand === true
  const isSkipped = state === 'measuring' && !isAwaited
  const hasNoData = state === null || state === 'not-measured' || isSkipped
  return hasNoData && !requiresData(context) ? 'unmeasured' : 'pending'
}

/** Even a hotfix waits for workers or requests that may be failing, but only on its first node. */
function isInDoubt({ input, facts }: RolloutContext): boolean {
  const { analysis } = input.node
  if (analysis?.isCheckingWorkers !== true && analysis?.isFailing !== true) return false
  const { isImmediate, isHotfix } = facts.rollout.rules
  return !isImmediate || (isHotfix && analysis.isFirstNode === true)
}

/** Whether the analysis of the release is under way here, in any attempt. */
export function isAnalysing(context: RolloutContext): boolean {
  const state = ownState(context)
  if (state === null) return false
  return isInDoubt(context) || !['passed', 'not-measured', 'failed', 'inconclusive'].includes(state)
}

export function isAbstaining(context: RolloutContext): boolean {
  return ownState(context) !== null && context.input.node.analysis?.abstains === true
}

export function hasBlockingFinding(context: RolloutContext): boolean {
  return ownState(context) !== null && (context.input.node.analysis?.hold ?? null) !== null
}

/** Why a test of the old version keeps this node from another attempt, or null. */
export function oldVersionBlock(context: RolloutContext): CheckOutcome | null {
  const { input, facts } = context
  const { unexplained } = input.node
  if (unexplained?.isTestingOldVersion === true && equal(unexplained.release, facts.id))
    return result(
      false,
      'it did not work here, which an outage can cause too; the old version is being observed'
    )
  const state = ownState(context)
  if (state !== null && input.node.analysis?.awaitsOtherAttempt === true) {
    const text = `${sentences.rolledBack} a regression: another member makes the second attempt`
    return result(false, text, 'rolled-back')
  }
  if (state !== 'regressed' && state !== 'verifying' && state !== 'outage') return null
  const text = `${sentences.rolledBack} a regression: it is retried when the old version has recovered`
  return result(false, text, 'rolled-back')
}

/** Why the analysis, or a test of the old version, keeps this node from upgrading, or null. */
export function analysisBlock(context: RolloutContext): CheckOutcome | null {
  const { input, facts } = context
  const { running, hasBaseline } = input.node
  if (running === null || equal(running, facts.id)) return null
  const block = oldVersionBlock(context)
  if (block !== null) return block
  if (isTooSoonToRetry(context))
    return result(false, 'waiting to retry, so that one outage cannot fail both attempts')
  if (!requiresData(context) || hasBaseline?.(facts.rollout.policy) === true) return null
  const isCompleted = input.memory.runs[facts.hex]?.phase === 'completed'
  const isForced = includesId(facts.id, input.self.appliedNow)
  if (isCompleted || isForced) return null
  return result(false, 'the plan requires measurements, and the running version has too few')
}

/**
 * Whether a stage that has been blocked for too long should still wait for nodes whose analysis may be
 * pending: until their first report is overdue, or indefinitely if the plan requires data.
 */
export function awaitsAnalyses(context: RolloutContext, stage: number): boolean {
  const { facts, wakeup } = context
  const { policy } = facts.rollout
  if (!rulesOf(context).trustsReports) return false
  const dueMs = analysisSettings(policy).extendedMs + policy.time.reportMs
  return tallyOf(context)
    .canaries.filter(
      (reporter) => reporter.stage === stage && reporter.result.age === reportSeq.enrolment
    )
    .some(({ receivedMs }) => requiresData(context) || !wakeup.reached(receivedMs + dueMs))
}

export function requiresData({ facts }: RolloutContext): boolean {
  return (
    !facts.rollout.rules.isImmediate && analysisSettings(facts.rollout.policy).policy === 'require'
  )
}

function ownState({ input, facts }: RolloutContext): AnalysisState | null {
  const { analysis = null } = input.node
  return analysis !== null && equal(analysis.release, facts.id) ? analysis.state : null
}
