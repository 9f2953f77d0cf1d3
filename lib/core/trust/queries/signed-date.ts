import type { TrustState } from '../state/trust-state.ts'
import { countSigners, hasQuorum } from '../state/quorum.ts'
import { allChanges } from '../state/variable-changes.ts'

/**
 * The latest date signed by a current quorum, in unix ms, or 0 without a trust. It is a lower bound
 * for the node's clock, so refusals signed only under an older trust are ignored: stolen retired
 * keys could give them any date.
 */
export function signedDateMs(trustState: TrustState): number {
  const { trust, releases, controls, eras } = trustState
  if (trust === null) return 0
  return [...releases, ...controls, ...eras, ...allChanges(trustState)]
    .filter((known) => hasQuorum(countSigners(trust.body, 'release', known)))
    .reduce((newestMs, { body }) => Math.max(newestMs, body.head.issuedMs), trust.body.issuedMs)
}
