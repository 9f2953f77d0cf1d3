/**
 * Handles a failure during the trial, the period after a handover in which a failure causes a rollback. A
 * member of a cluster also fails its probe whenever the cluster has no quorum or primary. So under
 * `maxUnavailable` the failure is pending (`held` in the code): the process keeps running and nothing is
 * reported, until the other members' answers show whose fault it is. `guard/outage.ts` has that rule.
 */
import { blameFailure, isProcessFailure, signalOf, type FailureRow } from '../failure-blame.ts'
import type { Reason } from '../failure-reasons.ts'
import { mainProcessState } from '../guard/app-state.ts'
import { pendingReason, runsOutageFix } from '../guard/member-failure.ts'
import type { CutoverState } from '../state.ts'
import type { StepBuilder } from '../step-builder.ts'
import { versionHealth } from '../version-health.ts'
import { beginRollback } from './rollback.ts'

/** Looks up the rule in `core/blame/` for a failure of the web process, and carries it out. */
export function failTrial(step: StepBuilder, reason: Reason): void {
  followInTrial(step, blameFailure(step.state, { tag: 'trial-failure', reason }), reason)
}

export function followInTrial(step: StepBuilder, row: FailureRow, reason: Reason): void {
  if (row.action !== 'wait') return endTrial(step, row, reason)
  step.follow(row)
  if (row.isHeld !== true) return
  step.failure({ kind: 'held', reason })
  resetStartCount(step)
}

/** Rolls back. `row` is logged only for an exit or a failed probe: other reasons name their own cause. */
function endTrial(step: StepBuilder, row: FailureRow, reason: Reason): void {
  beginRollback(step, 'rollBackOnFailure', reason, isProcessFailure(reason) ? row : undefined)
}

/** An outage can outlast any number of reboots, which must not add up to a crash loop. */
export function resetStartCount(step: StepBuilder): void {
  const { op, group } = step.state
  if (op === null || op.starts <= 1 || pendingReason(step.state) === null) return
  if (group?.sharesOutage === true || runsOutageFix(step.state))
    step.edge('updateOp', { ...op, starts: 1 })
}

/** The rule that ends the trial after a pending failure. Null until the other members' answers allow that. */
export function pendingTrialVerdict(state: CutoverState): FailureRow | null {
  if (pendingReason(state) === null) return null
  const hasCrashed =
    versionHealth(state).status === 'crashing' && mainProcessState(state) !== 'unready'
  const reason = hasCrashed ? 'crash-loop' : 'health'
  const row = blameFailure(state, { tag: 'held-failure', reason })
  return row.action === 'wait' ? null : row
}

/** Rolls back after the group's verdict. In an outage, a slow start is only another failed probe. */
export function rollBackPendingTrial(step: StepBuilder): boolean {
  const [reason, row] = [pendingReason(step.state), pendingTrialVerdict(step.state)]
  if (reason === null || row === null) return false
  const isOutage = step.state.group?.verdict === 'lasting' && signalOf(reason) === 'probe'
  endTrial(step, row, isOutage ? 'health' : reason)
  return true
}

/** Once the version works again, the verdict is void and the trial's time begins anew. */
export function endPendingFailure(step: StepBuilder): void {
  const { op, group } = step.state
  if (group === null || versionHealth(step.state).status !== 'working') return
  step.set({ group: { ...group, verdict: 'open' } })
  if (op === null || pendingReason(step.state) === null) return
  step.set({ op: { ...op, deadline: step.nowMs + op.warmMs + (op.warm ? 0 : op.observeMs) } })
  step.failure(null)
}
