import { DAY, HOUR, MINUTE, SECOND } from '../../base/units.ts'
import { previousStaysMs } from '../quarantine.ts'
import type { Op, State } from '../state.ts'

/**
 * A clock that was ahead and is set right leaves times behind that nothing would reach for years:
 * each is brought as near as it could be if it were set now. Null: all lie within their bounds.
 */
export function rewound(state: State, nowMs: number): State | null {
  const { op, gap, undo, restartAt, gcAt, quarantine } = state
  let isFar = false
  const near = (ms: number | null, mostMs: number): number | null => {
    if (ms === null || ms <= nowMs + mostMs) return ms
    isFar = true
    return nowMs + mostMs
  }
  const after: State = {
    ...state,
    op: op === null ? null : { ...op, deadline: near(op.deadline, longestMs(op)) },
    gap: gap === null ? null : { endMs: near(gap.endMs, op?.maxPauseMs ?? 0) },
    undo: undo === null ? null : { ...undo, atMs: near(undo.atMs, DAY) },
    restartAt: near(restartAt, MINUTE),
    gcAt: near(gcAt, previousStaysMs),
    quarantine: quarantine.map((one) => ({ ...one, nextMs: near(one.nextMs, DAY) }))
  }
  return isFar ? after : null
}

/** For how long an op can wait in its state at most. */
function longestMs({ state, warm, warmMs, observeMs }: Op): number {
  if (state !== 'trial') return 6 * HOUR
  return (warm ? warmMs : warmMs + observeMs) + SECOND
}
