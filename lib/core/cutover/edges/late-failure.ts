/**
 * Handles a late failure: a crash loop or bad health of a release after its trial. Where possible, the node
 * first tests the previous version, so that an outage which affects both causes no rollback. The rules
 * ("rows") in `core/blame/` say whether to test, and what follows. A release is "completed" once its rollout
 * is over.
 */
import { backoffMs } from '../../base/backoff.ts'
import { MINUTE, SECOND } from '../../base/units.ts'
import { findRow, type Decision } from '../../blame/blame.ts'
import { lateReportRows, lateRetryRows, lateTestRows, trafficRows } from '../../blame/other-rows.ts'
import type { Event, SlotEvent } from '../events.ts'
import {
  blameFailure,
  followsBoot,
  isCompleted,
  mayRollBackByItself,
  whereItWorked
} from '../failure-blame.ts'
import { quarantineKind } from '../failure-reasons.ts'
import { lateFailureOf, type LateFailure } from '../failure-state.ts'
import { isCrashLoop } from '../restart-backoff.ts'
import { findRollbackTarget, type RollbackTarget } from '../rollback-target.ts'
import type { CutoverState } from '../state.ts'
import { otherSlot, type StepBuilder } from '../step-builder.ts'
import { isWorking } from '../version-health.ts'
import { hasOldFailedOnData, noteFailureOutput } from './failed-conversion.ts'
import { failureReason } from './failure-reason.ts'
import { isBefore, isRestartOp } from './operation.ts'
import { endPendingFailure, followInTrial } from './pending-failure.ts'
import {
  beginTest,
  canOverlap,
  enterPhase,
  excuseRelease,
  restartLiveSlot,
  retryRelease,
  stopTest,
  updateLateFailure
} from './previous-version-test.ts'
import { rollBackCommitted } from './rollback-requests.ts'
import { awaitRecovery, commit } from './trial.ts'

/** Bad health must last this long, beyond the release's own `badFor`. */
const badHealthMs = 30 * SECOND
/** A crash loop is over once the app has been healthy for this long. */
const recoveryMs = MINUTE
/** The delay after both versions have failed. It grows after a completion, when every node tests. */
const retestMs = MINUTE
const retestBackoff = { leastMs: 2 * MINUTE, mostMs: 30 * MINUTE }

/** Records a failure or recovery of the installed release's process. */
export function trackLateFailure(step: StepBuilder, event: SlotEvent): void {
  const { slots, live } = step.state
  const known = lateFailureOf(step.state)
  const isRetry = known?.phase === 'retrying'
  if (event.tag === 'healthy') {
    const healthyMs = known?.healthyMs ?? step.nowMs
    if (known?.isCrashLoop === true || isRetry) updateLateFailure(step, { healthyMs })
    else if (known !== null) clear(step)
    return
  }
  const isCommitted = isSupervising(step.state) || step.state.op?.state === 'committed'
  if (!isCommitted || 'isPlanned' in event) return
  const hasExited = event.tag === 'exited' || event.tag === 'start-failed'
  if (!hasExited && event.tag !== 'unhealthy' && event.tag !== 'start-timeout') return
  const exits = slots[live]?.exits ?? []
  const loops = known?.isCrashLoop === true || (hasExited && isCrashLoop(exits))
  if (hasExited && !loops && !isRetry) return
  const cause = failureReason(event) ?? 'exit'
  const reason = quarantineKind(cause) === 'host' ? cause : loops ? 'crash-loop' : 'health'
  const { nowMs } = step
  const cycleMs = loops ? nowMs - (exits.at(-2) ?? nowMs) : 0
  const begun = { sinceMs: nowMs, phase: 'observing', phaseMs: nowMs, sharedFailures: 0 } as const
  const base = known ?? { kind: 'late' as const, ...begun, excuse: null }
  const failure = { ...base, reason, cycleMs, isCrashLoop: loops, healthyMs: null }
  step.failure(failure)
  const row = blameFailure(step.state, { tag: 'late-event', failure, event })
  if (row.excuse !== undefined) {
    step.follow(row)
    excuseRelease(step, row.excuse)
  } else if (isRetry) enterPhase(step, 'confirmed')
}

/** Call it after each event. Logs the rule by which the node waits, whenever that rule changes. */
export function followLateWait(step: StepBuilder): void {
  const row = waitingRow(step.state)
  if (row !== null && row !== step.state.lastDecision?.row) step.follow(row)
}

/** The row that keeps the node from testing the previous version, if one does. */
function waitingRow(state: CutoverState): Decision | null {
  const failure = lateFailureOf(state)
  if (failure?.healthyMs !== null || !isSupervising(state)) return null
  const { phase } = failure
  if (phase !== 'observing' && phase !== 'both-fail' && phase !== 'no-target') return null
  const row = blameFailure(state, { tag: 'late-failure', failure })
  return row.action === 'wait' ? row : null
}

