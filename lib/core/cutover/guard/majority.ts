/** Tells whether `handover.maxUnavailable` keeps enough of a group running for a quorum. */
import type { NodeGroup } from '../../records/node-pace.ts'

type Size = Pick<NodeGroup, 'members' | 'maxUnavailable'>

export function leavesMajority({ members, maxUnavailable }: Size): boolean {
  return 2 * (members - maxUnavailable) > members
}

/** Null if a majority keeps running, and for a single node, which is no cluster. */
export function majorityWarning(size: Size): string | null {
  const { members, maxUnavailable } = size
  if (members < 2 || leavesMajority(size)) return null
  const safeLimit = Math.ceil(members / 2) - 1
  const remedy = safeLimit > 0 ? `lower it to ${safeLimit}` : 'add a third member'
  return `handover.maxUnavailable ${maxUnavailable} leaves no majority of ${members} members running during an upgrade or restart; if the app needs a quorum, ${remedy}`
}

/** For a chain, which may need more than a majority. Without `isSet`, the limit is the default. */
export function twoThirdsWarning(
  { members, maxUnavailable }: Size,
  { isSet = true } = {}
): string | null {
  const safeLimit = Math.ceil(members / 3) - 1
  if (members < 2 || maxUnavailable <= safeLimit) return null
  const remedy = safeLimit > 0 ? `set it to ${safeLimit}` : 'it takes four members to spare one'
  return `${isSet ? 'under' : 'without'} handover.maxUnavailable, ${maxUnavailable} of ${members} members can stop at once, which stops a chain that needs over two thirds; for such a chain, ${remedy}`
}
