import { backoffMs } from '../../base/backoff.ts'
import { unreachable } from '../../base/assert.ts'
import type { SlotEvent } from '../events.ts'
import { isRepairable } from '../failure-reasons.ts'
import { defaultBackoff, recentExits, recordExit } from '../restart-backoff.ts'
import type { Slot, SlotName } from '../state.ts'
import { onRollbackSlotEvent, finishRollback } from './rollback.ts'
import { onNewSlotInHandover, newSlot, onOldSlotInHandover, ensureServing } from './handover.ts'
import { isBackOnRelease, onStuckOtherSlotEvent, onStuckSlotEvent } from './failed-rollback.ts'
import { noteFailureOutput } from './failed-conversion.ts'
import { failureReason } from './failure-reason.ts'
import { endPendingFailure } from './pending-failure.ts'
import { onParamsRollbackEvent } from './params-update.ts'
import { awaitRecovery, onNewSlotInTrial, onOldSlotInTrial, resumeAfterRepair } from './trial.ts'
import { otherSlot, type StepBuilder } from '../step-builder.ts'
import { testInsteadOfRestart, trackLateFailure, endTrialForTest } from './late-failure.ts'
import { onPreviousVersionEvent } from './previous-version-test.ts'

/**
 * Handles an event of an app process, such as an exit or a probe result. Updates its slot (`a` or `b`, one
 * for each process), then passes the event to the handover, trial or rollback in progress. If there is none,
 * it keeps the installed release running. The `live` slot is that of the installed release.
 */
export function onSlotEvent(step: StepBuilder, name: SlotName, event: SlotEvent): boolean {
  const before = step.state.slots[name]
  if (before === null) return false
  const hasExited = event.tag === 'ended' || (event.tag === 'exited' && before.restarts !== true)
  // For a process being stopped, only its exit matters.
  if (before.status === 'ending' && !hasExited) return true
  step.slot(name, updatedSlot(before, event, step.nowMs))
  if (failureReason(event) !== null && !('isPlanned' in event))
    noteFailureOutput(step, before.release, 'loggedConnectionError' in event)
  endPendingFailure(step)
  if (name === step.state.live) endTrialForTest(step, event)
  const { op, live } = step.state
  if (isServing(event) && before.release === op?.release) step.set({ lastServed: op.release })
  if (name === live && op?.state !== 'back') trackLateFailure(step, event)
  if (name === live && onStuckSlotEvent(step, event)) return true
  if (op?.state === 'cutover' || op?.state === 'trial') {
    const isNew = before.release === op.release && newSlot(step, op) === name
    if (op.state === 'cutover') (isNew ? onNewSlotInHandover : onOldSlotInHandover)(step, op, event)
    else (isNew ? onNewSlotInTrial : onOldSlotInTrial)(step, op, event)
  } else if (op?.state === 'back' && !op.restarts) onParamsRollbackEvent(step, event)
  else if (op?.state === 'back') onRollbackSlotEvent(step, before, name, event)
  else if (name !== live) {
    onPreviousVersionEvent(step, event)
    onStuckOtherSlotEvent(step, event)
    if (step.state.slots[name]?.status === 'down') step.slot(name, null)
    // The live process can now start, or reacquire its lock.
    if (step.state.slots[name] === null && isLiveWaiting(step)) ensureServing(step)
  } else if (op?.state === 'stuck' && isServing(event)) {
    step.route(name)
    if (isBackOnRelease(step.state)) step.end(otherSlot(name), true)
    if (before.release === op.from?.release) finishRollback(step, name)
    else if (isRepairable(op.reason) || op.isReconfigured === true) resumeAfterRepair(step, op)
    else if (op.from === null) awaitRecovery(step, op)
  } else superviseLiveSlot(step, name, event)
  return true
}

/** Keeps the installed release running while no handover is in progress. */
function superviseLiveSlot(step: StepBuilder, name: SlotName, event: SlotEvent): void {
  const { pointer, slots } = step.state
  const serves = isServing(event) || event.tag === 'start-timeout'
  if (serves && slots[name]?.status !== 'released') step.route(name)
  if (pointer === null) {
    if (event.tag === 'exited' || event.tag === 'ended') step.slot(name, null)
    return
  }
  if (event.tag === 'ended' && !testInsteadOfRestart(step))
    step.start(name, pointer, { restart: true })
  // The process failed to resume after an aborted handover: stop it for a cold start.
  if (event.tag === 'takeover-timeout') step.end(name, false)
  if (event.tag === 'released') ensureServing(step)
  const restarts = event.tag === 'exited' && event.restarting
  const current = step.state.slots[name]
  if (!restarts && current?.status === 'down') {
    step.set({ restartAt: step.nowMs + backoffMs(current.exits.length, defaultBackoff) })
  }
}

function isServing({ tag }: SlotEvent): boolean {
  return tag === 'healthy' || tag === 'primary'
}

function isLiveWaiting({ state }: StepBuilder): boolean {
  const slot = state.slots[state.live]
  return slot === null || slot.status === 'released'
}

function updatedSlot(slot: Slot, event: SlotEvent, nowMs: number): Slot | null {
  const { status, exits } = slot
  switch (event.tag) {
    case 'healthy':
      // A passing health check does not make the process active.
      return status === 'taking' || status === 'released' ? slot : { ...slot, status: 'healthy' }
    case 'primary':
    case 'refused':
      return { ...slot, status: 'healthy' }
    case 'released':
      return { ...slot, status: 'released' }
    case 'loaded':
    case 'release-timeout':
      return slot
    case 'unhealthy':
    case 'start-timeout':
    case 'takeover-timeout':
    case 'watchdog':
    case 'over-limit':
    case 'starved':
      return status === 'released' ? slot : { ...slot, status: 'bad' }
    case 'exited':
      if (status === 'ending') return null
      return {
        ...slot,
        status: event.restarting ? 'starting' : 'down',
        exits: event.isPlanned ? recentExits(exits, nowMs) : recordExit(exits, nowMs),
        isExitPlanned: event.isPlanned === true
      }
    case 'start-failed':
      return { ...slot, status: 'down', exits: recordExit(exits, nowMs), isExitPlanned: false }
    case 'ended':
      return null
    default:
      return unreachable(event)
  }
}
