/**
 * Derives the X25519 reader keys with which signers decrypt, and encrypts a message for all signers in a
 * trust (the network's signed list of keys). An external signer's private key is outside Upswell, and can
 * only sign.
 */

import { alloc, concat, fromText, toHex, type Bytes } from '../../base/bytes.ts'
import type { Random } from '../../base/ports.ts'
import { listedReaderKey } from '../../records/authority/privacy.ts'
import type { RoleName } from '../../records/authority/roles.ts'
import type { Trust } from '../../records/authority/trust.ts'
import { hash } from '../hash.ts'
import { wipe } from '../secretbox.ts'
import { roleMembers } from '../state/quorum.ts'
import {
  box,
  boxKeyOf,
  boxPairFromSeed,
  openBox,
  seal,
  sealBytes,
  unseal,
  type BoxPair
} from './box.ts'

export const signerRoles: readonly RoleName[] = ['root', 'release', 'enrol']
/** Builders need the source in order to attest. */
export const readerRoles: readonly RoleName[] = [...signerRoles, 'build']

const readerTag = fromText('upswell/reader-key/1')

/** The distinct X25519 keys of the members of `roles`. */
export function readerKeys(trust: Trust, roles: readonly RoleName[]): readonly Bytes[] {
  const signers = roles.flatMap((role) => roleMembers(trust, role).map(({ key }) => key))
  const keys = signers.map((key) => listedReaderKey(trust, key) ?? boxKeyOf(key))
  return [...new Map(keys.map((key) => [toHex(key), key])).values()]
}

/** Derives an external signer's pair from a signature, which Ed25519 makes deterministically. */
export async function deriveReaderPair(
  signer: Bytes,
  sign: (message: Bytes) => Promise<Bytes>
): Promise<BoxPair> {
  const seed = hash([readerTag, await sign(concat([readerTag, signer]))])
  const pair = boxPairFromSeed(seed)
  wipe(seed)
  return pair
}

const sealedSeedBytes = 32 + sealBytes

/** Adds 17 bytes, and 80 for each signer. */
export function sealToSigners(trust: Trust, message: Bytes, random: Random): Bytes {
  const seed = random.fill(alloc(32))
  const pair = boxPairFromSeed(seed)
  const seeds = readerKeys(trust, signerRoles).map((key) => seal(seed, key))
  const sealed = concat([Uint8Array.of(seeds.length), ...seeds, box(message, 0, pair, pair.key)])
  wipe(seed)
  wipe(pair.secret)
  return sealed
}

/** Null if the message was modified or is not for `reader`. */
export function openSealed(sealed: Bytes, reader: BoxPair): Bytes | null {
  const end = 1 + (sealed[0] ?? 0) * sealedSeedBytes
  if (end > sealed.byteLength) return null
  for (let at = 1; at < end; at += sealedSeedBytes) {
    const seed = unseal(sealed.subarray(at, at + sealedSeedBytes), reader)
    if (seed === null) continue
    const pair = boxPairFromSeed(seed)
    return openBox(sealed.subarray(end), 0, pair.key, pair)
  }
  return null
}
