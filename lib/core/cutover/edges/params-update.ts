import { assert } from '../../base/assert.ts'
import type { Pair, ReleaseName } from '../../records/current-pointer.ts'
import type { SlotEvent } from '../events.ts'
import type { Op, Slot } from '../state.ts'
import { continueRollback, finishRollback } from './rollback.ts'
import { onExitInTrial, startOnTrial } from './trial.ts'
import { isUp, otherSlot, type StepBuilder } from '../step-builder.ts'

/**
 * Transitions for releases that only change parameters. The active process receives the new values
 * without restarting. The edges are those of any other upgrade.
 */

/**
 * Sends the new parameters after the pointer is written. During the warm period the first
 * exit causes a rollback, as it would with a standby process.
 */
export function beginParamsTrial(step: StepBuilder): void {
  const { op, live, slots } = step.state
  assert(op !== null, 'a trial requires an op')
  const trial: Op = { ...op, state: 'trial', next: null }
  step.set({ pointer: op.next ?? step.state.pointer, gcAt: null, scheduledRollback: null })
  const slot = slots[live]
  if (slot === null || !isUp(slot.status)) {
    const trialMs = op.warmMs + op.observeMs
    step.edge('beginTrial', {
      ...trial,
      restarts: true,
      warm: false,
      deadline: step.nowMs + trialMs
    })
    coldStart(step)
    return
  }
  step.edge('beginTrial', { ...trial, warm: true, deadline: step.nowMs + op.warmMs })
  step.command({ tag: 'keep', slot: live, restart: false })
  sendParams(step, op, slot)
}

/** Resends the parameters after a daemon restart, since they may not have arrived. */
export function resendParams(step: StepBuilder, op: Op): void {
  const { live, slots } = step.state
  const slot = slots[live]
  if (slot !== null && isUp(slot.status)) sendParams(step, op, slot)
  else if (slot !== null && op.warm) {
    step.slot(live, { ...slot, release: op.release })
    onExitInTrial(step)
  } else {
    step.edge('endWarmPeriod', { ...op, restarts: true, warm: false })
    coldStart(step)
  }
}

/** Sends the old parameters during a rollback. Returns false if a restart is needed instead. */
export function restoreParams(step: StepBuilder): boolean {
  const { live, op, slots } = step.state
  const slot = slots[live]
  if (op === null || op.from === null || op.restarts) return false
  if (slot === null || !isUp(slot.status) || slots[otherSlot(live)] !== null) {
    step.set({ op: { ...op, restarts: true } })
    return false
  }
  step.slot(live, { ...slot, status: 'taking' })
  step.command({ tag: 'update-params', slot: live, ...op.from, before: op.release })
  return true
}

/** Finishes a parameter rollback on acknowledgement, or falls back to a cold start. */
export function onParamsRollbackEvent(step: StepBuilder, event: SlotEvent): void {
  const { live, op, pointer, slots } = step.state
  const slot = slots[live]
  assert(op?.state === 'back', 'expected a rollback in progress')
  // Nothing is sent until the pointer is written; an earlier exit is handled then.
  if (op.next !== null || pointer?.release !== op.from?.release) return
  if (event.tag === 'primary' && slot !== null && op.from !== null) {
    step.slot(live, { ...slot, release: op.from.release })
    finishRollback(step, live)
  } else if (event.tag === 'refused' || !isUp(slot?.status)) {
    step.set({ op: { ...op, restarts: true } })
    continueRollback(step)
  }
}

function sendParams(step: StepBuilder, op: Op, slot: Slot): void {
  const { release, gen, from } = op
  assert(gen !== null && from !== null, 'a parameter update requires a previous release')
  const { live } = step.state
  step.slot(live, withRelease(slot, release))
  const pair: Pair = { release, gen }
  step.command({ tag: 'update-params', slot: live, ...pair, before: from.release })
}

/** Relabels the slot, recording the tree it still runs from so that cleanup keeps it. */
function withRelease(slot: Slot, release: ReleaseName): Slot {
  return { ...slot, release, status: 'taking', tree: slot.tree ?? slot.release }
}

function coldStart(step: StepBuilder): void {
  const { live, slots } = step.state
  // Clear the slot of the exited process.
  if (slots[live] !== null) step.slot(live, null)
  startOnTrial(step)
}
