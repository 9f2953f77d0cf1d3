/** Gossip frames that manage connections: peer exchange, goodbye, membership proof, data port. */
import { membershipBytesMax } from '../../base/limits.ts'
import { struct, encodeAndDecode, type Infer } from '../codec/codec.ts'
import { inOrder } from '../codec/collections.ts'
import { blob, fixed, key, u16, u8, uint, within } from '../codec/primitives.ts'

/** Peer keys in one PX. */
export const exchangeMax = 16

/** Why a channel ends. `pausing`: a seeder is about to return. */
export const BYE = { full: 0, version: 1, banned: 2, leaving: 3, members: 4, pausing: 5 } as const

const data = within(u16, { min: 1 })
const exchange = inOrder(exchangeMax, key)

export type Bye = Infer<typeof bye>
const bye = struct({
  /** One of `BYE`; a later version may send others. */
  reason: u8,
  /** Seconds to wait before reconnecting; 0 if unspecified. */
  retryAfterS: uint,
  /** Versions of the channel that the sender speaks. */
  low: u8,
  high: u8
})

/** Proof on a connection that the peer holds a certificate. */
export type Proof = Infer<typeof proof>
const proof = struct({
  /** Invite and certificate with their signatures. */
  membership: blob(membershipBytesMax),
  /** By the reporting key over ("upswell/gossip/cert", connection key, 0 dialler or 1 dialled). */
  signature: fixed(64)
})

/** Keys of peers to dial. An empty list requests some. */
export const [encodeExchange, decodeExchange] = encodeAndDecode('px', exchange, 1_024)
export const [encodeBye, decodeBye] = encodeAndDecode('bye', bye, 64)
export const [encodeProof, decodeProof] = encodeAndDecode('cert', proof, 2 * membershipBytesMax)

/** Announces the TCP port for data connections to a peer with `HELLO_FEATURE.data`. */
export const [encodeData, decodeData] = encodeAndDecode('data', data, 2)
