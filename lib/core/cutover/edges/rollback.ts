/**
 * Carries out a rollback: points `current` at the previous version, migrates the data down if needed, and
 * moves the traffic to the old process, which may still be on standby. The op (the upgrade attempt) is in the
 * state `back` meanwhile. It becomes `stuck` if there is no version to return to, or that version fails too.
 */
import { assert } from '../../base/assert.ts'
import type { Decision } from '../../blame/blame.ts'
import type { Pair, Pointer } from '../../records/current-pointer.ts'
import type { SlotEvent } from '../events.ts'
import { quarantineKind, type Reason } from '../failure-reasons.ts'
import { neverLeftRelease } from '../failure-state.ts'
import { rollbackTargetForOp } from '../rollback-target.ts'
import type { CutoverState, Op, Slot, SlotName } from '../state.ts'
import {
  followRefusedReturn,
  forgetFailedRollback,
  hasRun,
  isBlamed,
  isOtherServing,
  keepsServing,
  onStuckSlotEvent,
  trackFailedRollback,
  mayReturnTo
} from './failed-rollback.ts'
import { restartPointer } from './handover.ts'
import { isRestartOp } from './operation.ts'
import { isUp, nextSeq, otherSlot, type StepBuilder, slotRunning } from '../step-builder.ts'
import { MINUTE } from '../../base/units.ts'
import type { EdgeName } from './edge-numbers.ts'
import { blameFailure, followsBoot, isProcessFailure, type CutoverEvent } from '../failure-blame.ts'
import { endSpacing, forgetAttempt, suspectRelease, testOldVersion } from './suspected-failure.ts'
import { isWorking } from '../version-health.ts'

/** How often the node asks again whether a stuck op's release is to blame. */
const unblamedMs = { bothFail: 10 * MINUTE, withoutTest: MINUTE }

/**
 * Moves the op to `back`, or to `stuck` if there is no target. Signatures are not checked: the previous
 * version stays runnable after its signer is revoked. `row` is the rule of `core/blame/` that asked for the
 * rollback. It is logged only if there is a target; otherwise the rule for an impossible rollback is.
 */
export function beginRollback(
  step: StepBuilder,
  edge: EdgeName,
  reason: Reason,
  row?: Decision
): void {
  const { op, pointer } = step.state
  assert(op !== null && pointer !== null, 'a rollback requires an op and a pointer')
  const recordedReason =
    edge === 'rollBackOnFailure' && op.reason === 'baseline-bad' && !isUnblamed(reason)
      ? 'baseline-bad'
      : reason
  const destination = rollbackTargetForOp(step.state, op, reason)
  const slot = outgoingSlot(step, op)
  step.command({ tag: 'disarm' })
  if (destination === null) {
    const failed = { ...op, reason: recordedReason, tries: 0 }
    const facts = { isLasting: false, followsBoot: followsBoot(step.state, step.nowMs) }
    markStuck(step, edge, { tag: 'rollback-impossible', op: failed, ...facts })
    // The old process can no longer be used and would block the next upgrade.
    if (slot === step.state.live) step.end(otherSlot(slot), true)
    return
  }
  if (row !== undefined) step.follow(row)
  suspectRelease(step, op, recordedReason)
  if (!mayReturnTo(recordedReason)) step.command({ tag: 'keep', slot, restart: false })
  const next = destination.how === 'down' ? null : rollbackPointer(step, op, destination.pair)
  const { pair: from, ground } = destination
  step.set({
    restartAt: null,
    gap: null,
    ...(isRestartOp(op) ? {} : { scheduledRollback: null })
  })
  const changes = {
    state: 'back',
    from,
    ground,
    reason: recordedReason,
    next,
    deadline: null
  } as const
  const served = step.state.lastServed === op.release && ({ hasServed: true } as const)
  step.edge(edge, { ...op, ...changes, ...served, tries: 0, back: pointer.prev?.back ?? op.back })
  if (next === null) stopForDownMigration(step)
  else {
    switchToOld(step, slot)
    step.flip(next)
  }
}

