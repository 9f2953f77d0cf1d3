/**
 * Starts the previous version without traffic, to learn whether a release that fails after its trial is at
 * fault, or an outage affects both versions. `LateFailure.phase` records how far the test has come.
 */
import { findRow } from '../../blame/blame.ts'
import { lateTestFailedRows } from '../../blame/other-rows.ts'
import type { Pair } from '../../records/current-pointer.ts'
import type { SlotEvent } from '../events.ts'
import type { CutoverState } from '../state.ts'
import { otherSlot, type StepBuilder } from '../step-builder.ts'
import { failureReason } from './failure-reason.ts'
import { lateFailureOf, type LateFailure } from '../failure-state.ts'

/**
 * Whether both versions can run at once and be probed separately. Above integration level 0, the
 * versions share their sockets, so a probe could reach either version.
 */
export function canOverlap({ handover, level, prevLevel }: CutoverState): boolean {
  return handover === 'overlap' && level === 0 && prevLevel === 0
}

export function beginTest(step: StepBuilder, previous: Pair): void {
  const { live, restartAt } = step.state
  step.start(otherSlot(live), previous)
  step.set({ restartAt })
  enterPhase(step, 'testing')
}

/** Handles an event of the previous version while it is being tested. */
export function onPreviousVersionEvent(step: StepBuilder, event: SlotEvent): void {
  const lateFailure = lateFailureOf(step.state)
  if (lateFailure === null || !isTesting(step.state) || 'isPlanned' in event) return
  if (event.tag === 'healthy') {
    if (lateFailure.phase === 'testing') enterPhase(step, 'confirming')
  } else if (failureReason(event) !== null) {
    endPreviousVersion(step)
    updateLateFailure(step, { sharedFailures: lateFailure.sharedFailures + 1 })
    const row = findRow(lateTestFailedRows, { canOverlap: canOverlap(step.state) })
    if (step.follow(row).action === 'test-again') enterPhase(step, 'both-fail')
    else excuseRelease(step, 'both-fail')
  }
}

/** Starts the release once more, since an outage may have ended just before the test. */
export function retryRelease(step: StepBuilder): void {
  if (canOverlap(step.state)) restartLiveSlot(step)
  else endPreviousVersion(step)
  enterPhase(step, 'retrying')
}

/** Stops the previous version if it is being tested. */
export function stopTest(step: StepBuilder): void {
  if (!isTesting(step.state) && lateFailureOf(step.state)?.phase !== 'stopping') return
  endPreviousVersion(step)
  enterPhase(step, 'observing')
}

/** Stops the test so that an upgrade that is due can start its process. False if no test was stopped. */
export function yieldToUpgrade(step: StepBuilder): boolean {
  // An upgrade that never begins must not prevent every test.
  if (!isTesting(step.state) || lateFailureOf(step.state)?.hasYielded === true) return false
  stopTest(step)
  updateLateFailure(step, { hasYielded: true })
  return true
}

/** Keeps restarting the release for as long as this failure lasts. */
export function excuseRelease(step: StepBuilder, excuse: LateFailure['excuse']): void {
  stopTest(step)
  updateLateFailure(step, { excuse })
  enterPhase(step, 'waiting')
}

/** Stops the installed release, which starts again once it has ended. */
export function restartLiveSlot(step: StepBuilder): void {
  const { slots, live } = step.state
  const slot = slots[live]
  if (slot === null) return
  // The launcher may have a restart scheduled even for a slot that is down.
  step.slot(live, { ...slot, status: 'ending', restarts: true })
  step.set({ restartAt: null })
  step.command({ tag: 'end', slot: live, drain: false })
}

export function enterPhase(step: StepBuilder, phase: LateFailure['phase']): void {
  updateLateFailure(step, { phase, phaseMs: step.nowMs })
}

export function updateLateFailure(step: StepBuilder, changes: Partial<LateFailure>): void {
  const lateFailure = lateFailureOf(step.state)
  if (lateFailure !== null) step.failure({ ...lateFailure, ...changes })
}

function isTesting(state: CutoverState): boolean {
  const phase = lateFailureOf(state)?.phase
  const isBesideRetry = (phase === 'retrying' || phase === 'confirmed') && canOverlap(state)
  return phase === 'testing' || phase === 'confirming' || isBesideRetry
}

function endPreviousVersion(step: StepBuilder): void {
  const { slots, live, pointer } = step.state
  const other = otherSlot(live)
  if (slots[other]?.release === pointer?.prev?.release) step.end(other, false)
}
