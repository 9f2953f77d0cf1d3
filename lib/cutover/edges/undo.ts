/** Schedules, cancels and starts rollbacks requested by the fleet or the operator. */
import type { ReleaseName } from '../../records/pointer.ts'
import type { Event } from '../events.ts'
import { liftedByResume } from '../quarantine.ts'
import type { Op, Undo } from '../state.ts'
import { dropRestart } from './again.ts'
import { takeBack, takenBack, wayBack } from './back.ts'
import { halted } from './forward.ts'
import { blankOp } from './op.ts'
import { commit } from './trial.ts'
import type { Turn } from './turn.ts'

/** Edge 32: schedules the rollback of a halted or aborted release. */
export function undo(step: Turn, event: Extract<Event, { tag: 'undo' }>): boolean {
  const { release, atMs, why } = event
  const { pointer, op } = step.state
  if (pointer?.release !== release) return halted(step, release, why)
  if (step.state.undo?.release === release) return false
  if (op?.state === 'back' || op?.state === 'stuck') return false
  if (wayBack(step, why) === null) {
    reportNoTarget(step, { release, atMs, why })
    return true
  }
  step.set({ undo: { release, atMs, why } })
  dropRestart(step)
  step.edge(32, step.state.op)
  return true
}

/** Edge 36: cancels the fleet's undo and quarantine. Local quarantines remain. */
export function resume(step: Turn, release: ReleaseName, by: string): boolean {
  const lifted = liftedByResume(step.state, release, by)
  const cancels = step.state.undo?.release === release
  step.lines(lifted)
  if (cancels) {
    step.set({ undo: null })
    step.edge(36, step.state.op)
  }
  return cancels || lifted.length > 0
}

/** Starts an operator's rollback immediately. */
export function rollback(step: Turn, loss: boolean): boolean {
  const { pointer, op } = step.state
  if (pointer === null || op?.state === 'back') return false
  if (wayBack(step, 'operator', loss) === null || !dropRestart(step)) return false
  return undoNow(step, { release: pointer.release, atMs: step.nowMs, why: 'operator' }, loss)
}

/** Edge 32 when an undo is due, or an operator's rollback. */
export function undoNow(step: Turn, due: Undo, loss = false): boolean {
  const { pointer, op } = step.state
  if (pointer === null || pointer.release !== due.release) return false
  if (op !== null && op.release !== due.release) {
    if (op.state === 'cutover') return false
    if (op.state !== 'stuck') step.drop(24, 'superseded')
  }
  if (wayBack(step, due.why, loss) === null) {
    reportNoTarget(step, due)
    return true
  }
  const current = step.state.op
  step.set({ op: { ...(current ?? committedOp(step, due.release, pointer.gen)), loss } })
  takeBack(step, current?.state === 'stuck' ? 35 : 32, due.why)
  return true
}

/** Edge 35: the operator resolves a stuck op by keeping the installed release. */
export function keep(step: Turn): boolean {
  const { op, pointer, live } = step.state
  if (op?.state !== 'stuck' || pointer === null) return false
  if (pointer.release === op.release) commit(step, 35)
  else takenBack(step, live)
  return true
}

/** Edge 32 without a rollback target: keeps the release and alerts the operator once. */
function reportNoTarget(step: Turn, due: Undo): void {
  step.set({ undo: { ...due, atMs: null } })
  step.edge(32, step.state.op)
  step.command({ tag: 'alarm', what: 'kept', release: due.release })
}

/** Reconstructs the op that installed the running release, so that it can be rolled back. */
function committedOp(step: Turn, release: ReleaseName, gen: string): Op {
  const { lastOp, handover, level, prevLevel, restarts } = step.state
  const plan = { handover, level, fromLevel: prevLevel, restarts }
  return { ...blankOp, op: lastOp, release, state: 'committed', from: null, gen, ...plan }
}
