import { formatDuration } from '../../base/quantities.ts'
import { DAY } from '../../base/units.ts'
import type { TrustState } from '../state/trust-state.ts'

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
