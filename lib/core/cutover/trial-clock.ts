/**
 * Pauses the clock of a trial (the period after a handover in which a failure causes a rollback) while the
 * release does not serve, by moving the trial's deadline.
 */
import type { CutoverState, Op } from './state.ts'
import type { StepBuilder } from './step-builder.ts'
import { versionHealth } from './version-health.ts'

/** Call it before and after each event. Beside a standby, a release that stops serving is rolled back. */
export function followTrialClock(step: StepBuilder): void {
  const { op, trialPausedMs: sinceMs } = step.state
  const isRunning = op?.state === 'trial' && !op.warm
  if (!isRunning && sinceMs === null) return
  if (isRunning && sinceMs !== null && op.deadline !== null)
    step.set({ op: { ...op, deadline: op.deadline + Math.max(0, step.nowMs - sinceMs) } })
  const isPaused = isRunning && !versionHealth(step.state).isServing
  step.set({ trialPausedMs: isPaused ? step.nowMs : null })
}

/** How long the release on trial has yet to serve. */
export function trialLeftMs({ trialPausedMs }: CutoverState, op: Op, nowMs: number): number {
  const periodMs = Math.max(0, (op.deadline ?? 0) - (trialPausedMs ?? nowMs))
  return periodMs + (op.warm ? op.observeMs : 0)
}
