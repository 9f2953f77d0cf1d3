/** Gossip frames that synchronise authority statements: HEADS, AUTH_IDS and AUTH_WANT. */
import { struct, encodeAndDecode, type Infer } from '../codec/codec.ts'
import { inOrder } from '../codec/collections.ts'
import { fixed, id, u8, uint } from '../codec/primitives.ts'

/** Statements in one AUTH_IDS frame, equal to the size of the authority set. */
export const authIdsMax = 256
/** Ids in one AUTH_WANT. */
export const authWantMax = 16

/** A summary of a node's trust state. */
export type Heads = Infer<typeof heads>
const heads = struct({
  /** 0: no trust yet. */
  trustVersion: uint,
  digest: id
})

/** A statement that a node has and can serve. */
export type AuthId = Infer<typeof authId>
const authId = struct({
  /** Number of the statement type. */
  type: u8,
  id,
  /** Trust: version. Release: epoch. Else 0. */
  a: uint,
  /** Release: seq. Else 0. */
  b: uint,
  /** The signature count, which reveals signatures added after a key rotation. */
  sigs: u8
})
const authIds = inOrder(authIdsMax, authId)
const authWant = inOrder(authWantMax, id)

export const [encodeHeads, decodeHeads] = encodeAndDecode('heads', heads, 64)

/** An empty list requests the peer's list. */
export const [encodeAuthIds, decodeAuthIds] = encodeAndDecode('auth-ids', authIds, 16_384)
export const [encodeAuthWant, decodeAuthWant] = encodeAndDecode('auth-want', authWant, 1_024)

/** The digest of the changes of variables that the sender holds. */
export const [encodeVariablesDigest, decodeVariablesDigest] = encodeAndDecode(
  'variables',
  fixed(16),
  16
)
