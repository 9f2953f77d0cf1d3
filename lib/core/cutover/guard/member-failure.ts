/** Reads from the cutover state what a member's group needs to know about its failure. */
import { isRestartOp } from '../edges/operation.ts'
import type { Reason } from '../failure-reasons.ts'
import type { CutoverState } from '../state.ts'
import type { VersionHealth } from '../version-health.ts'
import { installedFailureOf } from '../failure-state.ts'

export function isFailing(status: VersionHealth['status']): boolean {
  return status === 'unready' || status === 'crashing'
}

/** The reason of the trial's held failure, or null. */
export function pendingReason(state: CutoverState): Reason | null {
  const failure = installedFailureOf(state)
  return failure?.kind === 'held' ? failure.reason : null
}

/** Whether the installed release was taken while the group was down, and so does not go back. */
export function runsOutageFix({ group, pointer, op }: CutoverState): boolean {
  if (group === null || pointer === null || (op !== null && isRestartOp(op))) return false
  return group.outageFixes.includes(pointer.release)
}
