/**
 * Finds out whether an open rollout cannot go on unless someone acts. Such a stall is computed each
 * time and never stored, so it ends as soon as its cause does, for example when a host is repaired.
 */
import { equal } from '../../base/bytes.ts'
import { DAY } from '../../base/units.ts'
import { type Reporter } from '../../evidence/reports/reporter.ts'
import { analysisSettings } from '../plan/analysis-settings.ts'
import { checkEndorsement } from '../approval/endorsement.ts'
import { checkVotes, isVotedDown } from '../approval/vote-result.ts'
import { checkAttestations } from '../approval/authority-checks.ts'
import type { Run } from '../state/memory.ts'
import { mustWithdraw } from '../reporting/withdrawal.ts'
import {
  authorityCheckInput,
  stageAt,
  checkpointMs,
  reportDueMs,
  findSuspension,
  isManual,
  type RolloutContext
} from '../progress/context.ts'
import { failureWait } from '../state/rejections.ts'
import { haveTurnsPassed, isStageExhausted, withdrawnNodes } from '../progress/presence.ts'
import { exposureWait, membersAtLimit } from '../progress/exposure.ts'
import { findingWait } from '../progress/resource-hold.ts'
import { lacksRequiredShadow } from './shadow-phase.ts'
import {
  finalReportsAwaited,
  smallPlanProgress,
  type SmallPlanProgress
} from '../progress/small-plan-progress.ts'
import { stallBakes } from '../plan/defaults.ts'
import { isCensusOver, isGone, livenessOf } from '../state/liveness.ts'
import { checkpoint } from '../../evidence/reports/checkpoints.ts'
import { intermittentStall } from './intermittent-plan.ts'
import { rulesOf } from '../../evidence/modes.ts'
import { namedNodes } from '../state/node-names.ts'
import type { Wait } from '../state/wait.ts'

/** How long a rollout waits for an approval that has no deadline of its own. */
const approvalWaitMs = DAY

const openPhases: ReadonlySet<Run['phase']> = new Set([
  'waiting',
  'shadow',
  'filling',
  'baking',
  'hold'
])

/** Why the rollout has stalled, or null. A pause, a brake and a start time are not stalls. */
export function findStall(context: RolloutContext, run: Run): Wait | null {
  const { facts, wakeup } = context
  const { policy } = facts.rollout
  if (!openPhases.has(run.phase) || facts.aborted || facts.superseded) return null
  if (policy.mode.level === 'notify') return null
  const refusal = refusalReason(context)
  if (refusal !== null) return refusal
  if (run.phase === 'waiting' || run.suspension) {
    const sinceMs = Math.max(run.suspension?.sinceMs ?? run.seenMs, policy.time.startAtMs)
    const missing = missingApproval(context, run)
    const hasDeadline = missing === null || !checkVotes(context.input, facts.hex, policy).ok
    return !hasDeadline && wakeup.reached(sinceMs + approvalWaitMs) ? missing : null
  }
  const { hasStages, isIntermittent, trustsReports } = rulesOf(context)
  if (isIntermittent) return intermittentStall(context)
  if (run.phase === 'hold' && !trustsReports) return null
  const finding = findingWait(context)
  if (finding !== null && run.heldSinceMs !== null)
    return wakeup.reached(run.heldSinceMs + 4 * checkpointMs(context, checkpoint.success))
      ? finding
      : null
  const exposed = membersAtLimit(context, run)
  if (exposed.length > 0 && exposed.every((node) => isResultLost(context, run, node)))
    return exposureWait(context, run)
  const reason = hasStages ? stagedPlanStall(context, run) : smallPlanStall(context, run)
  return reason === null || isRejoining(context, run) ? null : reason
}

/** What the rollout lacks other than time and the end of a pause or brake, or null. */
export function missingApproval(context: RolloutContext, run: Pick<Run, 'phase'>): Wait | null {
  const { input, facts, wakeup } = context
  const { startAtMs } = facts.rollout.policy.time
  if (startAtMs > input.nowMs && !wakeup.reached(startAtMs)) return null
  const cause = findSuspension(context)
  if (cause !== null) return isManual(cause) ? null : cause
  const needsWiden = stageAt(context, 1)?.approve === 1 && facts.widenTo < 1
  return run.phase === 'waiting' && needsWiden ? { kind: 'widen', stage: 1 } : null
}

/** A precondition that has failed, as opposed to one that is not met yet. */
function refusalReason({ input, facts, wakeup }: RolloutContext): Wait | null {
  const { hex, invalid, rollout } = facts
  const { policy } = rollout
  if (invalid !== null) return { kind: 'condition', text: invalid }
  if (isVotedDown(input, hex, policy))
    return { kind: 'condition', text: checkVotes(input, hex, policy).text }
  const endorsed = checkEndorsement(input, hex, policy)
  if (!endorsed.ok && input.pool.endorsement(hex, input.nowMs).state !== 'missing')
    return { kind: 'condition', text: endorsed.text }
  const attested = checkAttestations(authorityCheckInput(input), facts)
  if (!attested.ok && attested.code === 'ATTEST_CONFLICT')
    return { kind: 'condition', text: attested.text }
  const { endAtMs } = policy.time
  return endAtMs > 0 && wakeup.reached(endAtMs) ? { kind: 'end-time' } : null
}

