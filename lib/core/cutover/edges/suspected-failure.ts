/**
 * Decides whether a release that exited or failed its probe is to blame. After the rollback, the node
 * observes the old version: if that fails too, an outage is likely. The rules in `core/blame/` then either
 * blame the release or grant another attempt. No failure is reported to the fleet before that.
 */
import { backoffMs } from '../../base/backoff.ts'
import { HOUR, MINUTE, SECOND } from '../../base/units.ts'
import {
  countedAttempts,
  isLastAttempt,
  judgeAttempt,
  nextAttempt,
  noAttempts,
  spacingMs
} from '../../blame/attempts.ts'
import { findRow } from '../../blame/blame.ts'
import { oldVersionBackRows } from '../../blame/other-rows.ts'
import { mainProcess } from '../../records/ota-json/process-names.ts'
import {
  blameFailure,
  followsBoot,
  isProcessFailure,
  judgeFailure,
  mayHaveBrokenOld,
  signalOf,
  whereItWorked
} from '../failure-blame.ts'
import type { Reason } from '../failure-reasons.ts'
import { isFailing } from '../guard/member-failure.ts'
import { firstFailureLine, hasFailedBefore, isQuarantined, lifted } from '../quarantine.ts'
import { recentExits } from '../restart-backoff.ts'
import { soonMs } from '../run-record.ts'
import type { CutoverState, FailedAttempt, MachineTest, Op } from '../state.ts'
import { slotRunning, type StepBuilder } from '../step-builder.ts'
import { versionHealth } from '../version-health.ts'
import { isBefore, isRestartOp, opDefaults } from './operation.ts'
import { installedFailureOf, lateFailureOf, oldVersionCheckOf } from '../failure-state.ts'

/** How long the old version is observed. A failing probe shows only after `badFor`, 10 seconds by default. */
const observationMs = { afterExit: 10 * SECOND, afterProbe: 20 * SECOND, most: 5 * MINUTE }
/** A version must outlive the run that failed by this factor. */
const runMargin = 1.25
const secondAttemptMaxMs = 30 * MINUTE
/** The delay before a retry while the old version fails after a release command, which may have broken it. */
const afterMigrationMs = MINUTE
/** The same delay without a release command. It is longer, since the release may be causing the outage. */
const outageBackoff = { leastMs: 10 * MINUTE, mostMs: 2 * HOUR }
/** After machine crashes, the old version must run `margin` times as long, since hardware fails at random. */
const machineTest = { leastMs: 2 * MINUTE, margin: 4 }

/** Records how a release has failed, while its process is still known. */
export function suspectRelease(step: StepBuilder, op: Op, reason: Reason): void {
  if (isRestartOp(op)) return
  const { state, nowMs } = step
  const { release, verdicts } = op
  const isTestable = isProcessFailure(reason) || reason === 'baseline-bad'
  if (!isTestable || state.isDaemon || state.pointer === null) return forgetAttempt(step)
  if (reason === 'machine-down') {
    const attempt = machineAttempt({ longestMs: state.machineTest?.longestMs ?? soonMs, release })
    return endCheck(step, { ...attempt, verdicts, isRollbackOver: false })
  }
  const isInstalled = state.pointer.release === release
  const { finding, exits = [] } = (isInstalled ? state.slots[state.live] : null) ?? {}
  const failed = finding?.status === 'starting' ? undefined : finding
  const process = (failed?.process ?? mainProcess) === mainProcess ? 'web' : 'worker'
  const runMs = failed?.runMs ?? nowMs - (recentExits(exits, nowMs).at(-2) ?? nowMs)
  const leastMs =
    signalOf(reason) === 'exit' || reason === 'crash-loop'
      ? observationMs.afterExit
      : observationMs.afterProbe
  const hasStandby = op.warm && slotRunning(state, op.from?.release ?? '') !== null
  // Each handover restarts the workers.
  const isOldRestarted = process === 'worker' || !(op.state === 'cutover' || hasStandby)
  step.set({
    lastFailure: { release, atMs: reason === 'baseline-bad' ? null : nowMs, isOldRestarted }
  })
  const earlier =
    state.failedAttempt?.release === release ? state.failedAttempt.attempts : noAttempts
  endCheck(step, {
    release,
    reason,
    process,
    verdicts,
    isRollbackOver: false,
    followsBoot: op.state === 'trial' && followsBoot(state, nowMs),
    attempts: nextAttempt(earlier),
    observeMs: Math.min(observationMs.most, leastMs + Math.ceil(runMargin * runMs)),
    ageMs: isInstalled ? nowMs - (state.healthPeriod?.installedMs ?? nowMs) : 0
  })
}

