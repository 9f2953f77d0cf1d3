/**
 * The trial: after the handover the new version serves, but a failure still rolls it back. In the warm period
 * the old process stays on standby and can take over at once. An observation period follows, and then the
 * release is committed. The op is the upgrade attempt, and each of its two processes has a slot, `a` or `b`.
 */
import { backoffMs } from '../../base/backoff.ts'
import { assert } from '../../base/assert.ts'
import { MINUTE, SECOND } from '../../base/units.ts'
import { findRow } from '../../blame/blame.ts'
import { trialExitRows, trialStartRows } from '../../blame/other-rows.ts'
import type { Event, SlotEvent } from '../events.ts'
import { runsOutageFix } from '../guard/member-failure.ts'
import { defaultBackoff, isCrashLoop } from '../restart-backoff.ts'
import type { Op, SlotName } from '../state.ts'
import { rollbackTargetForOp } from '../rollback-target.ts'
import { beginRollback } from './rollback.ts'
import { failureReason } from './failure-reason.ts'
import { newSlot, abortHandover } from './handover.ts'
import { failTrial } from './pending-failure.ts'
import { isRestartOp } from './operation.ts'
import { isUp, versionsInUse, nextSeq, otherSlot, type StepBuilder } from '../step-builder.ts'
import type { Reason } from '../failure-reasons.ts'
import { awaitsTraffic, isWorking } from '../version-health.ts'

/** Maximum number of starts during a trial, including the first, but none after a planned exit. */
const startsMax = 3

/** The pointer is on disk. From here the op must either commit or roll back. */
export function beginTrial(step: StepBuilder): void {
  const { op } = step.state
  assert(op?.state === 'cutover' && op.next !== null, 'expected a handover with a proposed pointer')
  const slot = newSlot(step, op)
  step.set({ pointer: op.next, live: slot })
  // A baseline restart keeps the previous version and its retention time.
  if (!isRestartOp(op)) step.set({ gcAt: null, scheduledRollback: null })
  const old = step.state.slots[otherSlot(slot)]
  const warm = staysWarm(op, old?.status)
  const durationMs = warm ? op.warmMs : op.warmMs + op.observeMs
  step.edge('beginTrial', {
    ...op,
    state: 'trial',
    next: null,
    warm,
    deadline: step.nowMs + durationMs
  })
  if (warm) {
    step.command({ tag: 'keep', slot: otherSlot(slot), restart: false })
    if (op.gen === op.from?.gen) step.command({ tag: 'arm', on: slot, to: otherSlot(slot) })
  } else if (op.from !== null) step.end(otherSlot(slot), true)
  activate(step, slot)
}

/** Whether the old process stays on warm standby for an immediate rollback. */
export function staysWarm(op: Op, status: string | undefined): boolean {
  // A standby is useless if rollback is impossible.
  if (op.from === null || op.back === 'none' || !isUp(status)) return false
  if (op.handover === 'exclusive') return status === 'released'
  // Two level 1 processes would accept on the same socket, which the release must allow.
  return op.fromLevel !== 1 || op.split
}

/** Activates the new process, starting it if necessary. */
function activate(step: StepBuilder, slot: SlotName): void {
  const { op, slots } = step.state
  assert(op?.state === 'trial', 'expected a trial in progress')
  const status = slots[slot]?.status
  if (op.from !== null && op.handover === 'exclusive' && status === undefined) startOnTrial(step)
  else if (status === 'down' || status === undefined) onExitInTrial(step)
  else if (status === 'bad') failTrial(step, 'health')
  else if (op.from !== null && op.level === 2) step.takeOver(slot)
  else step.route(slot)
}

/** Handles an event of the new process after the flip. */
export function onNewSlotInTrial(step: StepBuilder, op: Op, event: SlotEvent): void {
  const failure = failureReason(event)
  // Host memory may have recovered, so the `exited` event that follows restarts the process.
  if (event.tag === 'starved' && !shouldFailFast(step, op)) return
  if (event.tag === 'exited') onExitInTrial(step, event.fault)
  else if (failure !== null) failTrial(step, failure)
  else if (event.tag === 'primary') onPrimary(step, op)
  else if (event.tag === 'healthy') onServing(step)
}

/** Handles an event of the standby process. */
export function onOldSlotInTrial(step: StepBuilder, op: Op, event: SlotEvent): void {
  if (event.tag === 'exited' || event.tag === 'ended') {
    const slot = newSlot(step, op)
    step.slot(otherSlot(slot), null)
    const isWaiting = step.state.slots[slot]?.status === 'down' && step.state.restartAt === null
    if (isWaiting) step.set({ restartAt: step.nowMs })
  } else if (event.tag !== 'release-timeout') return
  // The trial continues without a standby.
  if (op.warm) endWarmPeriod(step)
}

