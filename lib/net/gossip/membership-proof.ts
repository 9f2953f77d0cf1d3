/** Sends and verifies the proofs with which members and signers are admitted to a connection. */
import { concat, fromText, type Bytes } from '../../core/base/bytes.ts'
import { errorMessage, OtaError } from '../../core/base/errors.ts'
import { decodeMembership } from '../../core/records/authority/membership.ts'
import { encodeAuthIds, type AuthId } from '../../core/records/frames/authority.ts'
import { HELLO_FEATURE, HELLO_ROLE } from '../../core/records/frames/hello.ts'
import { FRAME } from '../../core/records/frames/frame-numbers.ts'
import { decodeProof, encodeProof, signerFrame } from '../../core/records/frames/connection.ts'
import { sign, verify, type KeyPair } from '../../core/trust/keys.ts'
import type { GossipOptions } from './options.ts'
import { proveDelegate } from './signer-proof.ts'
import type { Peer } from './peer.ts'
import type { GossipContext } from './context.ts'

/** First byte of a membership in its wire form. */
export const membershipPrefix = 0x75

/** A peer may send this many statements before its proof. */
const earlyStatementsMax = 32

export type Credentials = Pick<GossipOptions, 'membership' | 'nodePair' | 'delegates'>

/** Whether our HELLO offers a proof. A signer stays anonymous where every peer may read everything. */
export function offersProof({ authority }: GossipContext, own: Credentials): boolean {
  if (own.membership !== null && own.nodePair !== null) return true
  const isPublic = authority.privacy() === 'public' && authority.access() === 'any'
  return !isPublic && (own.delegates ?? []).length > 0
}

/** Sends our proofs once, each bound to this connection and direction. */
export function sendProofs(context: GossipContext, peer: Peer, own: Credentials): void {
  const { authority } = context
  const peerTrust = peer.heads?.trustVersion ?? 0
  // The newer trust may be the one that closed a public network.
  const isAsked = peer.hasRole(HELLO_ROLE.needsProof) && peerTrust > authority.heads().trustVersion
  if (peer.proofSent || !(offersProof(context, own) || isAsked)) return
  const { membership, nodePair, delegates = [] } = own
  const knowsDelegates = peer.hasFeature(HELLO_FEATURE.delegates)
  // The peer may lack the trust that lists our key, or the key that invited us.
  if (peer.hasRole(HELLO_ROLE.needsProof) && isInsider(context, peer))
    sendStatements(context, peer, authority.grounds(null, peerTrust))
  for (const delegate of knowsDelegates ? delegates : []) {
    peer.send(FRAME.signer, signerFrame.encode(proveDelegate(peer, delegate)))
    peer.proofSent = true
  }
  if (membership !== null && nodePair !== null) return sendCertificate(peer, membership, nodePair)
  const enrollers = knowsDelegates ? [] : delegates.filter((one) => one.membership !== null)
  const listedIn = (version?: number) =>
    enrollers.find(({ delegation }) => authority.listsKey(delegation.signer, version))
  const enroller = listedIn(peerTrust) ?? listedIn() ?? enrollers[0]
  if (enroller?.membership) sendCertificate(peer, enroller.membership, enroller.pair)
}

function sendCertificate(peer: Peer, membership: Bytes, pair: KeyPair): void {
  const signature = sign(signingInput(peer.linkKey, peer.outbound ? 0 : 1), pair)
  peer.send(FRAME.proof, encodeProof({ membership, signature }))
  peer.proofSent = true
}

/** Returns the membership in a peer's CERT frame. Throws unless the peer holds its key. */
export function readCertificate(peer: Peer, bytes: Bytes): Bytes {
  const { membership, signature } = decodeProof(bytes)
  const key = decodeMembership(membership).certificate.node
  if (verify(signingInput(peer.linkKey, peer.outbound ? 1 : 0), signature, key)) return membership
  throw new OtaError('BAD_SIGNATURE', 'reporting key signature does not match this connection')
}

/** The reporting key of a membership that the trust accepts. Without a trust, any is accepted. */
export function acceptedKey({ authority, clock }: GossipContext, membership: Bytes): Bytes | null {
  if (authority.heads().trustVersion > 0) return authority.member(membership, clock.wallMs())
  return decodeMembership(membership).certificate.node
}

/** Whether the peer has proven a key that the trust lists. Without a trust, any is accepted. */
export function isSigner({ authority }: GossipContext, peer: Peer): boolean {
  return peer.signerKeys.some(
    (key) => authority.heads().trustVersion === 0 || authority.listsKey(key)
  )
}

/** Whether a members-only network admits the peer. */
function isInsider(context: GossipContext, peer: Peer): boolean {
  return peer.member !== null || isSigner(context, peer)
}

/**
 * Whether a connection outlasts a members-only trust. A newcomer that can prove nothing holds no
 * secret, and has only this connection to get a newer trust that admits anyone.
 */
export function keepsAccess(context: GossipContext, peer: Peer, own: Credentials): boolean {
  const isAhead = (peer.heads?.trustVersion ?? 0) > context.authority.heads().trustVersion
  return isInsider(context, peer) || (isAhead && !offersProof(context, own))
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
export function sendGrounds(context: GossipContext, peer: Peer): boolean {
  const { authority } = context
  const peerTrust = peer.heads?.trustVersion ?? 0
  const offers = authority.grounds(peer.membership ?? peer.unacceptedMembership, peerTrust)
  if (offers.length > 0) peer.send(FRAME.authIds, encodeAuthIds(offers))
  sendStatements(context, peer, offers)
  return peerTrust < authority.heads().trustVersion
}

/** Statements carry their own signatures, so they can come from a peer that has proven nothing. */
export function takeEarlyStatement(context: GossipContext, peer: Peer, bytes: Bytes): void {
  if (peer.earlyStatements++ >= earlyStatementsMax) return
  context.authority
    .intake(bytes, `peer ${peer.label}`)
    .catch((error: unknown) => context.log('gossip-intake', { why: errorMessage(error) }))
}

function sendStatements({ authority }: GossipContext, peer: Peer, offers: readonly AuthId[]): void {
  for (const { id } of offers.slice(0, earlyStatementsMax)) {
    const statement = authority.read(id)
    if (statement !== null) peer.send(FRAME.auth, statement)
  }
}

function signingInput(linkKey: Bytes, side: 0 | 1): Bytes {
  return concat([fromText('upswell/gossip/cert'), linkKey, Uint8Array.of(side)])
}
