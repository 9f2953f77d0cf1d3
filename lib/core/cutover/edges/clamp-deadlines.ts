import { DAY, HOUR, MINUTE, SECOND } from '../../base/units.ts'
import { previousRetentionMs } from '../quarantine.ts'
import type { Op, CutoverState } from '../state.ts'

/**
 * Clamps each deadline to the latest value it could have if set now. Without this, correcting a
 * fast clock could leave deadlines years away. Returns null if none needs clamping.
 */
export function clampDeadlines(state: CutoverState, nowMs: number): CutoverState | null {
  const { op, gap, undo, restartAt, gcAt, quarantine, lateFailure } = state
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
    undo: undo === null ? null : { ...undo, atMs: clamp(undo.atMs, DAY) },
    lateFailure: lateFailure && {
      ...lateFailure,
      sinceMs: clamp(lateFailure.sinceMs, 0) ?? nowMs,
      phaseMs: clamp(lateFailure.phaseMs, 0) ?? nowMs,
      healthyMs: clamp(lateFailure.healthyMs, 0)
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
