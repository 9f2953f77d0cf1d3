/**
 * Finds the version that a rollback would start, and what happens to the app's data. The previous version can
 * be ruled out by an irreversible migration, or by a floor: the oldest release that the signers allow.
 */
import { findGround, type Ground } from '../grounds/switch-rule.ts'
import type { Pair } from '../records/current-pointer.ts'
import { isRestartOp } from './edges/operation.ts'
import { isLivenessFailure, type Reason } from './failure-reasons.ts'
import type { CutoverState, Op } from './state.ts'

/** The release and generation to roll back to, and how the app's state is handled. */
export interface RollbackTarget {
  readonly pair: Pair
  /** `code`: state unchanged; `down`: migrated down; `loss`: the old generation as it was left. */
  readonly how: 'code' | 'down' | 'loss'
  /** Absent in a baseline restart, which switches to no other release. */
  readonly ground?: Ground
}

/** Null if there is no usable previous version, for example because of a floor. */
export function findRollbackTarget(
  state: CutoverState,
  reason: Reason,
  acceptsDataLoss = false
): RollbackTarget | null {
  const { pointer, noRollbackTo, forbiddenTargets } = state
  const prev = pointer?.prev ?? null
  if (prev === null) return null
  const { ground } = findGround({
    to: 'previous',
    isBarred: noRollbackTo.includes(prev.release),
    isForbidden: forbiddenTargets.includes(prev.release),
    isAppDown: isLivenessFailure(reason)
  })
  if (ground === null) return null
  const pair = { release: prev.release, gen: prev.gen }
  if (prev.back === 'code') return { pair, how: 'code', ground }
  if (prev.back === 'snapshot') return { pair, how: 'down', ground }
  return acceptsDataLoss ? { pair, how: 'loss', ground } : null
}

/** Like `findRollbackTarget`, except that a baseline restart returns to its old process. */
export function rollbackTargetForOp(
  state: CutoverState,
  op: Op,
  reason: Reason
): RollbackTarget | null {
  const { from } = op
  return from !== null && isRestartOp(op)
    ? { pair: from, how: 'code' }
    : findRollbackTarget(state, reason, op.acceptsDataLoss)
}