/** Drains and stops the standby process. */
export function endWarmPeriod(step: StepBuilder, observedFromMs = step.nowMs): void {
  const { op } = step.state
  assert(op?.state === 'trial', 'expected a trial in progress')
  const deadline = observedFromMs + op.observeMs
  step.edge('endWarmPeriod', { ...op, warm: false, deadline })
  step.command({ tag: 'disarm' })
  step.end(otherSlot(newSlot(step, op)), true)
}

/**
 * Notes whether clients have moved to the new version. If some move only when the standby stops, it is
 * stopped early, and the trial keeps its length.
 */
export function onTraffic(step: StepBuilder, event: Extract<Event, { tag: 'traffic' }>): boolean {
  const { op, live, slots, fault } = step.state
  const slot = slots[event.live]
  if (slot === null) return false
  step.slot(event.live, { ...slot, awaitsTraffic: event.isAwaited })
  const isServing = event.live === live && slot.status === 'healthy' && fault === null
  if (event.needsSignal && isServing && op?.state === 'trial' && op.warm)
    endWarmPeriod(step, Math.max(op.deadline ?? 0, step.nowMs))
  return true
}

/** A release that a host fault left stuck is serving again: repeats its trial, if it was in one. */
export function resumeAfterRepair(step: StepBuilder, op: Op): void {
  const { pointer, live } = step.state
  if (pointer?.release !== op.release) return
  if (pointer.phase === 'committed') return commit(step, 'resolveStuck')
  const deadline = step.nowMs + op.warmMs + op.observeMs
  step.edge('beginTrial', { ...op, state: 'trial', warm: false, starts: 1, reason: null, deadline })
  step.command({ tag: 'keep', slot: live, restart: false })
}

/**
 * Begins to watch a first install that was stuck and is serving again. The recovery is not trusted
 * yet: an outage may have ended, or the app may soon crash again.
 */
export function awaitRecovery(step: StepBuilder, op: Op): void {
  step.set({ op: { ...op, deadline: step.nowMs + MINUTE } })
}

/** Repeats the trial of a stuck first install that has kept serving. */
export function onRecoveryDeadline(step: StepBuilder, op: Op): void {
  const waited = { ...op, deadline: null }
  step.set({ op: waited })
  if (isWorking(step.state)) resumeAfterRepair(step, waited)
}

/** Commits the installed release, at the end of its trial or to resolve a stuck op. */
export function commit(step: StepBuilder, edge: 'commit' | 'resolveStuck' = 'commit'): void {
  const { op, pointer } = step.state
  assert(op !== null && pointer !== null, 'a commit requires an op and a pointer')
  const next = { ...pointer, seq: nextSeq(step.state), phase: 'committed' as const }
  step.edge(edge, { ...op, state: 'committed', next, deadline: null, reason: null })
  step.flip(next)
}

/** The committed pointer is on disk and the op ends. */
export function finishCommit(step: StepBuilder): void {
  const { op, live } = step.state
  assert(op?.state === 'committed' && op.next !== null, 'expected a commit with a proposed pointer')
  step.set({ pointer: op.next, lastFailedRollback: null, migration: null, lastDecision: null })
  step.edge('finishCommit', null)
  step.command({ tag: 'keep', slot: live, restart: true })
  step.report(op, 'committed', null)
  if (!isRestartOp(op)) step.command({ tag: 'gc', keep: versionsInUse(step.state) })
}

/** Handles the end of the warm period or of the observation period. */
export function onTrialDeadline(step: StepBuilder): void {
  const { op, slots } = step.state
  assert(op?.state === 'trial', 'expected a trial in progress')
  const status = slots[newSlot(step, op)]?.status
  // Keep the standby until the takeover has completed.
  if (op.warm && status === 'taking') step.set({ op: { ...op, deadline: step.nowMs + SECOND } })
  else if (op.warm) endWarmPeriod(step)
  else if (awaitsTraffic(step.state)) step.set({ op: { ...op, deadline: step.nowMs + SECOND } })
  else if (isWorking(step.state)) commit(step)
  // Not healthy yet: the next process event decides.
  else step.set({ op: { ...op, deadline: null } })
}

