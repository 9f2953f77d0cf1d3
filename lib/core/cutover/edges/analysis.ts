/**
 * Carries out what the canary analysis asks for: keep the old version running for comparison, roll back
 * without blaming the release yet, or quarantine the release. Each handler returns whether the event applied.
 */
import type { ReleaseName } from '../../records/current-pointer.ts'
import type { Event } from '../events.ts'
import { mayRollBackByItself } from '../failure-blame.ts'
import type { Reason } from '../failure-reasons.ts'
import { findRollbackTarget } from '../rollback-target.ts'
import type { CutoverState } from '../state.ts'
import type { StepBuilder } from '../step-builder.ts'
import { isBefore, isRestartOp, opDefaults } from './operation.ts'
import { rollBackCommitted } from './rollback-requests.ts'
import { beginRollback } from './rollback.ts'
import { delaysNextRollback } from './failed-rollback.ts'

const suspected = 'suspected-regression'

export function onAnalysis(step: StepBuilder, event: Extract<Event, { tag: 'analysis' }>): boolean {
  const { op, pointer, lastOp, fault } = step.state
  const { release } = event
  const isInstalled = pointer?.release === release
  if (fault !== null) return false
  if (event.action === 'quarantine') {
    if (isInstalled) return false
    if (op?.release === release && isBefore(op.state, 'cutover'))
      step.drop('superseded', 'superseded')
    if (!step.quarantine(release, event.reason, event.isCompleted)) return true
    step.report(
      { ...opDefaults, op: lastOp, release, state: 'back', from: null },
      'failed',
      event.reason
    )
    return true
  }
  if (!isInstalled) return false
  if (event.action === 'keep-warm') {
    if (op?.state !== 'trial' || !op.warm) return false
    const forMs = Math.ceil(event.forMs)
    const deadline = Math.max(op.deadline ?? 0, step.nowMs + forMs)
    step.edge('updateOp', { ...op, warmMs: Math.max(op.warmMs, forMs), deadline })
    return true
  }
  return rollBackWithoutBlame(step, suspected)
}

export function onReplaced(step: StepBuilder, release: ReleaseName): boolean {
  return mayLeaveForOtherCanary(step.state, release) && rollBackWithoutBlame(step, 'replaced')
}

/**
 * Whether this node may roll back because another node has become the canary. The release has not failed, so
 * the node stays if that needs a down migration, or if an earlier rollback has failed.
 */
export function mayLeaveForOtherCanary(state: CutoverState, release: ReleaseName): boolean {
  const { pointer, op, fault, lastFailedRollback } = state
  const isInstalled = pointer?.release === release && pointer.prev?.back === 'code'
  const isFree = op === null || op.state === 'trial'
  return isInstalled && isFree && fault === null && lastFailedRollback === null
}

function rollBackWithoutBlame(step: StepBuilder, reason: Reason): boolean {
  if (!canRollBackRegression(step.state, step.nowMs)) return false
  if (step.state.op?.state !== 'trial') return rollBackCommitted(step, reason)
  beginRollback(step, 'rollBackOnFailure', reason)
  return true
}

/** Whether a rollback target exists and no other transition is under way. */
export function canRollBackRegression(state: CutoverState, nowMs: number): boolean {
  const { op } = state
  const isFree =
    op === null || (!isRestartOp(op) && (op.state === 'trial' || isBefore(op.state, 'cutover')))
  return (
    isFree &&
    mayRollBackByItself(state) &&
    !delaysNextRollback(state, nowMs) &&
    findRollbackTarget(state, suspected) !== null
  )
}
