import { MINUTE } from '../../base/units.ts'
import { hasTesters } from '../../records/authority/pace-extension.ts'
import { isWidenedToAll } from '../../trust/queries/release-permission.ts'
import { isRollbackRelease } from '../plan/rollback-release.ts'
import { hasMembers } from '../state/channel-members.ts'
import type { Run } from '../state/memory.ts'
import { isInformed, tallyOf, type RolloutContext } from './context.ts'
import { followsOthers } from './mirror-only.ts'

/** How long a follower that has just started or connected waits for a sync. */
export const returnSyncMs = MINUTE

/**
 * Whether a follower must expect a member to go first. After a restart it remembers the open stage,
 * but its census may be empty until it has synced. Without members, only other peers can tell it so.
 */
export function mayHaveMembers(context: RolloutContext, { seenMs }: Run): boolean {
  const { input, facts, wakeup } = context
  if (hasTesters(facts.rollout.policy) || hasMembers(input, facts.rollout)) return true
  if (!followsOthers(input, facts)) return false
  if (wakeup.synced(input.network, seenMs, { anyPeer: true })) return false
  // A plan for one node must also reach a node that has no peers.
  if (facts.rollout.policy.plan.nodes <= 1)
    return !wakeup.reached((input.network.changedMs ?? -Infinity) + returnSyncMs)
  return !isInformed(context, seenMs)
}

/** Whether the followers wait for a first pass. A rollback needs none, and `widen --all` waives it. */
export function awaitsTester(context: RolloutContext, run: Run): boolean {
  const { trustState } = context.input
  const { id, known } = context.facts
  if (tallyOf(context).passed.length > 0 || isWidenedToAll(trustState, id)) return false
  return !isRollbackRelease(trustState, known) && mayHaveMembers(context, run)
}
