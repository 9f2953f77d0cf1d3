import { releaseOf } from '../../../trust/belief/settle.ts'
import { toName } from '../../../trust/names.ts'
import type { Around } from '../around.ts'

/** A newer release that, according to peers, the fleet has finished rolling out. */
export interface BehindView {
  readonly release: string
  readonly label: string
  /** When it was signed, unix ms. */
  readonly sinceMs: number
  /** Number of peers that report it. */
  readonly by: number
}

/** Returns null unless the signed release is known: a peer's claim alone proves nothing. */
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