/** Moves traffic off the new version, immediately if the old one is on warm standby. */
function switchToOld(step: StepBuilder, slot: SlotName): void {
  const { op } = step.state
  const old = step.state.slots[otherSlot(slot)]
  const isExclusive = (op?.handover ?? step.state.handover) === 'exclusive'
  const servesOn = op !== null && !isRestartOp(op) && keepsServing(step.state, op, slot)
  if (old?.status === 'released') {
    step.set({ live: otherSlot(slot) })
    // The old process can reacquire the lock only after the new one has exited.
    if (isExclusive && isUp(step.state.slots[slot]?.status)) step.end(slot, false)
    else if (!isExclusive || step.state.slots[slot]?.status !== 'ending')
      step.resume(otherSlot(slot))
  } else if (old?.status === 'healthy' || (old?.status === 'bad' && !servesOn)) {
    // Restore service first; the pointer is written afterwards.
    step.set({ live: otherSlot(slot) })
    step.route(otherSlot(slot))
  } else if (old?.status !== 'bad') {
    if (old !== null && old.status !== 'taking') step.end(otherSlot(slot), false)
    if (!servesOn && step.state.slots[slot]?.status !== 'healthy') step.route(null)
  }
}

/** Stops both processes, because the state must have no writer during a down migration. */
export function stopForDownMigration(step: StepBuilder): void {
  step.route(null)
  for (const name of ['a', 'b'] as const) {
    const slot = step.state.slots[name]
    if (slot?.status !== 'ending') step.end(name, slot?.status === 'healthy')
  }
  migrateDownIfStopped(step)
}

/** Requests the down migration once the last process has exited. */
function migrateDownIfStopped(step: StepBuilder): void {
  const { op, pointer, slots } = step.state
  if (op?.state !== 'back' || op.from === null || pointer === null) return
  if (slots.a !== null || slots.b !== null) return
  const from = { release: pointer.release, gen: pointer.gen }
  step.command({ tag: 'down', op: op.op, release: op.release, from, to: op.from })
}

/** Points at the generation prepared for the old version, unless that is a forbidden data loss. */
export function onDownMigrated(step: StepBuilder, op: Op, gen: string): boolean {
  const { pointer } = step.state
  if (op.from === null || pointer === null || pointer.release === op.from.release) return false
  // A regression or a machine that goes down may have another cause, and justifies no loss of writes.
  const isGuess = op.reason === 'suspected-regression' || op.reason === 'machine-down'
  const mayLose = op.acceptsDataLoss || (pointer.phase === 'trial' && !isGuess)
  if (gen === op.from.gen && !mayLose) return onDownMigrationFailed(step, op)
  const from = { release: op.from.release, gen }
  const next = rollbackPointer(step, op, from)
  step.edge(rollbackEdge(op), { ...op, from, next })
  step.flip(next)
  return true
}

/** After a failed down migration, rolls back only if the operator accepted data loss. */
export function onDownMigrationFailed(step: StepBuilder, op: Op): boolean {
  const { pointer } = step.state
  if (op.from === null || pointer === null || op.next !== null) return false
  if (pointer.release === op.from.release) return false
  if (op.acceptsDataLoss) return onDownMigrated(step, op, op.from.gen)
  markStuck(step, 'rollbackFailed', { tag: 'rollback-impossible', op, isLasting: false })
  return true
}

/** Handles a process event during a rollback. `before` is the slot before the event. */
export function onRollbackSlotEvent(
  step: StepBuilder,
  before: Slot,
  name: SlotName,
  event: SlotEvent
): void {
  const { op, pointer } = step.state
  assert(op?.state === 'back', 'expected a rollback in progress')
  if (op.next === null && pointer?.release !== op.from?.release) {
    if (step.state.slots[name]?.status === 'down') step.slot(name, null)
    migrateDownIfStopped(step)
    return
  }
  const isOld = op.slot === null ? before.release === op.from?.release : name !== op.slot
  const isCold = op.next === null && before.status === 'starting'
  const fails = event.tag === 'exited' || event.tag.startsWith('start-') // never served
  if (!isOld && event.tag === 'exited' && step.state.routed === name) step.route(null)
  if (isOld && isCold && (fails || event.tag === 'unhealthy')) onOldVersionFailed(step, event)
  else if (isOld && event.tag === 'takeover-timeout') step.end(name, false)
  else continueRollback(step)
}

