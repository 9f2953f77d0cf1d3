/** Counts a channel's followers (nodes without an invite) for a signer's review of a release. */
import type { FollowerCount } from '../members/known-followers.ts'
import type { PeerSession } from '../network/peer-session.ts'
import { followerScale, runningFollowers } from './followers.ts'
import { NodePoller } from './node-poller.ts'

/** From the reports at hand. Null without a peer. */
export function countFollowers(
  { publisher, authority, peer }: PeerSession,
  channel: string
): FollowerCount | null {
  const list = new NodePoller(publisher.clock, authority, peer).read()
  if (list.peers === 0) return null
  const rows = runningFollowers(list).filter((row) => row.channel === channel)
  return { total: Math.round(rows.length * followerScale(list)) }
}
