/**
 * Handles a first install that misses its start timeout. It is reported as failed, but its process may go on:
 * the node has no other version, and an app that converts or checks its data would only begin again. In case
 * it hangs, it is restarted after a limit. The limits double each time, so a start of any length can finish.
 */
import { backoffMs } from '../../base/backoff.ts'
import { DAY, HOUR, MINUTE } from '../../base/units.ts'
import type { Event } from '../events.ts'
import { lifted } from '../quarantine.ts'
import type { CutoverState, Op, SlotName } from '../state.ts'
import type { StepBuilder } from '../step-builder.ts'
import { abortHandover, newSlot } from './handover.ts'

/**
 * The process is restarted after `idleLimit` without a sign of work, and after `totalLimit` in any case. Both
 * count from the start timeout.
 */
const idleLimit = { leastMs: 10 * MINUTE, mostMs: 6 * HOUR }
const totalLimit = { leastMs: 30 * MINUTE, mostMs: 7 * DAY }

/** Whether a first install is still starting, after its start timeout. */
export function isLateFirstInstall(state: CutoverState): boolean {
  return isStartingFirst(state) && state.op.deadline !== null
}

/** Whether `newest` interrupts the late start. Not if it has failed here too, or neither would finish. */
export function givesWayTo(state: CutoverState, newest: string | undefined): boolean {
  const hasFailed = state.quarantine.some(({ release }) => release === newest)
  return isLateFirstInstall(state) && newest !== undefined && !hasFailed
}

function isStartingFirst(state: CutoverState): state is CutoverState & { readonly op: Op } {
  const { op, pointer } = state
  return pointer === null && op?.state === 'cutover' && op.next === null
}

/** Sees each event first. Returns true if the event needs no further handling. */
export function onFirstInstallEvent(step: StepBuilder, event: Event): boolean {
  const { state, nowMs } = step
  if (!isStartingFirst(state)) return false
  const { op } = state
  const slot = newSlot(step, op)
  const late = state.lateStart?.release === op.release ? state.lateStart : undefined
  if (op.deadline === null || late === undefined) {
    const current = state.slots[slot]
    if (!isSlowStart(event, slot) || current?.status !== 'starting') return false
    step.slot(slot, { ...current, status: 'bad' })
    step.quarantine(op.release, 'start-timeout')
    step.report(op, 'failed', 'start-timeout')
    const attempt = late?.attempt ?? 1
    const idleMs = backoffMs(attempt, idleLimit)
    step.set({
      op: { ...op, deadline: nowMs + idleMs },
      lateStart: { release: op.release, attempt, spareMs: backoffMs(attempt, totalLimit) - idleMs }
    })
    return true
  }
  if (event.tag === 'still-starting') {
    const addedMs = Math.min(late.spareMs, nowMs + backoffMs(late.attempt, idleLimit) - op.deadline)
    step.set({
      op: { ...op, deadline: op.deadline + addedMs },
      lateStart: { ...late, spareMs: late.spareMs - addedMs }
    })
  } else if (event.tag === 'tick' && op.deadline <= nowMs) {
    step.set({ lateStart: { ...late, attempt: late.attempt + 1 } })
    abortHandover(step, 'start-timeout')
  } else if (event.tag === 'start-again') {
    abortHandover(step, 'superseded')
    step.lines(lifted(step.state, op.release, 'own', 'operator'))
  } else if (event.tag === 'superseded' && event.release === op.release)
    abortHandover(step, event.tag)
  else {
    if (event.tag === 'reconfigured') abortHandover(step, 'superseded')
    if (event.tag === 'healthy' && event.slot === slot)
      step.lines(lifted(state, op.release, 'own', 'retry'))
    return false
  }
  return true
}

/** Whether the start timed out with no known cause. Waiting would not cure a taken port or a wrong probe. */
function isSlowStart(event: Event, slot: SlotName): boolean {
  if (event.tag !== 'start-timeout' || event.slot !== slot) return false
  const hasCause =
    event.fault !== undefined ||
    event.loggedConnectionError === true ||
    event.isProbeRejected === true
  return !hasCause && event.isExternal !== true && event.isOperatorLimit !== true
}
