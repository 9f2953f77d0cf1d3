/**
 * Verifies a node's membership. An enrol key, listed in the trust (the network's signed list of keys), signs
 * an invite with a number of slots. The invite's key signs a certificate that gives one slot to the node.
 */

import { equal, toHex, type Bytes } from '../base/bytes.ts'
import type { Code } from '../base/error-codes.ts'
import { MINUTE } from '../base/units.ts'
import type { Certificate, Invite, Membership } from '../records/authority/membership.ts'
import { isCritical } from '../records/codec/collections.ts'
import type { TrustState } from './state/trust-state.ts'
import { hash } from './hash.ts'
import { isKey, verify } from './keys.ts'
import { isInviteOf, revokedAtMs } from './revocations.ts'

/** A verified membership, which binds a node key to a slot of an invite. */
export interface VerifiedMember {
  readonly tag: 'member'
  /** Invite key and slot number; the same for every node that claims it. */
  readonly slotId: string
  readonly invite: Invite
  readonly certificate: Certificate
}

/** The reason a membership is invalid. The node can still download statements and releases. */
export interface MembershipRefusal {
  readonly tag: 'refused'
  readonly code: Code
  readonly message: string
  readonly isRevoked?: true
}

/** Id of a certificate; its first eight bytes stand for the node's key on the wire. */
export function certificateId({ canonical }: Pick<Certificate, 'canonical'>): Bytes {
  return hash([canonical])
}

/**
 * Checks that the trust recognises the invite, that the invite key signed the certificate
 * within its slot range and validity period, and that neither is revoked. Certificates do
 * not expire, but one dated more than five minutes after `nowMs` is not valid yet.
 */
export function verifyMembership(
  trustState: TrustState,
  membership: Membership,
  nowMs: number
): VerifiedMember | MembershipRefusal {
  const { invite, certificate } = membership
  const refusal = checkMembershipTerms(trustState, membership)
  if (refusal !== null) return refusal
  if (certificate.issuedMs > nowMs + 5 * MINUTE) {
    return refused('CLOCK_SKEW', 'the certificate is dated in the future')
  }
  if (!isKey(certificate.node) || !isKey(invite.invite)) {
    return refused('BAD_KEY', 'the membership contains an invalid Ed25519 key')
  }
  if (!isSigned(membership))
    return refused('BAD_SIGNATURE', 'invalid invite or certificate signature')
  return { tag: 'member', slotId: slotIdOf(membership), invite, certificate }
}

export function isSigned({ invite, certificate }: Membership): boolean {
  return (
    verify(invite.canonical, invite.signature, invite.enrol) &&
    verify(certificate.canonical, certificate.signature, invite.invite)
  )
}

/** The checks that need no cryptography. Repeated whenever the trust or the revokes change. */
export function checkMembershipTerms(
  trustState: TrustState,
  { invite, certificate }: Membership
): MembershipRefusal | null {
  const { network, trust } = trustState
  if (!equal(invite.network, network) || !equal(certificate.network, network)) {
    return refused('WRONG_NETWORK', 'the membership belongs to another network')
  }
  if (trust === null || !isInviteOf(trust.body, invite)) {
    return refused('NOT_ELIGIBLE', 'no enrol key of the current trust signed the invite')
  }
  if (isCritical(invite.ext)) return refused('UNSUPPORTED', 'the invite needs a newer node')
  const { slot, issuedMs } = certificate
  const isInTime =
    issuedMs >= invite.issuedMs && (invite.notAfterMs === 0 || issuedMs <= invite.notAfterMs)
  if (!equal(certificate.invite, invite.invite) || slot >= invite.slots || !isInTime) {
    return refused('NOT_ELIGIBLE', 'the certificate is not covered by its invite')
  }
  if (revokedAtMs(trustState, certificate) === null) return null
  return { ...refused('NOT_ELIGIBLE', `slot ${slot} of the invite is revoked`), isRevoked: true }
}

/** Whether the membership was valid and no longer is. False if the node may just lack a newer trust. */
export function hasMembershipEnded(trustState: TrustState, membership: Membership): boolean {
  const isKnown = trustState.trusts.some(({ body }) => isInviteOf(body, membership.invite))
  return isKnown && checkMembershipTerms(trustState, membership)?.code === 'NOT_ELIGIBLE'
}

/** Identifies a slot. If two node keys claim the same slot, neither counts. */
export function slotIdOf({ invite, certificate }: Membership): string {
  return `${toHex(invite.invite)}:${certificate.slot}`
}

function refused(code: Code, message: string): MembershipRefusal {
  return { tag: 'refused', code, message }
}
