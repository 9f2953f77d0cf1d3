/**
 * A first install that misses its start timeout has failed, and is reported so. Its process is left to
 * finish all the same: the node has no other version to offer, and a program that converts or checks
 * existing data would only begin again. A process that shows no sign of work is restarted in the end,
 * because it may be waiting for something that it will never try again.
 */
import { MINUTE } from '../../base/units.ts'
import type { Event } from '../events.ts'
import { lifted } from '../quarantine.ts'
import type { CutoverState, Op } from '../state.ts'
import type { StepBuilder } from '../step-builder.ts'
import { abortHandover, newSlot } from './handover.ts'

const idleLimitMs = 10 * MINUTE

/** Whether a first install is still starting, after its start timeout. */
export function isLateFirstInstall(state: CutoverState): boolean {
  return isStartingFirst(state) && state.op.deadline !== null
}

/** A release that has failed here before does not interrupt it, or neither of the two would finish. */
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
  const waiting: Op = { ...op, deadline: nowMs + idleLimitMs }
  if (op.deadline === null) {
    const current = state.slots[slot]
    // A fault of the host, such as a taken port, will not pass by waiting.
    const isLate = event.tag === 'start-timeout' && event.slot === slot && event.fault === undefined
    if (!isLate || event.isExternal === true || current?.status !== 'starting') return false
    step.slot(slot, { ...current, status: 'bad' })
    step.quarantine(op.release, 'start-timeout')
    step.report(op, 'failed', 'start-timeout')
    step.set({ op: waiting })
    return true
  }
  if (event.tag === 'still-starting') step.set({ op: waiting })
  else if (event.tag === 'tick' && op.deadline <= nowMs) abortHandover(step, 'start-timeout')
  else if (event.tag === 'superseded' && event.release === op.release)
    abortHandover(step, event.tag)
  else {
    if (event.tag === 'reconfigured') abortHandover(step, 'superseded')
    if (event.tag === 'healthy' && event.slot === slot)
      step.lines(lifted(state, op.release, 'own', 'retry'))
    return false
  }
  return true
}
