import { releaseOf } from '../../../trust/belief/settle.ts'
import { toName } from '../../../trust/names.ts'
import type { Around } from '../around.ts'

/** A newer release that the fleet has completed, as peers say and its signed statement tells. */
export interface BehindView {
  readonly release: string
  readonly label: string
  /** When it was signed, unix ms. */
  readonly sinceMs: number
  /** Peers that say so. */
  readonly by: number
}

/** What peers call newer than what runs here; null without its statement: claims prove nothing. */
export function behindOf({
  wire,
  authority
}: Pick<Around, 'wire' | 'authority'>): BehindView | null {
  const claim = wire.behind()
  const known = claim === null ? null : releaseOf(authority.believed, claim.release)
  if (claim === null || known === null) return null
  const { label, head } = known.body
  return { release: toName(known.id), label, sinceMs: head.issuedMs, by: claim.by }
}
