/** Tells which steps end a working process, so that the operator's hook can be asked first. */
import type { Pair } from '../../records/current-pointer.ts'
import { isRestartOp } from '../edges/operation.ts'
import type { Event } from '../events.ts'
import type { CutoverState } from '../state.ts'

export interface StopRequest {
  readonly op: number
  readonly reason: 'upgrade' | 'rollback' | 'restart'
  /** The release that is about to start. */
  readonly release: string
  /** The running release and its state. */
  readonly from: Pair
  /** It is too early for `hooks.before`: a migration's state has a writer, or the turn has not come. */
  readonly isCheckOnly: boolean
}

/** `cancelled`: the hook has failed, which ends the upgrade. */
export type HookAnswer = 'agreed' | 'busy' | 'cancelled'

/**
 * What a step is about to do to the running process, or null if the hook has no say. Unlike a stop
 * that other members care about, this includes a handover that overlaps. A rollback by the operator,
 * or from a version that fails or measures worse, does not wait.
 */
export function stopRequest(
  before: CutoverState,
  event: Event,
  { op }: CutoverState
): StopRequest | null {
  const { pointer } = before
  if (pointer === null || op === null || op.from === null || isHandingOver(before)) return null
  const from = { release: pointer.release, gen: pointer.gen }
  const request = { op: op.op, from, isCheckOnly: false }
  if (op.state === 'back') {
    const isDue = event.tag === 'tick' && (op.reason === 'halted' || op.reason === 'aborted')
    return isDue ? { ...request, reason: 'rollback', release: op.from.release } : null
  }
  const isPlanned = event.tag === 'confirmed' || event.tag === 'apply-settings'
  if (op.state !== 'cutover' || !isPlanned) return null
  return isRestartOp(op)
    ? { ...request, reason: 'restart', release: op.release }
    : { ...request, reason: 'upgrade', release: op.release, isCheckOnly: op.transition }
}

function isHandingOver({ op }: CutoverState): boolean {
  return op?.state === 'cutover' || op?.state === 'back'
}
