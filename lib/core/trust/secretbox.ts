/** Passphrase encryption for key files. */
import sodium from 'sodium-native'
import { alloc, type Bytes } from '../base/bytes.ts'

/** Sizes of the salt and the nonce, which are random and public. */
export const boxSaltBytes = 16
export const boxNonceBytes = 24

/** Argon2id "moderate": 256 MiB and about a second per guess at a stolen key file. */
export const boxCost: BoxCost = {
  ops: sodium.crypto_pwhash_OPSLIMIT_MODERATE,
  memory: sodium.crypto_pwhash_MEMLIMIT_MODERATE
}

/** Minimum memory cost, low enough for a machine with 512 MiB. */
export const boxMemoryMin = 64 * 1024 * 1024

/** Maximum cost an untrusted key file may demand: 1 GiB and four passes. */
export const boxCostMax: BoxCost = { ops: 4, memory: 1024 * 1024 * 1024 }

export interface BoxCost {
  readonly ops: number
  /** Bytes. */
  readonly memory: number
}

export interface BoxOptions {
  readonly salt: Bytes
  readonly nonce: Bytes
  readonly cost: BoxCost
  /** Authenticated but not encrypted: the file's label and public key. */
  readonly associatedData: Bytes
}

/** Encrypts `secret` with XChaCha20-Poly1305 under a key derived with Argon2id. */
export async function sealSecret(
  secret: Bytes,
  passphrase: Bytes,
  options: BoxOptions
): Promise<Bytes> {
  const key = await deriveKey(passphrase, options)
  try {
    const box = alloc(secret.byteLength + sodium.crypto_aead_xchacha20poly1305_ietf_ABYTES)
    sodium.crypto_aead_xchacha20poly1305_ietf_encrypt(
      box,
      secret,
      options.associatedData,
      null,
      options.nonce,
      key
    )
    return box
  } finally {
    wipe(key)
  }
}

/**
 * Decrypts a box; null if the passphrase is wrong or it was modified. Wipe the result after use.
 */
export async function openSecret(
  box: Bytes,
  passphrase: Bytes,
  options: BoxOptions
): Promise<Bytes | null> {
  const size = box.byteLength - sodium.crypto_aead_xchacha20poly1305_ietf_ABYTES
  if (size < 0) return null
  const key = await deriveKey(passphrase, options)
  const secret = alloc(size)
  try {
    sodium.crypto_aead_xchacha20poly1305_ietf_decrypt(
      secret,
      null,
      box,
      options.associatedData,
      options.nonce,
      key
    )
    return secret
  } catch (error) {
    wipe(secret)
    // sodium reports an authentication failure only through this message.
    // oxlint-disable-next-line messages/no-matching -- The message is sodium's.
    if (error instanceof Error && /could not verify data/i.test(error.message)) return null
    throw error
  } finally {
    wipe(key)
  }
}

/** Overwrites a secret in place, in a way no compiler removes. */
export function wipe(bytes: Bytes): void {
  sodium.sodium_memzero(bytes)
}

async function deriveKey(passphrase: Bytes, { salt, cost }: BoxOptions): Promise<Bytes> {
  const key = alloc(32)
  const { ops, memory } = cost
  const algorithm = sodium.crypto_pwhash_ALG_ARGON2ID13
  try {
    await sodium.crypto_pwhash_async(key, passphrase, salt, ops, memory, algorithm)
    return key
  } catch (error) {
    wipe(key)
    throw error
  }
}
