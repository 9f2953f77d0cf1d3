import { MINUTE } from '../../base/units.ts'
import { hasMembers } from '../state/channel-members.ts'
import type { Run } from '../state/memory.ts'
import { isInformed, type RolloutContext } from './context.ts'
import { followsOthers } from './mirror-only.ts'

/** How long a follower that has just started or connected waits for a sync. */
export const returnSyncMs = MINUTE

/**
 * Whether a follower must expect a member to go first. After a restart it remembers the open stage,
 * but its census may be empty until it has synced. Without members, only other peers can tell it so.
 */
export function mayHaveMembers(context: RolloutContext, { seenMs }: Run): boolean {
  const { input, facts, wakeup } = context
  if (hasMembers(input, facts.rollout)) return true
  if (!followsOthers(input, facts)) return false
  if (wakeup.synced(input.network, seenMs, { anyPeer: true })) return false
  // A plan for one node must also reach a node that has no peers.
  if (facts.rollout.policy.plan.nodes <= 1)
    return !wakeup.reached((input.network.changedMs ?? -Infinity) + returnSyncMs)
  return !isInformed(context, seenMs)
}
