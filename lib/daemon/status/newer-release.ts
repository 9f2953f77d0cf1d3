import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { Authority } from '../../core/authority/authority.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'

/** A newer release that, according to peers, the fleet has finished rolling out. */
export interface BehindView {
  readonly release: string
  readonly label: string
  /** When it was signed, unix ms. */
  readonly sinceMs: number
  /** Number of peers that report it. */
  readonly by: number
}

interface Sources {
  readonly gossip: Pick<GossipNetwork, 'behind'>
  readonly authority: Pick<Authority, 'trustState'>
}

/** Returns null unless the signed release is known: a peer's claim alone proves nothing. */
export function findNewerFleetRelease(
  { gossip, authority }: Sources,
  channel: string
): BehindView | null {
  const claim = gossip.behind()
  const known = claim === null ? null : findStoredRelease(authority.trustState, claim.release)
  // Peers go by the channel of the running release, which the node may have left.
  if (claim === null || known?.body.channel !== channel) return null
  // A claim outlasts the abort of its release.
  if (refusals(authority.trustState, known.id).aborted.length > 0) return null
  const { label, head } = known.body
  return { release: toZ32(known.id), label, sinceMs: head.issuedMs, by: claim.by }
}
