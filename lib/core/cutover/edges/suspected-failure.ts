/**
 * After an exit or a failed probe, a rollback is also a test of the old version. The node observes
 * all processes of that version, and then asks the table of blame whether the release has failed or
 * gets another attempt. The fleet hears of no failure before that.
 */
import { backoffMs } from '../../base/backoff.ts'
import { HOUR, MINUTE, SECOND } from '../../base/units.ts'
import { decide } from '../../blame/blame.ts'
import { oldVersionBackRows } from '../../blame/other-rows.ts'
import type { ProcessRow } from '../../blame/process-rows.ts'
import { mainProcess } from '../../records/ota-json/process-names.ts'
import {
  attemptsMax,
  blameFailure,
  isProcessFailure,
  signalOf,
  whereItWorked
} from '../failure-blame.ts'
import type { Reason } from '../failure-reasons.ts'
import { isFailing } from '../guard/member-failure.ts'
import { workingSinceMs } from '../health-period.ts'
import { firstFailureLine, hasFailedBefore, isQuarantined, lifted } from '../quarantine.ts'
import { recentExits } from '../restart-backoff.ts'
import type { CutoverState, Op, SuspectedFailure } from '../state.ts'
import type { StepBuilder } from '../step-builder.ts'
import { versionHealth } from '../version-health.ts'
import { isBefore, isRestartOp, opDefaults } from './operation.ts'

/** A failing probe is reported only after `badFor`, which is 15 seconds by default. */
const observationMs = { afterExit: 10 * SECOND, afterProbe: 20 * SECOND, most: 5 * MINUTE }
/** A version must outlive the run that failed by this factor. */
const runMargin = 1.25
const secondAttemptMaxMs = 30 * MINUTE
/** The release's migration may be why the old version fails, so the release is tried now and then. */
const outageBackoff = { leastMs: 10 * MINUTE, mostMs: 2 * HOUR }

/** Records how a release has failed, while its process is still known. */
export function suspectRelease(step: StepBuilder, op: Op, reason: Reason): void {
  if (isRestartOp(op)) return
  const { state, nowMs } = step
  const { release, verdicts } = op
  const isTestable = isProcessFailure(reason) || reason === 'baseline-bad'
  if (!isTestable || state.isDaemon || state.pointer === null) return step.set({ suspected: null })
  const isInstalled = state.pointer.release === release
  const { finding, exits = [] } = (isInstalled ? state.slots[state.live] : null) ?? {}
  const failed = finding?.status === 'starting' ? undefined : finding
  const process = (failed?.process ?? mainProcess) === mainProcess ? 'web' : 'worker'
  const runMs = failed?.runMs ?? nowMs - (recentExits(exits, nowMs).at(-2) ?? nowMs)
  const leastMs =
    signalOf(reason) === 'exit' || reason === 'crash-loop'
      ? observationMs.afterExit
      : observationMs.afterProbe
  step.set({
    suspected: {
      release,
      reason,
      process,
      verdicts,
      phase: 'rolling-back',
      phaseMs: nowMs,
      attempts: (state.suspected?.release === release ? state.suspected.attempts : 0) + 1,
      hasOldVersionFailed: false,
      observeMs: Math.min(observationMs.most, leastMs + Math.ceil(runMargin * runMs)),
      ageMs: isInstalled ? nowMs - (state.healthPeriod?.installedMs ?? nowMs) : 0
    }
  })
}

/**
 * Call it when the old version is back, before the op ends. Returns the reason to record for now,
 * which is `suspected-failure` if the result follows later.
 */
export function testOldVersion(step: StepBuilder, op: Op, reason: Reason): Reason {
  if (isRestartOp(op)) return reason
  const known = step.state.suspected
  if (known?.release !== op.release || known.phase !== 'rolling-back' || known.reason !== reason)
    suspectRelease(step, op, reason)
  const { suspected, slots, live, lateFailure } = step.state
  if (suspected === null) return reason
  const hasOldVersionFailed =
    op.state === 'stuck' ||
    slots[live]?.status === 'bad' ||
    (op.state === 'cutover' && lateFailure !== null) ||
    recentExits(slots[live]?.exits ?? [], step.nowMs).length > 0
  const failure = {
    ...suspected,
    phase: 'testing',
    phaseMs: step.nowMs,
    hasOldVersionFailed
  } as const
  step.set({ suspected: failure })
  if (reason === 'baseline-bad') return reason
  if (needsObservation(step, failure) || judge(step, failure).fault !== 'release')
    return 'suspected-failure'
  step.set({ suspected: null })
  return reason
}

