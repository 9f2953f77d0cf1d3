/** libsodium's `crypto_box`, sealed boxes and XChaCha20. */
import sodium from 'sodium-native'
import { alloc, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import type { KeyPair } from '../keys.ts'

/** An X25519 key pair. */
export interface BoxPair {
  readonly key: Bytes
  readonly secret: Bytes
}

/** A counter, or all 24 bytes. */
type Nonce = number | Bytes

const macBytes = 16
export const sealBytes = 48

export function boxPairFromSeed(seed: Bytes): BoxPair {
  const pair = { key: alloc(32), secret: alloc(32) }
  sodium.crypto_box_seed_keypair(pair.key, pair.secret, seed)
  return pair
}

/** Converts a valid Ed25519 public key. */
export function boxKeyOf(signingKey: Bytes): Bytes {
  const key = alloc(32)
  sodium.crypto_sign_ed25519_pk_to_curve25519(key, signingKey)
  return key
}

export function boxPairOf(pair: KeyPair): BoxPair {
  const secret = alloc(32)
  sodium.crypto_sign_ed25519_sk_to_curve25519(secret, pair.secret)
  return { key: boxKeyOf(pair.key), secret }
}

/** Two keys must never exchange different messages under one `nonce`. Throws `BAD_KEY`. */
export function box(message: Bytes, nonce: Nonce, from: BoxPair, to: Bytes): Bytes {
  const out = alloc(message.byteLength + macBytes)
  withRecipient(() => sodium.crypto_box_easy(out, message, toNonce(nonce), to, from.secret))
  return out
}

/** Null if the box was modified or is for another key. */
export function openBox(bytes: Bytes, nonce: Nonce, from: Bytes, to: BoxPair): Bytes | null {
  if (bytes.byteLength < macBytes) return null
  const out = alloc(bytes.byteLength - macBytes)
  return sodium.crypto_box_open_easy(out, bytes, toNonce(nonce), from, to.secret) ? out : null
}

/** Encrypts from a one-time key. Throws `BAD_KEY`. */
export function seal(message: Bytes, to: Bytes): Bytes {
  const out = alloc(message.byteLength + sealBytes)
  withRecipient(() => sodium.crypto_box_seal(out, message, to))
  return out
}

/** Null if the box was modified or is for another key. */
export function unseal(bytes: Bytes, to: BoxPair): Bytes | null {
  if (bytes.byteLength < sealBytes) return null
  const out = alloc(bytes.byteLength - sealBytes)
  return sodium.crypto_box_seal_open(out, bytes, to.key, to.secret) ? out : null
}

/** Encrypts or decrypts into a new buffer, without authentication. */
export function streamXor(bytes: Bytes, nonce: number, key: Bytes): Bytes {
  const out = alloc(bytes.byteLength)
  sodium.crypto_stream_xchacha20_xor(out, bytes, toNonce(nonce), key)
  return out
}

function toNonce(value: Nonce): Bytes {
  if (typeof value !== 'number') return value
  const nonce = new Uint8Array(24)
  new DataView(nonce.buffer).setUint32(0, value, true)
  return nonce
}

/** sodium refuses a recipient of small order, for which anyone could decrypt. */
function withRecipient(encrypt: () => void): void {
  try {
    encrypt()
  } catch (cause) {
    throw new OtaError('BAD_KEY', 'cannot encrypt for an invalid X25519 key', { cause })
  }
}
