/** Carries invites and their revocations into the next trust. */
import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import {
  rotatedKeysOf,
  withRotatedKeys,
  type KeptInvite,
  type RotatedKey
} from '../../core/records/authority/kept-invites.ts'
import { revokedClaimsOf } from '../../core/records/authority/revoked-claims.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { isAmong, keptInvitesOf, revokedSlotsOf } from '../../core/trust/revocations.ts'
import { hasKey, roleMembers } from '../../core/trust/state/quorum.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { currentTrust } from './control.ts'

export interface KnownInvite {
  readonly invite: Bytes
  /** Null if it is not known which key signed it. */
  readonly enrol: Bytes | null
}

/** The invites that outlast the enrol key which a trust replaces. */
export interface KeptInvites {
  /** The last ones end if the trust has no room. */
  readonly invites: readonly KnownInvite[]
  readonly isPlanned: boolean
}

/** Only listed invites are kept, so that the old key cannot issue backdated ones. */
export function keepInvites(trustState: TrustState, next: Trust, keep: KeptInvites | null): Trust {
  const before = currentTrust(trustState).body
  const carry = ({ invite }: { readonly invite: Bytes }) => keptInvite(trustState, invite) ?? []
  const earlier = rotatedKeysOf(before)
    .filter(({ enrol }) => !hasKey(before, 'enrol', enrol))
    .map((entry) => ({ ...entry, invites: entry.invites.flatMap(carry) }))
  const removed = roleMembers(before, 'enrol').find(({ key }) => !hasKey(next, 'enrol', key))
  let keys: readonly RotatedKey[] = earlier
  if (keep !== null && removed !== undefined) {
    const taken = new Set(keptInvitesOf(before).map(({ invite }) => toHex(invite)))
    const own = keep.invites.filter(
      ({ invite, enrol }) => equal(enrol ?? removed.key, removed.key) && !taken.has(toHex(invite))
    )
    keys = [
      ...earlier,
      { enrol: removed.key, isPlanned: keep.isPlanned, invites: own.flatMap(carry) }
    ]
  }
  for (;;) {
    const needed = keys.filter(({ isPlanned, invites }) => isPlanned || invites.length > 0)
    const trust = withRotatedKeys(next, needed)
    if (trust !== null) return trust
    const last = needed.at(-1)
    const shortened = last?.invites.length ? [{ ...last, invites: last.invites.slice(0, -1) }] : []
    keys = [...needed.slice(0, -1), ...shortened]
  }
}

/** Null if the whole invite is revoked. */
function keptInvite(trustState: TrustState, invite: Bytes): KeptInvite | null {
  const revoked = revokedSlotsOf(trustState, invite)
  if (revoked === null) return null
  const claims = [
    ...keptInvitesOf(trustState.trust?.body).flatMap((kept) => kept.claims),
    ...trustState.revokes.flatMap(({ body }) => revokedClaimsOf(body))
  ].filter((claim) => equal(claim.invite, invite))
  return { invite, revoked, claims: claims.filter((one, i) => !isAmong(claims.slice(0, i), one)) }
}
