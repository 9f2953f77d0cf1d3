/** Encrypts a message for the signers of a trust. It does not authenticate the sender. */
import { alloc, concat, type Bytes } from '../../base/bytes.ts'
import type { Random } from '../../base/ports.ts'
import type { Trust } from '../../records/authority/trust.ts'
import { wipe } from '../secretbox.ts'
import { box, boxPairFromSeed, openBox, seal, sealBytes, unseal, type BoxPair } from './box.ts'
import { readerKeys, signerRoles } from './readers.ts'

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
