/** Keeps a release from being encrypted for someone who has lost access. */
import { equal, toHex } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { KeyRecord } from '../../core/records/authority/key-record.ts'
import { envelopeOf, isPrivate } from '../../core/records/authority/privacy.ts'
import type { Release } from '../../core/records/authority/release.ts'
import { currentGroup } from '../../core/trust/private/current-group.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { Draft } from '../drafts/request.ts'

export function isPrivateNetwork({ trust }: TrustState): boolean {
  return trust !== null && isPrivate(trust.body)
}

/** Throws `STALE_KEYS` unless the newest key record can be used for a release. */
export function requireUsableRecord(trustState: TrustState, subject = 'release'): KeyRecord {
  const current = currentGroup(trustState)
  if (current.tag === 'usable') return current.record
  throw new OtaError('STALE_KEYS', `cannot encrypt the ${subject}: ${current.reason}`, {
    hint: 'an enroller runs: ota-publish rekey'
  })
}

/** Whether the release is encrypted as a new one would be. */
export function hasCurrentKey(trustState: TrustState, release: Release): boolean {
  if (!isPrivateNetwork(trustState)) return true
  const current = currentGroup(trustState)
  const group = envelopeOf(release)?.group
  return current.tag === 'usable' && group !== undefined && equal(group, current.record.group)
}

/** Throws `STALE_KEYS` for a release or variables drafted before a revocation, or before privacy was enabled. */
export function refuseStaleKey(trustState: TrustState, { id, body }: Draft): void {
  // Committing a published statement again only adds signatures.
  if (trustState.held.get(toHex(id))?.settled === true) return
  if (
    body.tag === 'variables' &&
    body.variables.edits.length > 0 &&
    !equal(requireUsableRecord(trustState, 'variables').group, body.variables.group)
  ) {
    const text = 'the variables are encrypted for a key that has been replaced'
    throw new OtaError('STALE_KEYS', text, { hint: 'nothing was published; set them again' })
  }
  if (body.tag !== 'release' || hasCurrentKey(trustState, body.release)) return
  requireUsableRecord(trustState)
  const text = isPrivate(body.release)
    ? 'the release is encrypted for a key that has been replaced'
    : 'the network is private, but the release is not encrypted'
  throw new OtaError('STALE_KEYS', text, { hint: 'nothing was published; propose it again' })
}
