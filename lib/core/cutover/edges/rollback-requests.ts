/**
 * Schedules, cancels and starts rollbacks: after a halt or abort, at the operator's command, or when a
 * release fails after its trial. `rollback.ts` carries them out. The op is the upgrade attempt in progress:
 * `back` during a rollback, and `stuck` if the rollback was impossible or has failed.
 */
import type { Decision } from '../../blame/blame.ts'
import type { ReleaseName } from '../../records/current-pointer.ts'
import type { Event } from '../events.ts'
import { mayRollBackByItself } from '../failure-blame.ts'
import { pendingReason } from '../guard/member-failure.ts'
import { lifted, liftedByResume } from '../quarantine.ts'
import { findRollbackTarget } from '../rollback-target.ts'
import type { CutoverState, Op, ScheduledRollback } from '../state.ts'
import { cancelRestart } from './baseline-restart.ts'
import { beginRollback, finishRollback } from './rollback.ts'
import { onHalted } from './staging.ts'
import { isBefore, opDefaults } from './operation.ts'
import { commit, endWarmPeriod } from './trial.ts'
import { type StepBuilder, slotRunning } from '../step-builder.ts'
import type { Reason } from '../failure-reasons.ts'
import { forgetFailedRollback } from './failed-rollback.ts'
import { forgetAttempt, openSuspicion } from './suspected-failure.ts'

/** Schedules the rollback of a halted or aborted release. */
export function scheduleRollback(
  step: StepBuilder,
  event: Extract<Event, { tag: 'fleet-rollback' }>
): boolean {
  const { release, atMs, why } = event
  const { pointer, op } = step.state
  if (pointer?.release !== release) return onHalted(step, release, why)
  if (step.state.scheduledRollback?.release === release) return false
  if (op?.state === 'back' || op?.state === 'stuck') return false
  if (findRollbackTarget(step.state, why) === null) {
    reportNoTarget(step, { release, atMs, why })
    return true
  }
  step.set({ scheduledRollback: { release, atMs, why } })
  cancelRestart(step)
  step.edge('rollBackOnRequest', step.state.op)
  return true
}

/** Cancels the fleet's rollback and quarantine. With `retries`, lifts only local ones. */
export function onResume(step: StepBuilder, event: Extract<Event, { tag: 'resume' }>): boolean {
  const { release, by, retries = false } = event
  if (retries) {
    const local = liftedByResume(step.state, release)
    step.lines(local)
    return local.length > 0
  }
  const lines = lifted(step.state, release, 'fleet', by)
  const cancels = step.state.scheduledRollback?.release === release
  step.lines(lines)
  if (cancels) {
    step.set({ scheduledRollback: null })
    step.edge('cancelRollback', step.state.op)
  }
  return cancels || lines.length > 0
}

/** The release that the node has left by itself, and may start again. */
export function releaseToRetry(
  state: CutoverState,
  underAnalysis: ReleaseName | null
): ReleaseName | null {
  const { op, pointer } = state
  const isLeaving = (op?.state === 'back' || op?.state === 'stuck') && op.next === null
  if (op !== null && !isLeaving && !isBefore(op.state, 'cutover')) return null
  const release = isLeaving ? op.release : (openSuspicion(state)?.release ?? underAnalysis)
  return pointer?.prev === null && release !== pointer.release && op?.reason !== 'operator'
    ? release
    : null
}

/** Makes the node's own rollback final. */
function rejectRelease(step: StepBuilder, release: ReleaseName): void {
  const { op } = step.state
  forgetAttempt(step)
  forgetFailedRollback(step)
  if (op?.state === 'back' || op?.state === 'stuck') {
    step.edge('updateOp', { ...op, reason: 'operator', deadline: null })
    const slot = slotRunning(step.state, release)
    if (slot !== null) step.end(slot, true)
    return
  }
  if (op?.release === release) step.drop('superseded', 'superseded')
  step.quarantine(release, 'operator')
}

