/**
 * A group is a set of nodes whose apps can fail together, as in a database cluster. Each node is a member.
 * These functions read from this node's cutover state how its own app fails.
 */
import { isRestartOp } from '../edges/operation.ts'
import type { Reason } from '../failure-reasons.ts'
import type { CutoverState } from '../state.ts'
import type { VersionHealth } from '../version-health.ts'
import { installedFailureOf } from '../failure-state.ts'

export function isFailing(status: VersionHealth['status']): boolean {
  return status === 'unready' || status === 'crashing'
}

/**
 * Why the release on trial has failed, while the node waits for the other members' answers to show whether
 * the failure is its own or an outage of the group. Null if no failure waits like that.
 */
export function pendingReason(state: CutoverState): Reason | null {
  const failure = installedFailureOf(state)
  return failure?.kind === 'held' ? failure.reason : null
}

/**
 * Whether the installed release was taken while the group was down, and so is not rolled back
 * automatically. False during an operation that only restarts the running release.
 */
export function runsOutageFix({ group, pointer, op }: CutoverState): boolean {
  if (group === null || pointer === null || (op !== null && isRestartOp(op))) return false
  return group.outageFixes.includes(pointer.release)
}
