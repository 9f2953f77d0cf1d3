/** The messages with which signers find, read and sign open requests. See spec/signing-requests.md. */
import type { Bytes } from '../../base/bytes.ts'
import { manifestBytesMax, statementBytesMax } from '../../base/limits.ts'
import { KIB, MIB } from '../../base/units.ts'
import { entry } from '../authority/statement.ts'
import { encodeAndDecode, encodeWhole, struct, tagged, type Infer } from '../codec/codec.ts'
import { inOrder, opt } from '../codec/collections.ts'
import { blob, fixed, id, key, ms, oneOf, uint, within } from '../codec/primitives.ts'
import { frameCodec } from './status.ts'

export const chunkBytes = 32 * KIB
export const offerBytesMax = 2 * MIB
/** So many entries of the largest size fit into one call. */
export const callAnswersMax = 48
const plainBytesMax = chunkBytes + KIB
const sealed = blob(plainBytesMax + KIB)
const signature = fixed(64)
const messageId = fixed(16)

/** A signing key's word that `delegate` may exchange these messages in its name. */
export type Delegation = Infer<typeof delegation>
const delegation = struct({ signer: key, delegate: key, signature })
const signedDelegation = tagged('upswell/delegation/1', struct({ signer: key, delegate: key }))

const queryFields = {
  id: messageId,
  issuedMs: ms,
  from: delegation,
  /** The X25519 key for replies. */
  session: key,
  /** Null in a search, which every peer gets. A call goes to one author that has answered a search. */
  call: opt(struct({ search: messageId, author: key, sealed }))
}
export type SigningQuery = Infer<typeof query>
const query = struct({ ...queryFields, signature })
const signedQuery = tagged('upswell/signing-query/1', struct({ network: id, ...queryFields }))

const replyFields = {
  /** The id and the delegate key of the query. */
  id: messageId,
  asker: key,
  from: delegation,
  /** The X25519 key for calls. */
  session: key,
  sealed
}
export type SigningReply = Infer<typeof reply>
const reply = struct({ ...replyFields, signature })
const signedReply = tagged('upswell/signing-reply/1', struct({ network: id, ...replyFields }))

const answer = struct({ statement: id, entry })

/** What a review reads of a tree or a source, which a digest names. */
export const reviewParts = ['manifest', 'ota', 'params', 'image', 'recipe'] as const
export type ReviewPart = (typeof reviewParts)[number]
const part = oneOf(['offer', ...reviewParts])

/** The content of a call. Without `read`, it is answered with a summary, as a search is. */
export type SigningCall = Infer<typeof call>
const call = struct({
  answers: inOrder(callAnswersMax, answer),
  read: opt(struct({ part, digest: id, offset: uint }))
})

export type RequestSummary = Infer<typeof summary>
const summary = struct({
  statement: id,
  /** The hash of the current offer. */
  offer: id
})

/** Null if the author does not have the part. */
const chunk = opt(
  struct({ size: within(uint, { min: 0, max: manifestBytesMax }), bytes: blob(chunkBytes) })
)

const offer = struct({
  /** With the signatures so far. */
  statement: blob(statementBytesMax),
  /** For a trust: new signatures on releases in use, and releases that may lose their quorum. */
  renewals: inOrder(2_048, answer),
  dropped: inOrder(256, id)
})

export function delegationInput(value: Omit<Delegation, 'signature'>): Bytes {
  return encodeWhole(signedDelegation, value, 'delegation')
}

export function queryInput(network: Bytes, value: Omit<SigningQuery, 'signature'>): Bytes {
  return encodeWhole(signedQuery, { ...value, network }, 'signing query')
}

export function replyInput(network: Bytes, value: Omit<SigningReply, 'signature'>): Bytes {
  return encodeWhole(signedReply, { ...value, network }, 'signing reply')
}

export const signingQueryFrame = frameCodec('signing query', query)
export const signingReplyFrame = frameCodec('signing reply', reply)
export const [encodeCall, decodeCall] = encodeAndDecode('call', call, plainBytesMax)
export const [encodeSummary, decodeSummary] = encodeAndDecode('summary', summary, plainBytesMax)
export const [encodeChunk, decodeChunk] = encodeAndDecode('chunk', chunk, plainBytesMax)
export const [encodeOffer, decodeOffer] = encodeAndDecode('offer', offer, offerBytesMax)
