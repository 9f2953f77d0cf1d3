/** Sends and verifies proofs of membership on a gossip connection. */
import { concat, equal, fromText, type Bytes } from '../base/bytes.ts'
import { isOtaError } from '../base/errors.ts'
import { decodeMembership } from '../records/authority/membership.ts'
import { HELLO_ROLE } from '../records/frames/hello.ts'
import { FRAME } from '../records/frames/frame-numbers.ts'
import { decodeProof, encodeProof, type Proof } from '../records/frames/connection.ts'
import { sign, verify, type KeyPair } from '../trust/keys.ts'
import type { Peer } from './peer.ts'
import type { GossipContext } from './context.ts'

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

/** Certificates are exchanged only if both sides claim to have one (S113). */
export function bothCertified(peer: Peer, own: Credential | null): own is Credential {
  return own !== null && ((peer.hello?.roles ?? 0) & HELLO_ROLE.certified) !== 0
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
  let proof: Proof
  let key: Bytes
  try {
    proof = decodeProof(bytes)
    key = decodeMembership(proof.membership).certificate.node
  } catch (error) {
    if (!isOtaError(error)) throw error
    return { tag: 'false', why: error.message }
  }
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

function signingInput(linkKey: Bytes, side: 0 | 1): Bytes {
  return concat([fromText('upswell/gossip/cert'), linkKey, Uint8Array.of(side)])
}