/** Continues a rollback whose pointer is on disk. Called again after each process event. */
export function continueRollback(step: StepBuilder): void {
  const { op, pointer } = step.state
  assert(op?.state === 'back' && op.from !== null, 'expected a rollback with a target')
  if (op.next !== null || pointer?.release !== op.from.release) return
  const slot = outgoingSlot(step, op)
  const old = step.state.slots[otherSlot(slot)]
  const outgoing = step.state.slots[slot]
  if (old !== null && old.release !== op.from.release) return
  const isExclusive = (op.handover ?? step.state.handover) === 'exclusive'
  if (old?.status === 'healthy') finishRollback(step, otherSlot(slot))
  else if (old?.status === 'bad' && !isRestartOp(op))
    onOldVersionFailed(step, { tag: 'unhealthy', slot: otherSlot(slot) })
  else if (old === null || old.status === 'down' || old.status === 'released') {
    if (isExclusive && outgoing !== null && outgoing.status !== 'down') {
      step.route(null)
      if (outgoing.status !== 'ending') step.end(slot, outgoing.status === 'healthy')
    } else if (old?.status === 'released') step.resume(otherSlot(slot))
    else step.start(otherSlot(slot), op.from, { restart: true })
  }
}

/** The old version fails to start as well. */
function onOldVersionFailed(step: StepBuilder, event: SlotEvent): void {
  const { op } = step.state
  assert(op?.state === 'back', 'expected a rollback in progress')
  const slot = outgoingSlot(step, op)
  if (isRestartOp(op)) {
    // The release did not change, so ordinary restart supervision applies.
    finishRollback(step, otherSlot(slot))
    step.route(null)
    step.set({ restartAt: step.nowMs })
    return
  }
  const isRepeat = step.state.lastFailedRollback?.release === op.release
  step.set({ live: otherSlot(slot) })
  markStuck(step, 'rollbackFailed', { tag: 'rollback-failed', op, isRepeat })
  const mayReturn = trackFailedRollback(step, op)
  // The release has run at an earlier attempt, whose counters still apply.
  if (!mayReturn && isRepeat) step.failure(step.state.lastFailedRollback)
  else if (!mayReturn) followRefusedReturn(step, op)
  // In a handover that overlaps, the new version serves on until the old one does.
  if (!mayReturn || !keepsServing(step.state, op, slot)) step.end(slot, false)
  onStuckSlotEvent(step, event)
  // Connections must not wait for a version that runs, however it fares with its probe.
  const isRunning = step.state.slots[otherSlot(slot)]?.status === 'bad'
  if (isRunning && step.state.group === null && !isOtherServing(step.state))
    step.route(otherSlot(slot))
}

/** Whether the node's own rollback only waits for the old version to become healthy. */
export function awaitsOldStart(state: CutoverState): boolean {
  const { op, pointer, slots, group, isDaemon } = state
  if (op?.state !== 'back' || op.next !== null || op.reason === null || isRestartOp(op))
    return false
  if (isRequested(op.reason) || group !== null || isDaemon || op.gen !== op.from?.gen) return false
  // Otherwise nothing suggests that the release would serve sooner than the old version.
  if (!hasRun(state, op)) return false
  const old = slots[otherSlot(outgoingSlot({ state }, op))]
  return old?.status === 'starting' && old.release === pointer?.release
}

/** Treats the old version as if its start had timed out. */
export function endOldStart(step: StepBuilder, op: Op): void {
  onOldVersionFailed(step, { tag: 'start-timeout', slot: otherSlot(outgoingSlot(step, op)) })
}

/** Ends the rollback if a stuck op has switched to an old version that is already healthy. */
export function finishIfRecovered(step: StepBuilder): void {
  const { op, slots, live } = step.state
  const slot = slots[live]
  if (slot?.status === 'healthy' && slot.release === op?.from?.release) finishRollback(step, live)
}

/** Decides again whether to blame a release that could not be rolled back and still fails. */
export function onOutageDeadline(step: StepBuilder, op: Op): void {
  const { state } = step
  // A new daemon does not know whether the release had worked.
  const isLasting = neverLeftRelease(state) && !isWorking(state) && state.recoveredMs === null
  const seen = { tag: 'rollback-impossible', op, isLasting } as const
  if (isLasting && step.follow(blameFailure(state, seen)).fault === 'release') {
    step.edge('updateOp', { ...op, deadline: null })
    step.report(op, 'failed', op.reason)
  } else step.set({ op: { ...op, deadline: step.nowMs + reviewMs(neverLeftRelease(state)) } })
}

