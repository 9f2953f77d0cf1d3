import { formatDuration } from '../../base/quantities.ts'
import { DAY } from '../../base/units.ts'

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
