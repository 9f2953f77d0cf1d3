/**
 * Decides whether an invite, one of its slots (one per node) or one node's certificate is revoked.
 * Revocations come from revoke statements, signed by an enrol key (one that may issue invites), and from the
 * trust (the network's signed list of keys), which carries over the invites and revocations of removed enrol
 * keys.
 */

import { concat, equal, toHex, type Bytes } from '../base/bytes.ts'
import {
  keptRevocationsOf,
  rotatedKeysOf,
  type KeptInvite
} from '../records/authority/trust-extensions.ts'
import type { Invite } from '../records/authority/membership.ts'
import { revokedClaimsOf, type SlotClaim } from '../records/authority/revoked-claims.ts'
import type { Trust } from '../records/authority/trust.ts'
import type { KnownRevoke } from './state/known-statement.ts'
import { hasKey } from './state/quorum.ts'
import type { TrustState } from './state/trust-state.ts'
import { isListed, revokesSlot, slotsListed, slotsRevokedBy, toEntry } from './merged-revokes.ts'
import { memoize } from '../base/memoize.ts'
import { hash } from './hash.ts'

export type Revocations = Pick<TrustState, 'revokes' | 'trust'>
/** A slot, or with `node` one node's certificate for it. */
type Subject = Omit<SlotClaim, 'node'> & { readonly node?: Bytes }

/**
 * Whether the trust recognises the invite: either one of its enrol keys signed the invite, or the
 * trust kept the invite when the signing key was rotated.
 */
export function isInviteOf(
  trust: Trust,
  { invite, enrol }: Pick<Invite, 'invite' | 'enrol'>
): boolean {
  if (hasKey(trust, 'enrol', enrol)) return true
  const rotated = rotatedKeysOf(trust).find((entry) => equal(entry.enrol, enrol))
  return rotated?.invites.some((kept) => equal(kept.invite, invite)) ?? false
}

export function keptInvitesOf(trust: Trust | undefined): readonly KeptInvite[] {
  return trust === undefined ? [] : rotatedKeysOf(trust).flatMap(({ invites }) => invites)
}

/** A revoke in force that covers the subject. */
export function findRevoke(
  { revokes }: Pick<TrustState, 'revokes'>,
  subject: Subject
): KnownRevoke | undefined {
  const { invite, slot } = subject
  return revokes.find(
    ({ body }) => revokesSlot(body, invite, slot) || isAmong(revokedClaimsOf(body), subject)
  )
}

/** When the subject was revoked at the latest, or null if it is not. */
export function revokedAtMs(state: Revocations, subject: Subject): number | null {
  const revoke = findRevoke(state, subject)
  if (revoke !== undefined) return revoke.body.head.issuedMs
  const trust = state.trust?.body
  return trust !== undefined && isRevokedByTrust(trust, subject) ? trust.issuedMs : null
}

/** Whether the trust keeps a former enrol key's revocation of the subject. */
function isRevokedByTrust(trust: Trust, subject: Subject): boolean {
  const { invite, slot } = subject
  const { entries, claims } = keptRevocationsOf(trust)
  if (isListed(entries, toEntry(invite, slot)) || isAmong(claims, subject)) return true
  const kept = keptInvitesOf(trust).find((entry) => equal(entry.invite, invite))
  return kept !== undefined && (kept.revoked.includes(slot) || isAmong(kept.claims, subject))
}

/** The revoked slots of an invite; null if all of it is revoked. */
export function revokedSlotsOf({ revokes, trust }: Revocations, invite: Bytes): number[] | null {
  const lists = revokes.map(({ body }) => slotsRevokedBy(body, invite))
  if (trust !== null) lists.push(slotsListed(keptRevocationsOf(trust.body).entries, invite))
  if (lists.includes(null)) return null
  const kept = keptInvitesOf(trust?.body).find((entry) => equal(entry.invite, invite))
  return [...new Set([...(kept?.revoked ?? []), ...lists.flatMap((slots) => slots ?? [])])]
}

/**
 * A value that changes whenever the revokes in force change. Their count would not do, since a
 * merged revoke replaces others.
 */
export const revokesVersion = memoize(({ revokes }: Pick<TrustState, 'revokes'>): string =>
  toHex(hash([concat(revokes.map(({ id }) => id))]))
)

export function isAmong(claims: readonly SlotClaim[], { invite, slot, node }: Subject): boolean {
  if (node === undefined) return false
  return claims.some(
    (claim) => claim.slot === slot && equal(claim.node, node) && equal(claim.invite, invite)
  )
}
