/**
 * Restarts the unchanged app on a baseline node (one that keeps the old version for comparison), for plans
 * with `sham-restart`. Canaries and baseline nodes then both restart, so the effects of a restart are not
 * blamed on the release. It takes the steps of an upgrade, but the installed release stays and nothing is
 * quarantined.
 */
import type { HandoverPlan, Op, CutoverState } from '../state.ts'
import { opDefaults, isRestartOp, isBefore } from './operation.ts'
import { beginTurn } from './pre-install-check.ts'
import { otherSlot, type StepBuilder, rollbackDueMs } from '../step-builder.ts'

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

/** Begins the handover at once, since a restart needs no further permission from the rollout. */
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
