/**
 * The timers of the upgrade state machine: `nextDeadlineMs` says when the next one expires, and `tick`
 * handles it. The op is the upgrade attempt in progress, and is `stuck` if its rollback was impossible or has
 * failed.
 */
import { DAY, HOUR, MINUTE, SECOND } from '../../base/units.ts'
import { retriesDue, previousRetentionMs, firstFailureLine } from '../quarantine.ts'
import type { Op, CutoverState } from '../state.ts'
import { nextSeq, type StepBuilder, rollbackDueMs } from '../step-builder.ts'
import { nextStuckStep, switchBackoff, switchVersion, recoveryDueMs } from './failed-rollback.ts'
import { conversionVerdictMs, blameConversion } from './failed-conversion.ts'
import { releaseOldProcess } from './handover.ts'
import { onCheckDeadline } from './pre-install-check.ts'
import {
  onGapDeadline,
  onRecoveryDeadline,
  resumeAfterRepair,
  startOnTrial,
  onTrialDeadline
} from './trial.ts'
import { isRestartOp } from './operation.ts'
import { rollBackNow } from './rollback-requests.ts'
import { lateFailureDeadlineMs, onLateFailureDeadline } from './late-failure.ts'
import { isLateFirstInstall } from './late-first-install.ts'
import { stopTest } from './previous-version-test.ts'
import { onOldStartDeadline } from './end-waits.ts'
import { awaitsOldStart, onOutageDeadline } from './rollback.ts'
import { onSuspicionDeadline, suspicionDeadlineMs } from './suspected-failure.ts'
import { mapFailureTimes } from '../failure-state.ts'

/** Wall time at which `tick` is next needed, or null. Returns `nowMs` if the clock was set back. */
export function nextDeadlineMs(state: CutoverState, nowMs: number | null = null): number | null {
  if (nowMs !== null && clampDeadlines(state, nowMs) !== null) return nowMs
  const { op, restartAt, gcAt, pending, fault } = state
  const times = [restartAt]
  if (fault === null) {
    times.push(opDeadlineMs(state), gapEndMs(state), lateFailureDeadlineMs(state))
    times.push(nextStuckStep(state)?.atMs ?? null, recoveryDueMs(state), suspicionDeadlineMs(state))
    times.push(conversionVerdictMs(state))
    // A scheduled rollback waits for a handover to finish; cleanup waits for any op.
    if (allowsRollback(op)) times.push(rollbackDueMs(state))
    if (op === null && pending === null) times.push(gcAt)
    // A first install that is still starting needs no retry.
    const quarantine = isLateFirstInstall(state) ? [] : state.quarantine
    for (const { active, nextMs } of quarantine) if (active) times.push(nextMs)
  }
  const deadlines = times.filter((ms) => ms !== null)
  return deadlines.length === 0 ? null : Math.min(...deadlines)
}

/** Handles one expired deadline. Call it until `nextDeadlineMs` is in the future. */
export function tick(step: StepBuilder): boolean {
  const { op, scheduledRollback, restartAt, gcAt, pending, fault } = step.state
  const { nowMs } = step
  const clamped = clampDeadlines(step.state, nowMs)
  if (clamped !== null) {
    step.set(clamped)
    return true
  }
  if (restartAt !== null && restartAt <= nowMs) return restart(step)
  if (fault !== null) return false
  const gapMs = gapEndMs(step.state)
  if (gapMs !== null && gapMs <= nowMs) {
    onGapDeadline(step)
    return true
  }
  if (scheduledRollback && (scheduledRollback.atMs ?? Infinity) <= nowMs && allowsRollback(op))
    return rollBackNow(step, scheduledRollback) || dropRollback(step)
  if ((opDeadlineMs(step.state) ?? Infinity) <= nowMs) return onOpDeadline(step)
  if (advanceStuckOp(step)) return true
  if ((lateFailureDeadlineMs(step.state) ?? Infinity) <= nowMs) {
    onLateFailureDeadline(step)
    return true
  }
  if ((suspicionDeadlineMs(step.state) ?? Infinity) <= nowMs) {
    onSuspicionDeadline(step)
    return true
  }
  const retries = isLateFirstInstall(step.state) ? [] : retriesDue(step.state, nowMs)
  if (retries.length > 0) {
    step.lines(retries)
    return true
  }
  if (gcAt !== null && gcAt <= nowMs && op === null && pending === null) return dropPrevious(step)
  return false
}