/** Starts an operator's rollback immediately. */
export function onManualRollback(
  step: StepBuilder,
  { acceptLoss = false, underAnalysis = null }: Extract<Event, { tag: 'rollback' }>
): boolean {
  const { pointer, op } = step.state
  const left = releaseToRetry(step.state, underAnalysis)
  if (left !== null) {
    rejectRelease(step, left)
    return true
  }
  if (pointer === null || op?.state === 'back' || (op?.state === 'stuck' && op.next !== null))
    return false
  if (findRollbackTarget(step.state, 'operator', acceptLoss) === null || !cancelRestart(step))
    return false
  return rollBackNow(
    step,
    { release: pointer.release, atMs: step.nowMs, why: 'operator' },
    acceptLoss
  )
}

/** Begins a scheduled rollback that is due, or an operator's rollback. */
export function rollBackNow(
  step: StepBuilder,
  due: ScheduledRollback,
  acceptsDataLoss = false
): boolean {
  const { pointer, op } = step.state
  if (pointer === null || pointer.release !== due.release) return false
  if (op !== null && op.release !== due.release) {
    if (op.state === 'cutover') return false
    if (op.state !== 'stuck') step.drop('superseded', 'superseded')
  }
  if (findRollbackTarget(step.state, due.why, acceptsDataLoss) === null) {
    reportNoTarget(step, due)
    return true
  }
  const current = step.state.op
  step.set({ op: { ...(current ?? committedOp(step, due.release, pointer.gen)), acceptsDataLoss } })
  beginRollback(step, current?.state === 'stuck' ? 'resolveStuck' : 'rollBackOnRequest', due.why)
  return true
}

/**
 * Rolls back a committed release that has failed. Drops an upgrade that has not begun its
 * handover. Returns false if there is no rollback target or a handover is in progress.
 */
export function rollBackCommitted(step: StepBuilder, reason: Reason, row?: Decision): boolean {
  const { pointer, op, pending, fault } = step.state
  const isBusy = pending !== null || (op !== null && !isBefore(op.state, 'cutover'))
  if (pointer === null || isBusy || fault !== null || !mayRollBackByItself(step.state)) return false
  if (findRollbackTarget(step.state, reason) === null) return false
  step.drop('superseded', 'superseded')
  // A failing process cannot be relied on to restore its old parameters.
  step.set({ op: { ...committedOp(step, pointer.release, pointer.gen), restarts: true } })
  beginRollback(step, 'rollBackOnFailure', reason, row)
  return true
}

/** Keeps the installed release: resolves a stuck op, or ends a healthy trial or a pending failure. */
export function keepInstalled(step: StepBuilder): boolean {
  const { op, pointer, live } = step.state
  if (isHealthyTrial(step.state) || pendingReason(step.state) !== null) {
    if (op?.warm === true) endWarmPeriod(step)
    commit(step)
    return true
  }
  if (op?.state !== 'stuck' || op.next !== null || pointer === null) return false
  if (pointer.release === op.release) commit(step, 'resolveStuck')
  else finishRollback(step, live, { isKept: true })
  return true
}

export function isHealthyTrial({ op, slots, live, routed }: CutoverState): boolean {
  return op?.state === 'trial' && slots[live]?.status === 'healthy' && routed === live
}

/** Without a rollback target, keeps the release and alerts the operator once. */
function reportNoTarget(step: StepBuilder, due: ScheduledRollback): void {
  step.set({ scheduledRollback: { ...due, atMs: null } })
  step.edge('rollBackOnRequest', step.state.op)
  step.command({ tag: 'alarm', what: 'kept', release: due.release })
}

/** Reconstructs the op that installed the running release, so that it can be rolled back. */
function committedOp(step: StepBuilder, release: ReleaseName, gen: string): Op {
  const { lastOp, handover, level, prevLevel, restarts } = step.state
  const plan = { handover, level, fromLevel: prevLevel, restarts }
  return { ...opDefaults, op: lastOp, release, state: 'committed', from: null, gen, ...plan }
}
