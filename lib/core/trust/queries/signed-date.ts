import type { TrustState } from '../state/trust-state.ts'
import type { KnownStatement } from '../state/known-statement.ts'
import { countSigners, hasQuorum } from '../state/quorum.ts'

/**
 * The latest date signed by a current quorum, in unix ms, or 0 without a trust. It is a lower bound
 * for the node's clock, so refusals signed only under an older trust are ignored: stolen retired
 * keys could give them any date.
 */
export function signedDateMs(trustState: TrustState): number {
  const { trust, releases, controls, eras } = trustState
  if (trust === null) return 0
  let newestMs = trust.body.issuedMs
  const consider = (known: KnownStatement<unknown>, issuedMs: number): void => {
    if (hasQuorum(countSigners(trust.body, 'release', known)))
      newestMs = Math.max(newestMs, issuedMs)
  }
  for (const known of [...releases, ...controls, ...eras]) consider(known, known.body.head.issuedMs)
  return newestMs
}