/** Begins the test that the release has just been stopped for. False if there is none. */
export function testInsteadOfRestart(step: StepBuilder): boolean {
  const { op } = step.state
  const lateFailure = lateFailureOf(step.state)
  if (lateFailure?.phase !== 'stopping') return false
  const target = findRollbackTarget(step.state, lateFailure.reason)
  const mayTest = target !== null && isSupervising(step.state) && op?.turn !== 'upgrade'
  if (mayTest) beginTest(step, target.pair)
  else enterPhase(step, 'observing')
  return mayTest
}

export function lateFailureDeadlineMs(state: CutoverState): number | null {
  const lateFailure = lateFailureOf(state)
  if (lateFailure === null || !isSupervising(state)) return null
  const { phase, phaseMs, healthyMs, sharedFailures } = lateFailure
  if (healthyMs !== null) return healthyMs + recoveryMs
  if (phase === 'confirming') return phaseMs + confirmationMs(state, lateFailure)
  if (phase === 'confirmed') return phaseMs
  if (phase === 'no-target') return phaseMs + MINUTE
  if ((phase !== 'observing' && phase !== 'both-fail') || waitingRow(state) !== null) return null
  // Wait for the slot that the previous version needs, and for a fix that may be about to take it.
  const isUpgradeDue = state.op?.turn === 'upgrade'
  if (state.slots[otherSlot(state.live)] !== null || isUpgradeDue) return null
  if (phase === 'both-fail')
    return phaseMs + (isCompleted(state) ? backoffMs(sharedFailures, retestBackoff) : retestMs)
  return phaseMs + (lateFailure.isCrashLoop && lateFailure.hasYielded !== true ? 0 : badHealthMs)
}

/** How long the previous version must stay healthy while the release does not recover. */
function confirmationMs(state: CutoverState, failure: LateFailure): number {
  const { isCrashLoop: loops, sinceMs, phaseMs, cycleMs } = failure
  // An app can pass its probes and then exit, so it must outlive one run of the release.
  if (isCompleted(state)) return 2 * SECOND + Math.max(0, Math.min(cycleMs, MINUTE))
  // If an outage has just ended, the release needs time for its next probe, or for a restart whose
  // delay grows with the outage.
  return loops ? Math.min(MINUTE, 5 * SECOND + 2 * (phaseMs - sinceMs)) : 10 * SECOND
}

export function onLateFailureDeadline(step: StepBuilder): void {
  const lateFailure = lateFailureOf(step.state)
  if (lateFailure === null) return
  const { reason, phase, healthyMs } = lateFailure
  const target = hasOldFailedOnData(step.state) ? null : findRollbackTarget(step.state, reason)
  if (healthyMs !== null) clear(step)
  else if (target === null) {
    stopTest(step)
    enterPhase(step, 'no-target')
  } else if (phase === 'no-target') enterPhase(step, 'observing')
  else if (phase === 'observing' || phase === 'both-fail') testOrRollBack(step, lateFailure, target)
  else retryOrRollBack(step, lateFailure)
}

/** The previous version has passed its test. A second attempt is a restart, or a new trial. */
function retryOrRollBack(step: StepBuilder, failure: LateFailure): void {
  const { state } = step
  const hasRetried = failure.phase === 'confirmed'
  const verdict = hasRetried ? null : blameFailure(state, { tag: 'late-failure', failure })
  if (verdict?.action === 'roll-back') return rollBack(step, failure, verdict)
  const row = findRow(lateRetryRows, {
    hasRetried,
    isCompleted: isCompleted(state),
    isCrashLoop: failure.reason === 'crash-loop'
  })
  if (row.action === 'roll-back') return rollBack(step, failure, row)
  step.follow(row)
  retryRelease(step)
}

/**
 * Ends the trial of a completed release that fails after it has worked. The old version is then
 * tested without traffic, so that an outage does not switch every node back.
 */
export function endTrialForTest(step: StepBuilder, event: SlotEvent): void {
  const { tag } = event
  if (failureReason(event) !== null && !('isPlanned' in event)) endTrialAfterBoot(step)
  const { op, group, slots, live } = step.state
  if (op?.state !== 'trial' || op.warm || group !== null || !isCompleted(step.state)) return
  const hasFailed =
    tag === 'unhealthy' || (tag === 'exited' && isCrashLoop(slots[live]?.exits ?? []))
  const isTestable = findRollbackTarget(step.state, 'health')?.how === 'code'
  if (hasFailed && isTestable && whereItWorked(step.state, op.release) === 'here') commit(step)
}

