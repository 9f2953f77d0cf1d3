/**
 * Restarts the unchanged app on a baseline node, for plans with `sham-restart`. Like a placebo, the
 * restart gives both groups of nodes the same treatment apart from the release itself.
 */
import type { HandoverPlan, Op, CutoverState } from '../state.ts'
import { opDefaults, isRestartOp, isBefore } from './operation.ts'
import { beginTurn } from './pre-install-check.ts'
import { otherSlot, type StepBuilder, rollbackDueMs } from '../step-builder.ts'

/**
 * Baseline restarts. A rollout can ask baseline nodes to restart their old version while canary
 * nodes start the new one, so that the effects of restarting are not blamed on the release. The
 * edges are those of an upgrade, but the pointer keeps its release and nothing is quarantined.
 */

/** Whether the app is healthy and no other operation prevents a restart. */
export function mayRestart(state: CutoverState): boolean {
  const { op, pointer, pending, held, fault, slots, live, suspended } = state
  // A staged release can be dropped: its files stay on disk for later.
  const isFree = op === null || (op.state === 'waiting' && op.turn === 'no')
  const isRollbackScheduled = rollbackDueMs(state) !== null
  if (!isFree || isRollbackScheduled || held || fault !== null || pending !== null) return false
  if (pointer?.phase !== 'committed' || suspended.includes(pointer.release)) return false
  return slots[live]?.status === 'healthy' && slots[otherSlot(live)] === null
}

/** Begins in the state `unpacked`, since the tree is already on disk. The caller must enrol first. */
export function beginRestart(step: StepBuilder): boolean {
  const { op, pointer, level } = step.state
  if (pointer === null || !mayRestart(step.state)) return false
  if (op !== null) step.drop('superseded', 'superseded')
  const { release, gen } = pointer
  const from = { release, gen }
  const restartOp = { ...opDefaults, op: step.state.lastOp + 1, release, from, fromLevel: level }
  step.edge('unpacked', { ...restartOp, state: 'unpacked' })
  step.command({ tag: 'prepare', op: restartOp.op, release, from })
  return true
}

/** A restart does not wait for a turn. */
export function onRestartPrepared(step: StepBuilder, op: Op, plan: HandoverPlan): void {
  const restartPlan = { restarts: true, transition: false, back: 'code' } as const
  step.edge('prepared', { ...op, ...plan, ...restartPlan, state: 'waiting', turn: 'no' })
  if (!beginTurn(step, { tag: 'upgrade', release: op.release, ground: null }))
    step.drop('withheld', 'held')
}

/** Cancels a pending restart. Returns false if its handover has begun and must finish. */
export function cancelRestart(step: StepBuilder): boolean {
  const { op } = step.state
  if (op === null || !isRestartOp(op)) return true
  if (!isBefore(op.state, 'cutover')) return false
  step.drop('superseded', 'superseded')
  return true
}
