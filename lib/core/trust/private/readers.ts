/** The keys with which signers decrypt. */
import { fromText, concat, toHex, type Bytes } from '../../base/bytes.ts'
import { listedReaderKey } from '../../records/authority/privacy.ts'
import type { RoleName } from '../../records/authority/roles.ts'
import type { Trust } from '../../records/authority/trust.ts'
import { hash } from '../hash.ts'
import { wipe } from '../secretbox.ts'
import { roleMembers } from '../state/quorum.ts'
import { boxKeyOf, boxPairFromSeed, type BoxPair } from './box.ts'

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
