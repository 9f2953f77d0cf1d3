/** The SIGNER frame, with which a publisher proves that it belongs to a signer. */
import { struct, type Infer } from '../codec/codec.ts'
import { blob, key, oneOf } from '../codec/primitives.ts'
import { frameCodec } from './status.ts'

export type SignerProof = Infer<typeof proof>
const proof = struct({
  /**
   * The Ed25519 key that writes a feed, the X25519 key with which a signer decrypts, or a signing
   * key that is proven through its delegate.
   */
  kind: oneOf(['feed', 'reader', 'delegate']),
  key,
  /** A signature or a box, bound to the connection. A delegate's key and delegation come first. */
  proof: blob(160)
})

export const signerFrame = frameCodec('signer proof', proof)
