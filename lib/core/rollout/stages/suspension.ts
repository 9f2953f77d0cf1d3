import type { Run } from '../decide/memory.ts'
import { longAbsenceMs } from '../reporting/absence.ts'
import { suspensionCause, type RolloutContext } from './context.ts'

/**
 * Suspends or resumes a run. While it is suspended, measuring continues but stages do not advance.
 * After a brake or pause the bake restarts; after other causes, such as stale beacons, it
 * continues. Suspended time never counts towards a stall.
 */
export function applySuspension(context: RolloutContext, run: Run): Run {
  const { nowMs } = context.input
  const cause = suspensionCause(context)
  const suspension = run.suspension ?? null
  if (cause !== null) {
    const bySigners = cause.isManual || suspension?.isManual === true
    if (suspension?.isManual === bySigners) return run
    const sinceMs = suspension?.sinceMs ?? nowMs
    return { ...run, suspension: { sinceMs, isManual: bySigners }, heldSinceMs: null, nextMs: null }
  }
  if (suspension !== null) {
    return suspension.isManual
      ? restartStage(context, run, nowMs)
      : continueStage(run, suspension.sinceMs, nowMs)
  }
  const { lastEndMs } = context.input.pool.brakes(context.facts.hex, nowMs)
  // A brake began and ended while this node was offline.
  const isMissed = lastEndMs !== null && lastEndMs <= nowMs && lastEndMs > timerStartMs(run)
  return isMissed ? restartStage(context, run, lastEndMs) : run
}

/**
 * Excludes an absence of more than a week from the stage's time. Otherwise a fleet that was
 * entirely offline would miss the fill deadline and stall.
 */
export function discountAbsence({ input }: RolloutContext, run: Run): Run {
  const awayMs = longAbsenceMs(input)
  return awayMs === 0 ? run : continueStage(run, input.nowMs - awayMs, input.nowMs)
}

/** Restarts the bake, or the jitter delays if the stage was still filling. */
function restartStage({ input, facts }: RolloutContext, run: Run, atMs: number): Run {
  const reset = { suspension: null, lapsedMs: atMs, heldSinceMs: null, nextMs: null, front: {} }
  if (run.bakeMs === null) return { ...run, ...reset, startMs: atMs }
  const enrolledAtBake = input.pool.aggregate(facts.hex).stages[run.stage]?.canaries ?? 0
  return { ...run, ...reset, bakeMs: atMs, enrolledAtBake }
}

/** Shifts the stage's timer by the suspended time, but never backwards if the clock jumps. */
function continueStage(run: Run, sinceMs: number, nowMs: number): Run {
  const shift = (ms: number) => ms + Math.max(0, nowMs - Math.max(ms, sinceMs))
  const reset = { suspension: null, heldSinceMs: null, nextMs: null, front: {} }
  if (run.bakeMs === null) return { ...run, ...reset, startMs: shift(run.startMs) }
  return { ...run, ...reset, bakeMs: shift(run.bakeMs) }
}

function timerStartMs({ bakeMs, startMs }: Run): number {
  return bakeMs ?? startMs
}