/**
 * Commits the trial of a completed release that fails just after a boot. The failure is then handled as a
 * late one, so a dependency that is slow to start causes no rollback.
 */
function endTrialAfterBoot(step: StepBuilder): void {
  const { state, nowMs } = step
  const isInTrial = state.op?.state === 'trial' && !isRestartOp(state.op)
  if (isInTrial && isCompleted(state) && followsBoot(state, nowMs)) commit(step)
}

/** Whether a failure that no rollback can end counts against the release. */
export function isLateFailureBlamed(state: CutoverState, failure: LateFailure): boolean {
  if (failure.phase !== 'no-target') return false
  return blameFailure(state, { tag: 'late-failure', failure }).fault === 'release'
}

/** Whether the node keeps the failure out of every rollout's evidence, even as a baseline node. */
export function isLateFailureUnreported(
  state: CutoverState,
  { phase, reason }: LateFailure
): boolean {
  const { action } = findRow(lateReportRows, {
    hasHostFault: quarantineKind(reason) === 'host',
    isCompleted: isCompleted(state),
    canRollBack: phase !== 'no-target'
  })
  return action === 'ignore'
}

function testOrRollBack(step: StepBuilder, failure: LateFailure, target: RollbackTarget): void {
  const row = findRow(lateTestRows, {
    canOverlap: canOverlap(step.state),
    sharesState: target.how === 'code',
    isCompleted: isCompleted(step.state)
  })
  if (row.action === 'roll-back') return rollBack(step, failure, row)
  const { action } = step.follow(row)
  if (action === 'test-beside') beginTest(step, target.pair)
  else if (action === 'keep') excuseRelease(step, 'untestable')
  else {
    enterPhase(step, 'stopping')
    restartLiveSlot(step)
  }
}

function rollBack(step: StepBuilder, failure: LateFailure, row: Decision): void {
  const { phase, reason, isCrashLoop: loops } = failure
  // During the test, the release has become the fix for its cluster's outage, so the node decides again.
  if (!mayRollBackByItself(step.state)) {
    stopTest(step)
    return enterPhase(step, 'observing')
  }
  enterPhase(step, phase)
  if (loops) restartLiveSlot(step)
  rollBackCommitted(step, reason, row)
}

/** Whether failed requests say nothing about the release, because of a reboot or an outage. */
export function isTrafficExcused(state: CutoverState, nowMs: number): boolean {
  const { action } = findRow(trafficRows, {
    isCompleted: isCompleted(state),
    isExcused: lateFailureOf(state)?.phase === 'waiting',
    sharesOutage: state.group?.sharesOutage === true,
    followsBoot: followsBoot(state, nowMs)
  })
  return action === 'ignore'
}

/** Whether a committed release should be serving, with no handover or rollback in progress. */
function isSupervising({ pointer, op, pending, suspended, fault }: CutoverState): boolean {
  if (pointer === null || suspended.includes(pointer.release)) return false
  return fault === null && pending === null && (op === null || isBefore(op.state, 'cutover'))
}

function clear(step: StepBuilder): void {
  stopTest(step)
  step.failure(null)
  step.set({ lastDecision: null })
}

/** In a rollback, a healthy main process serves until the old version is back. */
export function onProcessFinding(
  step: StepBuilder,
  { live, release, finding, facts }: Extract<Event, { tag: 'process-finding' }>
): boolean {
  const { fault, slots } = step.state
  const slot = slots[live]
  if (live !== step.state.live || slot?.release !== release) return false
  step.slot(live, { ...slot, finding })
  if (fault !== null) return true
  endPendingFailure(step)
  if (finding !== undefined && finding.status !== 'starting') endTrialAfterBoot(step)
  const { op } = step.state
  if (finding === undefined || finding.status === 'starting') {
    if (!isWorking(step.state)) return true
    if (op?.state === 'trial' && op.deadline === null) commit(step)
    else if (op?.state === 'stuck' && op.from === null) awaitRecovery(step, op)
    return true
  }
  const { reason } = finding
  noteFailureOutput(step, release, facts.loggedConnectionError === true)
  // During a switch of versions or a failure of the web process, the handling of that takes precedence.
  const isSettled = isSupervising(step.state) && lateFailureOf(step.state) === null
  if (op?.state !== 'trial' && !isSettled) return true
  const row = blameFailure(step.state, { tag: 'finding', finding, facts, nowMs: step.nowMs })
  if (op?.state === 'trial') followInTrial(step, row, reason)
  else if (row.action === 'wait') step.follow(row)
  else rollBackCommitted(step, reason, row)
  return true
}
