/** Every new switch to another release needs a ground. `StepBuilder` asserts it at each edge. */
import { assert } from '../base/assert.ts'
import { isRestartOp } from './edges/operation.ts'
import type { Op } from './state.ts'

/**
 * Only the edge that begins a switch is checked, so one that an older daemon has journaled without a
 * ground is finished. A restart, as for new variables, and a first install leave no release.
 */
export function assertGround(before: Op | null, after: Op | null): void {
  if (after === null || after.from === null || isRestartOp(after)) return
  const { state, turn, next, ground } = after
  const isWayBack = ground === 'rollback' || ground === 'return'
  if (state === 'back' && before?.state !== 'back')
    assert(ground === 'rollback', 'a rollback requires its ground')
  else if (state === 'stuck' && next !== null && before?.next === null)
    assert(isWayBack, 'a switch after a failed rollback requires its ground')
  else if (turn === 'upgrade' && before?.turn !== 'upgrade')
    assert(ground !== undefined && !isWayBack, 'an upgrade requires a ground')
}
