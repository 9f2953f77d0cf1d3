import { equal, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { listedReaderKey } from '../../core/records/authority/privacy.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { KeyPair } from '../../core/trust/keys.ts'
import { boxPairOf, type BoxPair } from '../../core/trust/private/box.ts'
import { deriveReaderPair, readerRoles } from '../../core/trust/private/readers.ts'
import { roleMembers } from '../../core/trust/state/quorum.ts'
import type { PublisherContext } from '../context.ts'
import { listKeys, type KeyInfo, type SigningKey } from './key-store.ts'

/** Selects a local key that may decrypt, preferably of the given kind. Throws `NO_KEY`. */
export async function selectReaderKey(
  publisher: PublisherContext,
  trust: Trust,
  { label, isExternal }: { readonly label: string | null; readonly isExternal: boolean }
): Promise<KeyInfo> {
  const readers = readerRoles.flatMap((role) => roleMembers(trust, role))
  const candidates = (await listKeys(publisher)).filter(
    (info) =>
      (label ?? info.label) === info.label && readers.some(({ key }) => equal(key, info.key))
  )
  const chosen = candidates.find((info) => info.isExternal === isExternal) ?? candidates[0]
  if (chosen !== undefined) return chosen
  const text = label === null ? 'no local key can decrypt' : `key "${label}" cannot decrypt`
  throw new OtaError('NO_KEY', text, {
    hint: 'use a key with the role root, release, enrol or build: see ota-publish trust show'
  })
}

/** The public key that a card must carry for this signer, if any. */
export async function externalReaderKey(key: SigningKey): Promise<Bytes | undefined> {
  return key.isExternal ? (await deriveReaderPair(key.key, key.sign)).key : undefined
}

/** The pair with which an open signing key decrypts. Throws `NO_KEY` if it has none. */
export async function readerPairOf(
  trust: Trust,
  key: SigningKey & { readonly pair?: KeyPair }
): Promise<BoxPair> {
  const listed = listedReaderKey(trust, key.key)
  if (listed === null) {
    if (key.pair !== undefined) return boxPairOf(key.pair)
    throw new OtaError('NO_KEY', `the trust lists no reader key for external key "${key.label}"`, {
      hint: key.isExternal
        ? 'in a private network, write it with "keys card" and add it with "trust propose --card"'
        : 'omit --sign-with'
    })
  }
  const pair = await deriveReaderPair(key.key, key.sign)
  if (equal(pair.key, listed)) return pair
  throw new OtaError('NO_KEY', `the signer of "${key.label}" did not reproduce its reader key`, {
    hint: 'decrypting needs deterministic Ed25519 signatures (RFC 8032)'
  })
}