/** The attempt of a release during which the machine has gone down. */
export function machineAttempt(test: Pick<MachineTest, 'release' | 'longestMs'>): FailedAttempt {
  const { release, longestMs: ageMs } = test
  const observeMs = Math.max(machineTest.leastMs, machineTest.margin * ageMs)
  const facts = {
    process: 'web',
    isRollbackOver: true,
    followsBoot: true,
    attempts: noAttempts
  } as const
  return { release, reason: 'machine-down', ...facts, observeMs, ageMs, verdicts: null }
}

/** Begins to observe the installed version, in order to judge the attempt. */
export function checkOldVersion(
  step: StepBuilder,
  failedAttempt: FailedAttempt,
  hasOldVersionFailed = false
): void {
  const facts = { hasOldVersionFailed, oldVersionFailure: installedFailureOf(step.state) }
  step.set({
    failedAttempt,
    failure: { kind: 'checking-old-version', sinceMs: step.nowMs, ...facts }
  })
}

/**
 * Call it when the old version is back, before the op ends. Returns the reason to record for now,
 * which is `suspected-failure` if the result follows later.
 */
export function testOldVersion(step: StepBuilder, op: Op, reason: Reason): Reason {
  if (isRestartOp(op)) return reason
  const known = step.state.failedAttempt
  if (known?.release !== op.release || known.isRollbackOver || known.reason !== reason)
    suspectRelease(step, op, reason)
  const { failedAttempt: attempt, slots, live } = step.state
  if (attempt === null) return reason
  const oldVersionFailure = installedFailureOf(step.state)
  const hasOldVersionFailed =
    op.state === 'stuck' ||
    slots[live]?.status === 'bad' ||
    (op.state === 'cutover' && oldVersionFailure !== null) ||
    recentExits(slots[live]?.exits ?? [], step.nowMs).length > 0
  checkOldVersion(step, { ...attempt, isRollbackOver: true }, hasOldVersionFailed)
  if (reason === 'baseline-bad') return reason
  if (!isBlamedAtOnce(step, attempt, hasOldVersionFailed)) return 'suspected-failure'
  forgetAttempt(step)
  return reason
}

/** Whether a passed probe says enough about the old version. Otherwise the node observes it first. */
function isBlamedAtOnce(step: StepBuilder, failure: FailedAttempt, hasFailed: boolean): boolean {
  const { state } = step
  const { release, process } = failure
  const verdict = blameFailure(state, { tag: 'old-version-observed', failure, hasFailed })
  const row = findRow(oldVersionBackRows, {
    wasTested: lateFailureOf(state)?.phase === 'confirmed',
    process,
    hasWorked: whereItWorked(state, release) !== 'nowhere',
    hasServed: state.lastServed === release,
    hasFailedBefore: hasFailedBefore(state, release),
    wouldBeBlamed: verdict.fault === 'release'
  })
  if (step.follow(row).action === 'observe') return false
  step.follow(verdict, release)
  return true
}

/** Call it after each event. A single crash of the old version only prolongs its observation. */
export function watchOldVersion(step: StepBuilder): void {
  const { failedAttempt: attempt, op } = step.state
  if (attempt === null) return
  const check = oldVersionCheckOf(step.state)
  const isUpgrading = op !== null && !isRestartOp(op) && !isBefore(op.state, 'cutover')
  if (isUpgrading && op.release !== attempt.release) return forgetAttempt(step)
  const hasStartedAgain = isUpgrading && op.state !== 'back' && op.state !== 'stuck'
  if (hasStartedAgain && (check !== null || !attempt.isRollbackOver))
    return allowRetry(step, attempt)
  if (check === null || check.hasOldVersionFailed) return
  const { status, isServing } = versionHealth(step.state)
  if (lateFailureOf(step.state) !== null || (isServing && isFailing(status)))
    step.set({ failure: { ...check, hasOldVersionFailed: true } })
}

