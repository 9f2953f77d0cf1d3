/** Counts a channel's followers for the review of a release. */
import { followerSpreadSince } from '../../core/records/authority/follower-extension.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { FollowerCount } from '../members/known-followers.ts'
import type { PeerSession } from '../network/peer-session.ts'
import { followerScale, runningFollowers } from './followers.ts'
import { NodePoller } from './node-poller.ts'
import { isNewEnough } from '../members/reported-version.ts'

/** From the reports at hand. Null without a peer. */
export function countFollowers(
  { publisher, authority, peer }: PeerSession,
  channel: string
): FollowerCount | null {
  const list = new NodePoller(publisher.clock, authority, peer).read()
  if (list.peers === 0) return null
  const rows = runningFollowers(list).filter((row) => row.channel === channel)
  const current = new Set(
    (peer.gossip?.names.list() ?? [])
      .filter(({ report }) => isNewEnough(authority.trustState, report, followerSpreadSince))
      .map(({ key }) => toZ32(key))
  )
  const older = rows.filter(({ key }) => !current.has(key))
  const scale = followerScale(list)
  return { total: Math.round(rows.length * scale), older: Math.round(older.length * scale) }
}
