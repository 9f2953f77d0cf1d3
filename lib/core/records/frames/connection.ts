/**
 * Gossip frames about a connection: the addresses of other peers, goodbye, proofs of membership and of
 * a signer's key, and the release that a peer runs.
 */
import { membershipBytesMax } from '../../base/limits.ts'
import { encodeAndDecode, struct, type Codec, type Infer } from '../codec/codec.ts'
import { inOrder } from '../codec/collections.ts'
import { blob, bool, fixed, id, key, oneOf, u16, u8, uint, within } from '../codec/primitives.ts'
import { running } from './hello.ts'
import { frameCodec } from './status.ts'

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

const octets = fixed(4)
const ipv4: Codec<string> = {
  write: (writer, host) => octets.write(writer, Uint8Array.from(host.split('.'), Number)),
  read: (reader) => octets.read(reader).join('.')
}

/** Where the sender's packets from a peer come from. */
export type ObservedAddress = Infer<typeof observed>
const observed = struct({
  /** An IPv4 address in dotted form. */
  host: ipv4,
  port: within(u16, { min: 1 }),
  key
})

export type Addresses = Infer<typeof addresses>
const addresses = struct({
  /** The peers do not learn addresses, so they stay unconnected unless the receiver dials them. */
  cannotDial: bool,
  peers: inOrder(exchangeMax, observed)
})

export const [encodeAddresses, decodeAddresses] = encodeAndDecode('addrs', addresses, 1_024)

export type SignerProof = Infer<typeof signerProof>
const signerProof = struct({
  /**
   * The Ed25519 key that writes a feed, the X25519 key with which a signer decrypts, or a signing
   * key that is proven through its delegate.
   */
  kind: oneOf(['feed', 'reader', 'delegate']),
  key,
  /** A signature or a box, bound to the connection. A delegate's key and delegation come first. */
  proof: blob(160)
})

export const signerFrame = frameCodec('signer proof', signerProof)

/** Supported gossip protocol versions. Version 2 adds RUNS and BEHIND. */
export const wireVersions = { low: 1, high: 2 } as const

/** Updates the running release announced in HELLO. Null if none is running. */
export const [encodeRuns, decodeRuns] = encodeAndDecode('runs', running, 64)

/** Tells a peer on an older release that the fleet has completed `release`. */
export const [encodeBehind, decodeBehind] = encodeAndDecode('behind', id, 32)
