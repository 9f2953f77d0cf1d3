import { sampleItems } from '../../../core/base/collections.ts'
import { peersOutMax } from '../../../core/base/limits.ts'
import type { Random } from '../../../core/base/ports.ts'

/** With this many outbound peers, hyperswarm stops dialling lookup results. */
export const outboundLimit = peersOutMax - 4

interface Candidate {
  readonly outbound: boolean
  readonly ready: boolean
  readonly member: unknown
}

/**
 * Picks an outbound peer to disconnect, or null. Without rotation, an attacker who floods the topic
 * once could keep all outbound connections forever, so one is dropped each hour (`isDue`). If
 * this node is a member (`hasSlot`), each call drops a non-member until at least half of the
 * outbound peers are members.
 */
export function pickPeerToRotate<P extends Candidate>(
  random: Random,
  peers: readonly P[],
  { isDue, hasSlot }: { readonly isDue: boolean; readonly hasSlot: boolean }
): P | null {
  const dialled = peers.filter(({ outbound, ready }) => outbound && ready)
  if (dialled.length < outboundLimit) return null
  const nonMembers = dialled.filter(({ member }) => member === null)
  const hasTooFewMembers = hasSlot && 2 * nonMembers.length > dialled.length
  const [selected] = sampleItems(random, hasTooFewMembers ? nonMembers : isDue ? dialled : [], 1)
  return selected ?? null
}
