/**
 * Handles a release that fails after its trial. If the two versions can overlap, the previous one
 * is tested first, so that an outage which affects both causes no rollback.
 */
import { MINUTE, SECOND } from '../../base/units.ts'
import type { SlotEvent } from '../events.ts'
import { quarantineKind } from '../failure-reasons.ts'
import { backoffMs, isCrashLoop } from '../restart-backoff.ts'
import type { CutoverState, LateFailure } from '../state.ts'
import { otherSlot, type StepBuilder } from '../step-builder.ts'
import { failureReason } from './failure-reason.ts'
import { isBefore } from './operation.ts'
import { rollBackCommitted } from './rollback-requests.ts'
import { findRollbackTarget } from './rollback.ts'

/** Bad health must last this long, beyond the release's own `badFor`. */
const badHealthMs = 30 * SECOND
/** A crash loop is over once the app has been healthy for this long. */
const recoveryMs = MINUTE
const retestBackoff = { leastMs: 2 * MINUTE, mostMs: 30 * MINUTE }

/** Records a failure or recovery of the installed release's process. */
export function trackLateFailure(step: StepBuilder, event: SlotEvent): void {
  const { lateFailure: known, slots, live } = step.state
  if (event.tag === 'healthy') {
    if (known?.isCrashLoop === true) update(step, { healthyMs: step.nowMs })
    else if (known !== null) clear(step)
    return
  }
  if (!isSupervising(step.state)) return
  const hasExited = event.tag === 'exited' || event.tag === 'start-failed'
  if (!hasExited && event.tag !== 'unhealthy' && event.tag !== 'start-timeout') return
  const loops = known?.isCrashLoop === true || (hasExited && isCrashLoop(slots[live]?.exits ?? []))
  if (hasExited && !loops) return
  const cause = failureReason(event) ?? 'exit'
  const reason = quarantineKind(cause) === 'host' ? cause : loops ? 'crash-loop' : 'health'
  const { nowMs } = step
  const base =
    known ?? ({ sinceMs: nowMs, phase: 'observing', phaseMs: nowMs, sharedFailures: 0 } as const)
  step.set({ lateFailure: { ...base, reason, isCrashLoop: loops, healthyMs: null } })
}

/** Handles an event of the previous version while it is being tested. */
export function onPreviousVersionEvent(step: StepBuilder, event: SlotEvent): void {
  const { lateFailure, live } = step.state
  if (lateFailure === null || !isTesting(lateFailure)) return
  if (event.tag === 'healthy') enter(step, 'confirming')
  else if (failureReason(event) !== null) {
    step.end(otherSlot(live), false)
    update(step, { sharedFailures: lateFailure.sharedFailures + 1 })
    enter(step, 'shared')
  }
}

export function lateFailureDeadlineMs(state: CutoverState): number | null {
  const { lateFailure } = state
  if (lateFailure === null || !isSupervising(state)) return null
  const { phase, phaseMs, healthyMs, sharedFailures } = lateFailure
  if (healthyMs !== null) return healthyMs + recoveryMs
  if (phase === 'confirming') return phaseMs + confirmationMs(lateFailure)
  if (phase === 'testing') return null
  if (phase === 'kept') return phaseMs + MINUTE
  // Wait for the slot that the previous version needs, and for a fix that may be about to take it.
  const isFixNear = state.op?.turn === 'go'
  if (state.slots[otherSlot(state.live)] !== null || isFixNear) return null
  if (phase === 'shared') return phaseMs + backoffMs(sharedFailures, retestBackoff)
  return phaseMs + (lateFailure.isCrashLoop ? 0 : badHealthMs)
}

/**
 * How long the release must keep failing beside a healthy previous version. If an outage has just
 * ended, it needs time for its next probe, or for a restart whose delay grows with the outage.
 */
function confirmationMs({ isCrashLoop: loops, sinceMs, phaseMs }: LateFailure): number {
  return loops ? Math.min(MINUTE, 5 * SECOND + 2 * (phaseMs - sinceMs)) : 10 * SECOND
}

export function onLateFailureDeadline(step: StepBuilder): void {
  const { lateFailure, live, handover, level, prevLevel } = step.state
  if (lateFailure === null) return
  const { reason, phase, healthyMs } = lateFailure
  const target = findRollbackTarget(step, reason)
  // Above level 0 the versions share their sockets, so a probe could reach either.
  const canOverlap = handover === 'overlap' && level === 0 && prevLevel === 0
  if (healthyMs !== null) clear(step)
  else if (target === null) {
    stopTest(step)
    enter(step, 'kept')
  } else if (phase === 'kept') enter(step, 'observing')
  else if (phase !== 'confirming' && canOverlap && target.how === 'code') {
    const { restartAt } = step.state
    step.start(otherSlot(live), target.pair)
    step.set({ restartAt })
    enter(step, 'testing')
  } else {
    enter(step, phase)
    if (lateFailure.isCrashLoop) stopRestarts(step)
    rollBackCommitted(step, reason)
  }
}

/** The launcher may have a restart scheduled even for a slot that is down. */
function stopRestarts(step: StepBuilder): void {
  const { slots, live } = step.state
  const slot = slots[live]
  if (slot === null) return
  step.slot(live, { ...slot, status: 'ending' })
  step.command({ tag: 'end', slot: live, drain: false })
}

/** Whether a committed release should be serving, with no handover or rollback in progress. */
function isSupervising({ pointer, op, pending, parked, fault }: CutoverState): boolean {
  if (pointer === null || parked.includes(pointer.release)) return false
  return fault === null && pending === null && (op === null || isBefore(op.state, 'cutover'))
}

function isTesting({ phase }: LateFailure): boolean {
  return phase === 'testing' || phase === 'confirming'
}

/** Stops the previous version if it is being tested. */
export function stopTest(step: StepBuilder): void {
  const { lateFailure, live } = step.state
  if (lateFailure === null || !isTesting(lateFailure)) return
  step.end(otherSlot(live), false)
  enter(step, 'observing')
}

function clear(step: StepBuilder): void {
  stopTest(step)
  step.set({ lateFailure: null })
}

function enter(step: StepBuilder, phase: LateFailure['phase']): void {
  update(step, { phase, phaseMs: step.nowMs })
}

function update(step: StepBuilder, changes: Partial<LateFailure>): void {
  const { lateFailure } = step.state
  if (lateFailure !== null) step.set({ lateFailure: { ...lateFailure, ...changes } })
}
