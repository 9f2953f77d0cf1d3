/** Sends and verifies proofs of membership on a gossip connection. */
import { concat, equal, fromText, type Bytes } from '../../core/base/bytes.ts'
import { isOtaError, attempt } from '../../core/base/errors.ts'
import { decodeMembership } from '../../core/records/authority/membership.ts'
import { encodeAuthIds } from '../../core/records/frames/authority.ts'
import { HELLO_ROLE } from '../../core/records/frames/hello.ts'
import { FRAME } from '../../core/records/frames/frame-numbers.ts'
import { decodeProof, encodeProof } from '../../core/records/frames/connection.ts'
import { sign, verify, type KeyPair } from '../../core/trust/keys.ts'
import type { Peer } from './peer.ts'
import type { GossipContext } from './context.ts'

/** First byte of a membership in its wire form. */
export const membershipPrefix = 0x75

export interface Credential {
  /** Invite and certificate with their signatures. */
  readonly membership: Bytes
  /** The reporting key of the certificate. */
  readonly pair: KeyPair
}

/** Sends our certificate with a signature bound to this connection and direction. */
export function sendMembershipProof(peer: Peer, { membership, pair }: Credential): void {
  const signature = sign(signingInput(peer.linkKey, peer.outbound ? 0 : 1), pair)
  peer.send(FRAME.proof, encodeProof({ membership, signature }))
  peer.proofSent = true
}

/** Certificates are exchanged only if both sides claim to have one. */
export function bothCertified(peer: Peer, own: Credential | null): own is Credential {
  return own !== null && peer.hasRole(HELLO_ROLE.certified)
}

export type ProofResult =
  | { readonly tag: 'member'; readonly key: Bytes; readonly membership: Bytes }
  /** The signature is valid, but our trust does not recognise the membership. */
  | { readonly tag: 'stranger' }
  | { readonly tag: 'false'; readonly why: string }

/** Verifies a peer's CERT frame. */
export function verifyMembershipProof(
  context: GossipContext,
  peer: Peer,
  bytes: Bytes
): ProofResult {
  const proof = attempt(() => decodeProof(bytes))
  if (isOtaError(proof)) return { tag: 'false', why: proof.message }
  const key = attempt(() => decodeMembership(proof.membership).certificate.node)
  if (isOtaError(key)) return { tag: 'false', why: key.message }
  if (!verify(signingInput(peer.linkKey, peer.outbound ? 1 : 0), proof.signature, key)) {
    return { tag: 'false', why: 'reporting key signature does not match this connection' }
  }
  // Without a trust the membership cannot be checked, so possession of the key is enough.
  if (context.authority.heads().trustVersion > 0) {
    const memberKey = context.authority.member(proof.membership, context.clock.wallMs())
    if (memberKey === null || !equal(memberKey, key)) return { tag: 'stranger' }
  }
  return { tag: 'member', key, membership: proof.membership }
}

/** Whether the peer is a proven member or signer of a private network. */
export function maySeeNames({ authority }: GossipContext, peer: Peer): boolean {
  if (authority.privacy() !== 'private') return false
  return peer.member !== null || peer.signerKeys.some((key) => authority.isSignerKey(key))
}

/** Whether an item of the evidence pool is a membership with labels that the peer may not see. */
export function hidesLabels(context: GossipContext, peer: Peer, item: Bytes): boolean {
  if (item[0] !== membershipPrefix || context.authority.privacy() !== 'private') return false
  return !maySeeNames(context, peer) && decodeMembership(item).invite.labels.length > 0
}

/** Forgets a peer's membership if the current trust or a revoke has ended it. */
export function recheckMembership({ authority }: GossipContext, peer: Peer): void {
  // The local clock is left out: a wrong one must not end a connection that was accepted.
  if (peer.membership !== null && authority.member(peer.membership, Infinity) === null) {
    peer.member = null
  }
}

/**
 * Sends a peer the statements that end its access, before the peer is disconnected. Otherwise a
 * trust that ends every membership would never leave the first machine that has it. The statements
 * follow their offer without waiting for a request, because the peer requests them as soon as it
 * reads the offer. Returns whether the peer lacked the current trust.
 */
export function sendGrounds({ authority }: GossipContext, peer: Peer): boolean {
  const peerTrust = peer.heads?.trustVersion ?? 0
  const offers = authority.grounds(peer.membership, peerTrust)
  if (offers.length > 0) peer.send(FRAME.authIds, encodeAuthIds(offers))
  for (const { id } of offers) {
    const statement = authority.read(id)
    if (statement !== null) peer.send(FRAME.auth, statement)
  }
  return peerTrust < authority.heads().trustVersion
}

function signingInput(linkKey: Bytes, side: 0 | 1): Bytes {
  return concat([fromText('upswell/gossip/cert'), linkKey, Uint8Array.of(side)])
}