export function suspicionDeadlineMs(state: CutoverState): number | null {
  const { failedAttempt: attempt, healthPeriod: period, op } = state
  if (attempt?.isRollbackOver !== true) return null
  const { release, reason, observeMs, ageMs, attempts } = attempt
  const check = oldVersionCheckOf(state)
  if (check !== null) {
    if (period?.isWorking === true) return Math.max(check.sinceMs, period.sinceMs) + observeMs
    if (mayHaveBrokenOld(state, release)) return check.sinceMs + afterMigrationMs
    return reason === 'baseline-bad'
      ? null
      : check.sinceMs + backoffMs(countedAttempts(attempts), outageBackoff)
  }
  if (period?.release !== release || !period.isWorking || op?.state === 'back' || ageMs === 0)
    return null
  return period.installedMs + Math.min(secondAttemptMaxMs, Math.ceil(runMargin * ageMs))
}

/** Judges the failed attempt after observing the old version, or notes that a retry outlasted it. */
export function onSuspicionDeadline(step: StepBuilder): void {
  const { failedAttempt: attempt, lastOp, op, healthPeriod } = step.state
  if (attempt === null) return
  const { release, reason, verdicts } = attempt
  const check = oldVersionCheckOf(step.state)
  allowRetry(step, attempt)
  if (check === null) return
  if (reason === 'baseline-bad') {
    // The release was quarantined because the old version was failing, and that has ended.
    if (!isLastAttempt(attempt.attempts)) step.lines(lifted(step.state, release, 'host', 'retry'))
    return
  }
  const hasFailed = check.hasOldVersionFailed || healthPeriod?.isWorking !== true
  const seen = { tag: 'old-version-observed', failure: attempt, hasFailed } as const
  const { row, attempts } =
    reason === 'machine-down' ? judgeMachine(step, release) : judgeFailure(step.state, seen)
  const { action, fault } = step.follow(row, release)
  if (action === 'retry') {
    if (fault === 'outage') {
      endSpacing(step, release)
      return allowRetry(step, { ...attempt, attempts })
    }
    // Without a sign of an outage, the next attempt counts as working only once it has outlasted this one.
    step.set({ failedAttempt: attempt })
    if (!attempt.followsBoot) step.line(firstFailureLine(release, reason))
    return
  }
  // It has had its second attempt, and another would endanger the machine again.
  if (reason === 'machine-down') step.line(firstFailureLine(release, reason))
  forgetAttempt(step)
  const recorded = fault === 'release' ? reason : 'baseline-bad'
  if (op?.release === release) step.drop('superseded', 'superseded')
  step.quarantine(release, recorded)
  step.report({ ...opDefaults, op: lastOp, release, from: null, verdicts }, 'failed', recorded)
}

/** Only the machine is judged, so an old version that has exited for a late service still passes. */
function judgeMachine(step: StepBuilder, release: string): ReturnType<typeof judgeFailure> {
  const { machineTest: test, healthPeriod } = step.state
  const { lead = 0, hasGoneDown = false, longestMs = soonMs } = test ?? {}
  const whileUp = healthPeriod?.isWorking === true ? 'works' : 'unclear'
  const seen = { signal: 'machine-down', oldVersion: hasGoneDown ? 'fails' : whileUp } as const
  const judged = judgeAttempt({ ...noAttempts, confirmations: lead }, seen)
  const { confirmations } = judged.attempts
  step.set({ machineTest: { release, longestMs, lead: confirmations, hasGoneDown: false } })
  return judged
}

/** The failed attempt that is neither blamed on the release yet, nor cleared by a longer retry. */
export function openSuspicion(state: CutoverState): FailedAttempt | null {
  const { failedAttempt: attempt, pointer } = state
  if (attempt === null || isQuarantined(state, attempt.release)) return null
  const { release, reason, isRollbackOver, ageMs } = attempt
  const isOver = isRollbackOver && ageMs === 0 && pointer?.release === release
  return isOver || reason === 'baseline-bad' ? null : attempt
}

/** Ends the minimum delay between two attempts. Returns false if it was already over. */
export function endSpacing(step: StepBuilder, release: string): boolean {
  const { lastFailure: last } = step.state
  if (last?.release !== release || last.atMs === null) return false
  step.set({ lastFailure: { ...last, atMs: null } })
  return step.nowMs < last.atMs + spacingMs.usual
}

export function forgetAttempt(step: StepBuilder): void {
  endCheck(step, null)
}

/** Ends the check of the old version, and any doubt about the next attempt. */
export function allowRetry(step: StepBuilder, attempt: FailedAttempt): void {
  endCheck(step, { ...attempt, isRollbackOver: true, ageMs: 0 })
}

/** Ends the check of the old version, if there is one, and sets what is remembered. */
function endCheck(step: StepBuilder, failedAttempt: FailedAttempt | null): void {
  step.set({ failedAttempt, failure: installedFailureOf(step.state) })
}
