import { hasMembers } from '../state/channel-members.ts'
import type { Run } from '../state/memory.ts'
import { isInformed, type RolloutContext } from './context.ts'

/**
 * Whether a follower must expect a member to go first. After a restart it remembers the open stage,
 * but its census may be empty until it has synced. Without members, only other peers can tell it so.
 */
export function mayHaveMembers(context: RolloutContext, { seenMs }: Run): boolean {
  const { input, facts, wakeup } = context
  if (hasMembers(input, facts.rollout)) return true
  return !isInformed(context, seenMs) && !wakeup.synced(input.network, seenMs, { anyPeer: true })
}
