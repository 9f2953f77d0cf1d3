import type { Connection } from 'hyperswarm'
import { compare } from '../../../core/base/bytes.ts'
import type { Peer } from '../peer.ts'

/**
 * Whether a second connection to a peer is closed in favour of the first. Both ends must choose
 * alike: TCP before the swarm, and if each dialled the other, the one that the lower key dialled.
 * Otherwise the peer has lost the first connection.
 */
export function keepsExisting(existing: Peer, stream: Connection, isTcp: boolean): boolean {
  if (!existing.isTcp || existing.phase === 'closed') return false
  if (!isTcp) return true
  const hasLowerKey = compare(stream.publicKey, existing.key) < 0
  return existing.outbound !== stream.isInitiator && existing.outbound === hasLowerKey
}
