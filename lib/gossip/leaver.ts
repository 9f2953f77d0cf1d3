import { peersOutMax } from '../base/limits.ts'
import type { Dice } from '../base/ports.ts'
import { pick } from './pick.ts'

/** So many peers of our choice, and others wait for a place: hyperswarm dials no more by lookup. */
const fullAt = peersOutMax - 4

/** What is looked at in a peer. */
interface Candidate {
  readonly outbound: boolean
  readonly ready: boolean
  readonly member: unknown
}

/**
 * Whose place goes to somebody else, of the peers that we dialled; null: nobody's. A connection
 * lasts as long as both ends like, so whoever fills a topic once would keep our places for ever
 * (S37): `isDue`, once an hour, one of them goes. Where slots are proved (`hasSlot`: we hold one),
 * half of our choice must hold one too; until then a stranger goes at each look.
 */
export function leaverOf<P extends Candidate>(
  dice: Dice,
  peers: readonly P[],
  { isDue, hasSlot }: { readonly isDue: boolean; readonly hasSlot: boolean }
): P | null {
  const chosen = peers.filter(({ outbound, ready }) => outbound && ready)
  if (chosen.length < fullAt) return null
  const strangers = chosen.filter(({ member }) => member === null)
  const isCrowded = hasSlot && 2 * strangers.length > chosen.length
  const [leaver] = pick(dice, isCrowded ? strangers : isDue ? chosen : [], 1)
  return leaver ?? null
}