/** Whether a passed probe says too little about the old version. */
function needsObservation(step: StepBuilder, { release, process }: SuspectedFailure): boolean {
  const { state } = step
  const row = decide(oldVersionBackRows, {
    wasTested: state.lateFailure?.phase === 'confirmed',
    process,
    hasWorked: whereItWorked(state, release) !== 'nowhere',
    hasServed: state.lastServed === release,
    hasFailedBefore: hasFailedBefore(state, release)
  })
  return step.follow(row).action === 'observe'
}

function judge(step: StepBuilder, failure: SuspectedFailure): ProcessRow {
  return step.follow(blameFailure(step.state, { tag: 'old-version-observed', failure }))
}

/** Call it after each event. A single crash of the old version only prolongs its observation. */
export function watchOldVersion(step: StepBuilder): void {
  const { suspected, op, lateFailure } = step.state
  if (suspected === null) return
  const isUpgrading = op !== null && !isRestartOp(op) && !isBefore(op.state, 'cutover')
  if (isUpgrading && op.release !== suspected.release) return step.set({ suspected: null })
  if (isUpgrading && op.state !== 'back' && op.state !== 'stuck' && suspected.phase !== 'retrying')
    return step.set({ suspected: { ...suspected, phase: 'retrying', ageMs: 0 } })
  if (suspected.phase !== 'testing' || suspected.hasOldVersionFailed) return
  const { status, isServing } = versionHealth(step.state)
  if (lateFailure !== null || (isServing && isFailing(status)))
    step.set({ suspected: { ...suspected, hasOldVersionFailed: true } })
}

export function suspicionDeadlineMs(state: CutoverState): number | null {
  const { suspected, healthPeriod: period, op } = state
  if (suspected === null || suspected.phase === 'rolling-back') return null
  const { release, phase, phaseMs, observeMs, ageMs, attempts } = suspected
  const observedMs = Math.max(phaseMs, workingSinceMs(state)) + observeMs
  if (phase === 'testing') {
    if (period?.isWorking === true) return observedMs
    return suspected.reason === 'baseline-bad' ? null : phaseMs + backoffMs(attempts, outageBackoff)
  }
  if (period?.release !== release || !period.isWorking || op?.state === 'back' || ageMs === 0)
    return null
  return period.installedMs + Math.min(secondAttemptMaxMs, Math.ceil(runMargin * ageMs))
}

export function onSuspicionDeadline(step: StepBuilder): void {
  const { suspected, lastOp, op, healthPeriod } = step.state
  if (suspected === null) return
  const { release, reason, verdicts, attempts } = suspected
  const retrying = { ...suspected, phase: 'retrying', ageMs: 0 } as const
  step.set({ suspected: retrying })
  if (suspected.phase === 'retrying') return
  if (reason === 'baseline-bad') {
    // The release was quarantined because the old version was failing, and that has ended.
    if (attempts < attemptsMax) step.lines(lifted(step.state, release, 'host', 'retry'))
    return
  }
  const hasOldVersionFailed = suspected.hasOldVersionFailed || healthPeriod?.isWorking !== true
  const { action, fault } = judge(step, { ...suspected, hasOldVersionFailed })
  if (action === 'retry') {
    if (fault === 'outage') return
    step.set({ suspected: { ...retrying, ageMs: suspected.ageMs } })
    return step.line(firstFailureLine(release, reason))
  }
  step.set({ suspected: null })
  const recorded = fault === 'release' ? reason : 'baseline-bad'
  if (op?.release === release) step.drop('superseded', 'superseded')
  step.quarantine(release, recorded)
  step.report({ ...opDefaults, op: lastOp, release, from: null, verdicts }, 'failed', recorded)
}

/** An operator who applies the release does not wait for the old version to recover. */
export function endOldVersionTest(step: StepBuilder, release: string): boolean {
  const suspected = openSuspicion(step.state)
  if (suspected?.release !== release || suspected.phase !== 'testing') return false
  step.set({ suspected: { ...suspected, phase: 'retrying', ageMs: 0 } })
  return true
}

/** The failure whose cause is open, until a second attempt has outlived the first. */
export function openSuspicion(state: CutoverState): SuspectedFailure | null {
  const { suspected, pointer } = state
  if (suspected === null || isQuarantined(state, suspected.release)) return null
  const { release, reason, phase, ageMs } = suspected
  const isOver = phase === 'retrying' && ageMs === 0 && pointer?.release === release
  return isOver || reason === 'baseline-bad' ? null : suspected
}
