import type { ReleaseName } from '../../records/pointer.ts'
import { dropRestart } from './again.ts'
import { serveAgain } from './handover.ts'
import { commit, warmOver } from './trial.ts'
import { isUp, type Turn } from './turn.ts'

/**
 * What may not run because of an era. The app of the pointer finishes what it has begun and ends;
 * it starts again as soon as it may. A hand-over comes to its own end first: false until then. A
 * trial of such a release is over: who came this far is well, and has nothing to go back to.
 */
export function park(turn: Turn, releases: readonly ReleaseName[]): boolean {
  const before = turn.state.op
  if (before !== null && releases.includes(before.release)) dropRestart(turn)
  const { op, pointer, live, slots, parked } = turn.state
  if (op?.state === 'cutover' || op?.state === 'back' || op?.state === 'committed') return false
  const isOut = pointer !== null && releases.includes(pointer.release)
  if (isOut && op?.state === 'trial') {
    if (slots[live]?.status !== 'healthy' || op.next !== null) return false
    if (op.warm) warmOver(turn)
    commit(turn, 17)
    return true
  }
  const status = slots[live]?.status
  const isSame = releases.join() === parked.join()
  if (isSame && !(isOut && isUp(status))) return op !== before
  turn.set({ parked: releases })
  if (!isOut) {
    const mayAgain = pointer !== null && parked.includes(pointer.release)
    if (mayAgain && op?.state !== 'trial') serveAgain(turn)
  } else if (isUp(status)) {
    turn.command({ tag: 'keep', slot: live, restart: false })
    turn.end(live, true)
  } else turn.slot(live, null)
  turn.set({ restartAt: isOut ? null : turn.state.restartAt })
  return true
}
