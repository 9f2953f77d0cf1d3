/**
 * Warns before the trust (the network's signed list of keys) expires, and finds the latest date that enough
 * current signers have signed, which is a lower bound for the node's clock.
 */

import { formatDuration } from '../../base/quantities.ts'
import { DAY } from '../../base/units.ts'
import { countSigners, hasQuorum } from '../state/quorum.ts'
import type { TrustState } from '../state/trust-state.ts'
import { allChanges } from '../state/variable-changes.ts'

/** Signers need time to renew a trust, so its expiry is reported this far ahead. */
export const renewalPeriodMs = 60 * DAY

/** Describes a trust that has expired or is due for renewal; null for any other. */
export function expiryWarning(
  trust: { readonly version: number; readonly expiresMs: number } | null,
  nowMs: number
): string | null {
  if (trust === null || trust.expiresMs - nowMs > renewalPeriodMs) return null
  const time = formatDuration(Math.abs(trust.expiresMs - nowMs))
  const state =
    trust.expiresMs > nowMs
      ? `expires in ${time}, which blocks installs`
      : `expired ${time} ago, so installs are blocked`
  return `trust ${trust.version} ${state}; renew it: ota-publish trust propose`
}

/** Limits the warning to once a day, and repeats it at the moment of expiry. */
export class ExpiryReminder {
  #reported = ''

  /** The warning, if one is due. */
  next({ trust }: TrustState, nowMs: number): string | null {
    if (trust === null) return null
    const key = `${trust.body.version} ${Math.ceil((trust.body.expiresMs - nowMs) / DAY)}`
    if (key === this.#reported) return null
    this.#reported = key
    return expiryWarning(trust.body, nowMs)
  }
}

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
