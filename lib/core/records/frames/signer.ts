/** The SIGNER frame, with which a publisher proves that it belongs to a signer. */
import type { Bytes } from '../../base/bytes.ts'
import { struct } from '../codec/codec.ts'
import { blob, key, oneOf } from '../codec/primitives.ts'
import { frameCodec } from './status.ts'

export interface SignerProof {
  /** The Ed25519 key that writes a feed, or the X25519 key with which a signer decrypts. */
  readonly kind: 'feed' | 'reader'
  readonly key: Bytes
  /** A signature or a box, bound to the connection. */
  readonly proof: Bytes
}

export const signerFrame = frameCodec(
  'signer proof',
  struct<SignerProof>({ kind: oneOf(['feed', 'reader']), key, proof: blob(128) })
)
