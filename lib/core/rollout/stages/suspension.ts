/**
 * Stops and restarts a stage's timers when a rollout is suspended: by a pause, by a brake (one signer's
 * temporary block) or by an unmet condition. The bake is the time for which a filled stage is observed.
 */
import { withSmall, withStaged, type Run } from '../state/memory.ts'
import { longAbsenceMs } from '../reporting/absence.ts'
import { findSuspension, isManual, type RolloutContext } from '../progress/context.ts'

/**
 * Suspends or resumes a run. While it is suspended, measuring continues but stages do not advance.
 * After a brake or pause the bake restarts; after other causes, such as stale beacons, it
 * continues. Suspended time never counts towards a stall.
 */
export function applySuspension(context: RolloutContext, run: Run): Run {
  const { nowMs } = context.input
  const cause = findSuspension(context)
  const suspension = run.suspension ?? null
  if (cause !== null) {
    const bySigners = isManual(cause) || suspension?.isManual === true
    if (suspension?.isManual === bySigners) return run
    const sinceMs = suspension?.sinceMs ?? nowMs
    const suspended = { ...run, suspension: { sinceMs, isManual: bySigners }, heldSinceMs: null }
    return withSmall(suspended, { nextMs: null })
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
  const resumed = { ...withoutSuspension(run), lapsedMs: atMs }
  if (run.staged.bakeMs === null) return { ...resumed, startMs: atMs }
  const enrolledAtBake = input.pool.aggregate(facts.hex).stages[run.stage]?.canaries ?? 0
  return withStaged(resumed, { bakeMs: atMs, enrolledAtBake })
}

/** Shifts the stage's timer by the suspended time, but never backwards if the clock jumps. */
function continueStage(run: Run, sinceMs: number, nowMs: number): Run {
  const shift = (ms: number) => ms + Math.max(0, nowMs - Math.max(ms, sinceMs))
  const resumed = withoutSuspension(run)
  if (run.staged.bakeMs === null) return { ...resumed, startMs: shift(run.startMs) }
  return withStaged(resumed, { bakeMs: shift(run.staged.bakeMs) })
}

/** The turns of a small plan begin anew. */
function withoutSuspension(run: Run): Run {
  return withSmall({ ...run, suspension: null, heldSinceMs: null }, { nextMs: null, front: {} })
}

function timerStartMs({ staged, startMs }: Run): number {
  return staged.bakeMs ?? startMs
}
