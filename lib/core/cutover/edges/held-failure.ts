/**
 * A member of a cluster fails its probe whenever the cluster has no quorum or no primary. Under
 * `maxUnavailable`, such a failure is therefore held: the process keeps running, and nothing is
 * reported, until the group's answers show whose fault it is. `guard/outage.ts` has that rule.
 */
import type { Reason } from '../failure-reasons.ts'
import { heldReason, runsOutageFix } from '../guard/member-failure.ts'
import type { StepBuilder } from '../step-builder.ts'
import { versionHealth } from '../version-health.ts'
import { beginRollback } from './rollback.ts'
import { blameFailure, isProcessFailure, signalOf } from '../failure-blame.ts'

/** Rolls back, unless the failure is held. A member that still serves also needs its turn to stop. */
export function failTrial(step: StepBuilder, reason: Reason, { isRunning = false } = {}): void {
  const { op, group } = step.state
  const needsTurn = isRunning || signalOf(reason) === 'probe'
  const row = blameFailure(step.state, { tag: 'trial-failure', reason })
  if (isProcessFailure(reason)) step.follow(row)
  const isHeld = needsTurn || row.action === 'wait'
  if (op === null || group === null || !isHeld)
    return beginRollback(step, 'rollBackOnFailure', reason)
  step.failure({ kind: 'held', reason })
  resetStartCount(step)
}

/** An outage can outlast any number of reboots, which must not add up to a crash loop. */
export function resetStartCount(step: StepBuilder): void {
  const { op, group } = step.state
  if (op === null || op.starts <= 1 || heldReason(step.state) === null) return
  if (group?.sharesOutage === true || runsOutageFix(step.state))
    step.edge('updateOp', { ...op, starts: 1 })
}

/** Rolls back after the group's verdict. In an outage, a slow start is only another failed probe. */
export function rollBackHeldTrial(step: StepBuilder): boolean {
  const reason = heldReason(step.state)
  if (reason === null) return false
  const isOutage = step.state.group?.verdict === 'lasting' && signalOf(reason) === 'probe'
  beginRollback(step, 'rollBackOnFailure', isOutage ? 'health' : reason)
  return true
}

/** Once the version works again, the verdict is void and the trial's time begins anew. */
export function endHeldFailure(step: StepBuilder): void {
  const { op, group } = step.state
  if (group === null || versionHealth(step.state).status !== 'working') return
  step.set({ group: { ...group, verdict: 'open' } })
  if (op === null || heldReason(step.state) === null) return
  step.set({ op: { ...op, deadline: step.nowMs + op.warmMs + (op.warm ? 0 : op.observeMs) } })
  step.failure(null)
}
