/** Transitions triggered by time. */
import { retriesDue } from '../quarantine.ts'
import { letGo as letOldGo } from './handover.ts'
import { rehearsalDue } from './rehearse.ts'
import { gapOver, startOnTrial, trialDue } from './trial.ts'
import { isAgain } from './op.ts'
import { rewound } from './rewound.ts'
import { undoNow } from './undo.ts'
import type { Op, State } from '../state.ts'
import { nextSeq, type Turn } from './turn.ts'

/** Wall time at which `tick` is next needed, or null. Returns `nowMs` if the clock was set back. */
export function dueMs(state: State, nowMs: number | null = null): number | null {
  if (nowMs !== null && rewound(state, nowMs) !== null) return nowMs
  const { op, undo, restartAt, gcAt, pending, fault } = state
  const times = [restartAt]
  if (fault === null) {
    times.push(op?.deadline ?? null, gapEndMs(state))
    // An undo waits for a handover to finish; cleanup waits for any op.
    if (isUndoable(op)) times.push(undo?.atMs ?? null)
    if (op === null && pending === null) times.push(gcAt)
    for (const { active, nextMs } of state.quarantine) if (active) times.push(nextMs)
  }
  const deadlines = times.filter((ms) => ms !== null)
  return deadlines.length === 0 ? null : Math.min(...deadlines)
}

/** Handles one expired deadline. Call it until `nextDeadlineMs` is in the future. */
export function tick(step: Turn): boolean {
  const { op, undo, restartAt, gcAt, pending, fault } = step.state
  const { nowMs } = step
  const clamped = rewound(step.state, nowMs)
  if (clamped !== null) {
    step.set(clamped)
    return true
  }
  if (restartAt !== null && restartAt <= nowMs) return restart(step)
  if (fault !== null) return false
  const gapMs = gapEndMs(step.state)
  if (gapMs !== null && gapMs <= nowMs) {
    gapOver(step)
    return true
  }
  if (undo !== null && undo.atMs !== null && undo.atMs <= nowMs) {
    if (isUndoable(op)) return undoNow(step, undo) || dropUndo(step)
  }
  if (op !== null && op.deadline !== null && op.deadline <= nowMs) return onOpDeadline(step)
  const retries = retriesDue(step.state, nowMs)
  if (retries.length > 0) {
    step.lines(retries)
    return true
  }
  if (gcAt !== null && gcAt <= nowMs && op === null && pending === null) return letGo(step)
  return false
}

function isUndoable(op: Op | null): boolean {
  return op?.state !== 'cutover' && op?.state !== 'back' && (op === null || !isAgain(op))
}

/** The service gap's deadline, which is suspended while the pointer is being written. */
function gapEndMs({ op, gap }: State): number | null {
  return op === null || op.next !== null ? null : (gap?.endMs ?? null)
}

function onOpDeadline(step: Turn): boolean {
  const { op } = step.state
  if (op === null) return false
  if (op.state === 'trial') trialDue(step)
  else if (op.state === 'waiting' || op.state === 'snapshot') rehearsalDue(step, op)
  else if (op.state === 'cutover' && op.next === null) letOldGo(step)
  else retryCommand(step, op)
  return true
}

function retryCommand(step: Turn, op: Op): void {
  step.set({ op: { ...op, deadline: null } })
  if (op.state === 'admitted') step.command({ tag: 'fetch', op: op.op, release: op.release })
  else if (op.next !== null) step.flip(op.next)
}

function restart(step: Turn): boolean {
  const { op, pointer, live } = step.state
  step.set({ restartAt: null })
  if (op?.state === 'trial') startOnTrial(step)
  else if (pointer !== null) step.start(live, pointer, { restart: true })
  return true
}

/** Drops an undo whose release is no longer running. */
function dropUndo(step: Turn): boolean {
  step.set({ undo: null })
  step.edge(36, step.state.op)
  return true
}

/** Gives up the previous version, after its retention period or at the operator's request. */
export function letGo(step: Turn): boolean {
  const { pointer } = step.state
  step.line({ tag: 'gc', release: pointer?.prev?.release ?? null })
  if (pointer === null || pointer.prev === null) return true
  const next = { ...pointer, seq: nextSeq(step.state), prev: null }
  step.set({ pending: next })
  step.flip(next)
  return true
}
