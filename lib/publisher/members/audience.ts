/** Tells whether a channel serves programs that come and go, and how many. */
import { HOUR } from '../../core/base/units.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { isRevoked } from './find-node.ts'
import { retentionMs, type KnownNode } from './known-nodes.ts'

/**
 * The number of a channel's nodes that were seen lately, if they need an intermittent plan: most use
 * the library, and a quarter are not always online. `online` has the keys of those that have just
 * answered, if there was a peer to ask.
 */
export function countInstallations(
  known: readonly KnownNode[],
  trustState: TrustState,
  query: { readonly channel: string; readonly nowMs: number; readonly online?: ReadonlySet<string> }
): number | null {
  const { channel, nowMs, online } = query
  const isOpen = trustState.trust?.body.membership === 'open'
  const nodes = known.filter(
    (node) =>
      node.channel === channel &&
      nowMs - node.seenMs < retentionMs &&
      (isOpen || (node.slots.length > 0 && !isRevoked(node, trustState)))
  )
  const comesAndGoes = ({ key, seenMs, program }: KnownNode): boolean => {
    if (program === undefined) return false
    if (nowMs - (program.awayMs ?? -Infinity) < retentionMs) return true
    return online === undefined ? seenMs - program.firstSeenMs < HOUR : !online.has(key)
  }
  const programs = nodes.filter(({ program }) => program !== undefined)
  const isIntermittent =
    2 * programs.length > nodes.length && 4 * programs.filter(comesAndGoes).length >= nodes.length
  return isIntermittent ? nodes.length : null
}