/** Starts the release on trial, or rolls back if that would exceed `startsMax`. */
export function startOnTrial(step: StepBuilder): void {
  const { op } = step.state
  assert(op?.state === 'trial' && op.gen !== null, 'expected a trial with a generation')
  const { release, gen } = op
  const slot = newSlot(step, op)
  const { [slot]: current, [otherSlot(slot)]: old } = step.state.slots
  const isDown = current?.status === 'down'
  const cause = step.state.isStartAfterBoot ? 'boot' : 'other'
  step.set({ isStartAfterBoot: false })
  const row = findRow(trialStartRows, {
    after: isDown ? (current.isExitPlanned === true ? 'planned-exit' : 'crash') : cause,
    isOutageFix: runsOutageFix(step.state),
    hasUsedStarts: op.starts >= startsMax
  })
  if (row.action === 'roll-back') return beginRollback(step, 'rollBackOnFailure', 'crash-loop', row)
  // At the exit, the launcher may have let the standby take its lock again.
  if (isDown && !op.warm && op.handover === 'exclusive' && old) {
    step.end(otherSlot(slot), true)
    if (step.state.slots[otherSlot(slot)] !== null) return
  }
  if (row.action === 'start-uncounted') step.start(slot, { release, gen })
  else step.exec(slot, op, 'live')
}

/** Retries a failed pointer write in a minute. */
export function scheduleFlipRetry(step: StepBuilder): void {
  const { op } = step.state
  if (op !== null) step.set({ op: { ...op, deadline: step.nowMs + MINUTE } })
}

/** The web process has exited. `fault` is the host fault that explains the exit. */
export function onExitInTrial(step: StepBuilder, fault?: Reason): void {
  const { op } = step.state
  assert(op?.state === 'trial', 'expected a trial in progress')
  const { exits = [], isExitPlanned = false } = step.state.slots[newSlot(step, op)] ?? {}
  const row = findRow(trialExitRows, {
    isPlanned: isExitPlanned,
    isOutageFix: runsOutageFix(step.state),
    hasStandby: op.warm,
    prolongsPause: prolongsPause(step, op),
    isCrashLoop: isCrashLoop(exits),
    hasHostFault: fault !== undefined,
    hasUsedStarts: op.starts >= startsMax
  })
  if (row.action === 'roll-back') {
    const reason = fault ?? (shouldFailFast(step, op) ? 'exit' : 'crash-loop')
    return beginRollback(step, 'rollBackOnFailure', reason, row)
  }
  const { action } = step.follow(row)
  if (isExitPlanned) return onPlannedExit(step, op)
  if (action === 'hold') failTrial(step, fault ?? 'crash-loop')
  step.set({ restartAt: step.nowMs + backoffMs(Math.max(1, exits.length), defaultBackoff) })
}

/** The launcher switches to a standby at any exit, so the trial continues without one. */
function onPlannedExit(step: StepBuilder, op: Op): void {
  if (op.warm) {
    step.route(null)
    endWarmPeriod(step)
  }
  step.set({ restartAt: step.nowMs + backoffMs(1, defaultBackoff) })
}

/** Whether the old version is readily available, so that a restart gains nothing. */
function shouldFailFast(step: StepBuilder, op: Op): boolean {
  return op.warm || prolongsPause(step, op)
}

/** Whether a restart would prolong a service gap that a rollback can end. */
function prolongsPause(step: StepBuilder, op: Op): boolean {
  return step.state.gap !== null && rollbackTargetForOp(step.state, op, 'exit') !== null
}

/** The service gap exceeded the release's limit: aborts or rolls back if possible. */
export function onGapDeadline(step: StepBuilder): void {
  const { op } = step.state
  step.set({ gap: op?.state === 'trial' ? { endMs: null } : null })
  if (op?.state === 'cutover') abortHandover(step, 'pause')
  else if (op?.state === 'trial' && rollbackTargetForOp(step.state, op, 'pause') !== null)
    failTrial(step, 'pause')
}

/** Releases the old process once the new one has confirmed the takeover. */
function onPrimary(step: StepBuilder, op: Op): void {
  const old = otherSlot(newSlot(step, op))
  const status = step.state.slots[old]?.status
  onServing(step)
  const isOver = step.state.op?.state !== 'trial'
  const canRelease = op.warm && op.handover === 'overlap' && op.fromLevel === 2
  if (!isOver && canRelease && status !== 'released' && isUp(status)) step.release(old)
}

function onServing(step: StepBuilder): void {
  const { op } = step.state
  assert(op?.state === 'trial', 'expected a trial in progress')
  const slot = newSlot(step, op)
  if (step.state.slots[slot]?.status !== 'healthy') return
  const endsPause = step.state.gap !== null
  step.set({ gap: null })
  step.route(slot)
  // An exclusive handover starts the process during the trial, whose time must not run meanwhile.
  const endMs = step.nowMs + op.warmMs + (op.warm ? 0 : op.observeMs)
  if (endsPause) step.set({ op: { ...op, deadline: Math.max(op.deadline ?? 0, endMs) } })
  else if (op.deadline === null && isWorking(step.state)) commit(step)
}