function reviewMs(isOnRelease: boolean): number {
  return isOnRelease ? unblamedMs.withoutTest : unblamedMs.bothFail
}

/** The old version is serving, or (`isKept`) an operator has chosen to keep it. */
export function finishRollback(step: StepBuilder, slot: SlotName, { isKept = false } = {}): void {
  const { op } = step.state
  assert(op !== null, 'finishing a rollback requires an op')
  const isReported = op.state === 'stuck' && isBlamed(op)
  const outgoing = step.state.slots[otherSlot(slot)]
  step.set({
    live: slot,
    ...(isRestartOp(op) ? {} : { scheduledRollback: null })
  })
  forgetFailedRollback(step)
  const cause = isKept && !isReported ? 'baseline-bad' : (op.reason ?? 'operator')
  const isFinal = isKept || (isReported && cause !== 'baseline-bad')
  if (isFinal) forgetAttempt(step)
  const reason = isFinal ? cause : testOldVersion(step, op, cause)
  step.route(slot)
  step.edge('finishRollback', null)
  step.command({ tag: 'keep', slot, restart: true })
  step.end(otherSlot(slot), outgoing?.status === 'healthy')
  if (!isRestartOp(op)) step.quarantine(op.release, reason)
  // A failure that was reported when the op got stuck must not count twice.
  if (isReported && !isRequested(reason)) return
  if (reason === 'suspected-failure' || reason === 'replaced') step.report(op, 'dropped', reason)
  else step.report(op, isRequested(reason) ? 'undone' : 'failed', reason)
}

/**
 * Gives up the rollback, keeps the app running if possible, and alerts the operator. The failure
 * is reported unless it may be an outage.
 */
function markStuck(
  step: StepBuilder,
  edge: EdgeName,
  seen: Extract<CutoverEvent, { op: Op }>
): void {
  const { op } = seen
  const { forbiddenTargets, noRollbackTo, pointer } = step.state
  const { release, reason: why } = op
  endSpacing(step, release)
  const isOnRelease = pointer?.release === release
  const isJudged = isProcessFailure(why) && !step.state.isDaemon
  const waits = isJudged && step.follow(blameFailure(step.state, seen)).fault !== 'release'
  const deadline = waits ? step.nowMs + reviewMs(isOnRelease) : null
  // Otherwise the fleet's rollback would be tried again, and would displace the next release.
  if ((why === 'halted' || why === 'aborted') && isOnRelease)
    step.set({ scheduledRollback: { release, atMs: null, why } })
  step.edge(edge, { ...op, state: 'stuck', next: null, deadline })
  step.failure({ kind: isOnRelease ? 'cannot-roll-back' : 'cannot-return' })
  const prev = pointer?.prev?.release ?? ''
  const isForbidden = forbiddenTargets.includes(prev) || noRollbackTo.includes(prev)
  step.command({ tag: 'alarm', what: isForbidden ? 'kept' : 'stuck', release: op.release })
  // The analysis reports a regression itself, if it lasts.
  if (deadline === null && !isUnblamed(op.reason)) step.report(op, 'failed', op.reason)
  const { slots, live } = step.state
  const status = slots[live]?.status
  if (pointer !== null && (status === 'down' || status === undefined)) {
    step.set({ restartAt: step.nowMs })
  } else step.command({ tag: 'keep', slot: live, restart: true })
}

/** The slot of the release being rolled back. */
function outgoingSlot({ state }: Pick<StepBuilder, 'state'>, op: Op): SlotName {
  const target = op.from && slotRunning(state, op.from.release)
  return op.slot ?? slotRunning(state, op.release) ?? (target ? otherSlot(target) : state.live)
}

function rollbackPointer(step: StepBuilder, op: Op, pair: Pair): Pointer {
  if (isRestartOp(op)) return restartPointer(step, op)
  const seq = nextSeq(step.state)
  return { v: 1, seq, op: op.op, ...pair, phase: 'committed', prev: null }
}

function rollbackEdge(op: Op): EdgeName {
  return op.reason !== null && isRequested(op.reason) ? 'rollBackOnRequest' : 'rollBackOnFailure'
}

function isUnblamed(reason: Reason | null): boolean {
  return reason === 'suspected-regression' || reason === 'replaced'
}

function isRequested(reason: Reason): boolean {
  return reason === 'operator' || quarantineKind(reason) === 'fleet'
}