/** Peers learn of a repair only from the node's next report, but the node itself knows at once. */
function isRejoining(context: RolloutContext, run: Run): boolean {
  const { nodeKey } = context.input.self
  const hasWithdrawn = withdrawnNodes(context, run).some(({ key }) => equal(key, nodeKey))
  return hasWithdrawn && !mustWithdraw(context)
}

function smallPlanStall(context: RolloutContext, run: Run): Wait | null {
  const { input, facts, wakeup } = context
  const progress = smallPlanProgress(context, run)
  const { inFlight, retrying, good, required, waiting } = progress
  const busy = [...retrying, ...inFlight]
  if (busy.length > 0) return overdueReason(context, busy)
  if (required.length === 0) {
    const awaited = finalReportsAwaited(context, progress).filter(isAgedFromEnrolment)
    const reason =
      good.length === 0 ? noCanaryReason(context, run, progress) : overdueReason(context, awaited)
    if (reason !== null) return reason
  }
  const enrolledMs = input.pool.reporters(facts.hex).map(({ receivedMs }) => receivedMs)
  const dueMs = Math.max(run.startMs, ...enrolledMs) + facts.rollout.policy.plan.fillWithinMs
  if (!wakeup.reached(dueMs)) return null
  return waiting.length === 0
    ? { kind: 'success' }
    : { kind: 'not-installed', nodes: namedNodes(input, waiting) }
}

/** A node that withdrew may have upgraded long after its enrolment. */
function isAgedFromEnrolment(node: Reporter): boolean {
  return !node.reports.some(({ result }) => result.kind === 'withdrawn')
}

/** Every node has had its attempt, and none succeeded. A held node may still make one. */
function noCanaryReason(
  context: RolloutContext,
  run: Run,
  { withdrawn, silent, failed, waiting, members }: SmallPlanProgress
): Wait | null {
  const isCounted = members >= context.facts.rollout.policy.plan.members
  if (!isCounted && !isCensusOver(context, run)) return null
  if (waiting.some(({ hex }) => !withdrawn.some((node) => node.hex === hex))) return null
  if (silent.length > 0) return overdueReason(context, silent)
  if (failed.length > 0) return failureWait(context.input, failed)
  return withdrawalReason(context, withdrawn)
}

function stagedPlanStall(context: RolloutContext, run: Run): Wait | null {
  const { input, facts, wakeup } = context
  if (run.phase === 'shadow')
    return lacksRequiredShadow(context, run) ? { kind: 'required-shadow' } : null
  if (run.phase === 'filling') {
    const withdrawn = withdrawnNodes(context, run)
    const hasCanary = (input.pool.aggregate(facts.hex).stages[run.stage]?.canaries ?? 0) > 0
    const isOut = (): boolean =>
      isStageExhausted(context, run) || (!hasCanary && haveTurnsPassed(context, run))
    // A solo canary opens the stage, whose other nodes then decide whether it fills.
    if (withdrawn.length > 0 && !(run.staged.solo && hasCanary) && isOut())
      return withdrawalReason(context, withdrawn)
    const isLate = wakeup.reached(run.startMs + facts.rollout.policy.plan.fillWithinMs)
    return isLate ? { kind: 'unfilled', stage: run.stage } : null
  }
  if (run.heldSinceMs === null || !rulesOf(context).trustsReports) return null
  // Only a plan that requires measurements holds for this long.
  const holdMs = stallBakes * (stageAt(context, run.stage)?.bakeMs ?? 0) + overdueMs(context)
  return wakeup.reached(run.heldSinceMs + holdMs) ? { kind: 'required-measurements' } : null
}

function withdrawalReason({ input }: RolloutContext, nodes: readonly Reporter[]): Wait | null {
  return nodes.length === 0 ? null : { kind: 'cannot-run', nodes: namedNodes(input, nodes) }
}

function overdueReason(context: RolloutContext, nodes: readonly Reporter[]): Wait | null {
  const { input, wakeup } = context
  const isOverdue = ({ receivedMs }: Reporter) => wakeup.reached(receivedMs + overdueMs(context))
  if (nodes.length === 0 || !nodes.every(isOverdue)) return null
  return { kind: 'overdue', nodes: namedNodes(input, nodes) }
}

/** A node that is gone is not given the time for a repeated analysis. */
function isResultLost(context: RolloutContext, run: Run, node: Reporter): boolean {
  const dueMs = isGone(livenessOf(context, run, node))
    ? reportDueMs(context, checkpoint.success)
    : overdueMs(context)
  return context.wakeup.reached(node.receivedMs + dueMs)
}

/** The time after its enrolment by which a node has a result, even after a repeated analysis. */
function overdueMs(context: RolloutContext): number {
  return (
    reportDueMs(context, checkpoint.closing) +
    2 * analysisSettings(context.facts.rollout.policy).extendedMs
  )
}
