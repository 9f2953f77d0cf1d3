/** Tells whether a channel serves programs that update themselves, and how many. */
import { planRules } from '../../core/evidence/modes.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { isRevoked } from './find-node.ts'
import { retentionMs, type KnownNode } from './known-nodes.ts'

/**
 * The number of a channel's members that were seen lately, if they need an intermittent plan: most use
 * the library. It does not matter whether they are online, since their users decide when they restart.
 */
export function countInstallations(
  known: readonly KnownNode[],
  trustState: TrustState,
  { channel, nowMs }: { readonly channel: string; readonly nowMs: number }
): number | null {
  const isOpen = trustState.trust?.body.membership === 'open'
  const isMember = (node: KnownNode): boolean =>
    isOpen || (node.slots.length > 0 && !isRevoked(node, trustState))
  const onChannel = known.filter((node) => node.channel === channel)
  const seen = onChannel.filter(({ seenMs }) => nowMs - seenMs < retentionMs)
  const members = seen.filter(isMember)
  if (members.length > 0) return areMostPrograms(members) ? members.length : null
  if (onChannel.some((node) => isMember(node) && node.program === undefined)) return null
  // The author's own installation may be the only tester, and may not have run lately.
  const last = admittedReleases(trustState, channel)[0]?.body.policy
  if (last !== undefined && planRules(last).isIntermittent) return last.plan.nodes
  return areMostPrograms(seen) ? 1 : null
}

function areMostPrograms(nodes: readonly KnownNode[]): boolean {
  return 2 * nodes.filter(({ program }) => program !== undefined).length > nodes.length
}