function advanceStuckOp(step: StepBuilder): boolean {
  const [{ op }, next] = [step.state, nextStuckStep(step.state)]
  if (op !== null && (conversionVerdictMs(step.state) ?? Infinity) <= step.nowMs) {
    blameConversion(step, op)
    return true
  }
  if (op !== null && (recoveryDueMs(step.state) ?? Infinity) <= step.nowMs) {
    step.line(firstFailureLine(op.release, op.reason ?? 'exit'))
    resumeAfterRepair(step, op)
    return true
  }
  if (op === null || next === null || next.atMs > step.nowMs) return false
  if (next.action === 'trial') resumeAfterRepair(step, op)
  else switchVersion(step, op)
  return true
}

function opDeadlineMs({ op, trialPausedMs }: CutoverState): number | null {
  return trialPausedMs === null ? (op?.deadline ?? null) : null
}

function allowsRollback(op: Op | null): boolean {
  return op?.state !== 'cutover' && op?.state !== 'back' && (op === null || !isRestartOp(op))
}

/** When the app's downtime reaches its limit. The limit is suspended while the pointer file is written. */
function gapEndMs({ op, gap }: CutoverState): number | null {
  return op === null || op.next !== null ? null : (gap?.endMs ?? null)
}

function onOpDeadline(step: StepBuilder): boolean {
  const { op } = step.state
  if (op === null) return false
  if (op.state === 'trial') onTrialDeadline(step)
  else if (op.state === 'waiting' || op.state === 'snapshot') onCheckDeadline(step, op)
  else if (op.state === 'cutover' && op.next === null) releaseOldProcess(step)
  else if (op.state === 'stuck' && op.from === null) onRecoveryDeadline(step, op)
  else if (op.state === 'stuck') onOutageDeadline(step, op)
  else if (awaitsOldStart(step.state)) onOldStartDeadline(step, op)
  else retryCommand(step, op)
  return true
}

function retryCommand(step: StepBuilder, op: Op): void {
  step.set({ op: { ...op, deadline: null } })
  if (op.state === 'admitted') step.command({ tag: 'fetch', op: op.op, release: op.release })
  else if (op.next !== null) step.flip(op.next)
}

function restart(step: StepBuilder): boolean {
  const { op, pointer, live } = step.state
  step.set({ restartAt: null })
  if (op?.state === 'trial') startOnTrial(step)
  else if (pointer !== null) step.start(live, pointer, { restart: true })
  return true
}

/** Drops a scheduled rollback whose release is no longer running. */
function dropRollback(step: StepBuilder): boolean {
  step.set({ scheduledRollback: null })
  step.edge('cancelRollback', step.state.op)
  return true
}

/** Gives up the previous version, after its retention period or at the operator's request. */
export function dropPrevious(step: StepBuilder): boolean {
  const { pointer } = step.state
  stopTest(step)
  step.line({ tag: 'gc', release: pointer?.prev?.release ?? null })
  if (pointer === null || pointer.prev === null) return true
  const next = { ...pointer, seq: nextSeq(step.state), prev: null }
  step.set({ pending: next })
  step.flip(next)
  return true
}

/**
 * Clamps each deadline to the latest value it could have if set now. Without this, correcting a
 * fast clock could leave deadlines years away. Returns null if none needs clamping.
 */
function clampDeadlines(state: CutoverState, nowMs: number): CutoverState | null {
  const { op, gap, scheduledRollback: rollback, restartAt, gcAt, quarantine } = state
  let isClamped = false
  const clamp = (ms: number | null, maxMs: number): number | null => {
    if (ms === null || ms <= nowMs + maxMs) return ms
    isClamped = true
    return nowMs + maxMs
  }
  const after: CutoverState = {
    ...state,
    op: op === null ? null : { ...op, deadline: clamp(op.deadline, maxWaitMs(op)) },
    gap: gap === null ? null : { endMs: clamp(gap.endMs, op?.maxPauseMs ?? 0) },
    scheduledRollback: rollback && { ...rollback, atMs: clamp(rollback.atMs, DAY) },
    ...mapFailureTimes(
      state,
      (ms) => clamp(ms, 0) ?? nowMs,
      (ms) => clamp(ms, switchBackoff.mostMs) ?? nowMs
    ),
    healthPeriod: state.healthPeriod && {
      ...state.healthPeriod,
      installedMs: clamp(state.healthPeriod.installedMs, 0) ?? nowMs,
      sinceMs: clamp(state.healthPeriod.sinceMs, 0) ?? nowMs
    },
    restartAt: clamp(restartAt, MINUTE),
    gcAt: clamp(gcAt, previousRetentionMs),
    quarantine: quarantine.map((entry) => ({ ...entry, nextMs: clamp(entry.nextMs, DAY) }))
  }
  return isClamped ? after : null
}

/** The longest an op can wait in its current state. */
function maxWaitMs({ state, warm, warmMs, observeMs }: Op): number {
  if (state !== 'trial') return 6 * HOUR
  return (warm ? warmMs : warmMs + observeMs) + SECOND
}
