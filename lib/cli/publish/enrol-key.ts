/** Opens an enrol key, and after a rotation the local keys that it replaces. */
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { isOtaError } from '../../core/base/errors.ts'
import { currentTrust } from '../../publisher/drafts/control.ts'
import type { KeyInfo } from '../../publisher/keys/key-codec.ts'
import { listKeys, readerPairOf, wipeKey, type SigningKey } from '../../publisher/keys/key-store.ts'
import { isPrivateNetwork } from '../../publisher/private/usable-record.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { BoxPair } from '../../core/trust/private/box.ts'
import { needsFormerReader } from '../../core/trust/private/next-record.ts'
import { wipe } from '../../core/trust/secretbox.ts'
import { hasKey } from '../../core/trust/state/quorum.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { CommandContext } from '../shared/program.ts'
import { Passphrases, openKey } from './open-key.ts'
import type { PublisherHome } from '../../publisher/trust-store.ts'

export interface EnrolKey {
  readonly key: SigningKey
  /** They open the key records that `key` cannot. */
  readonly formerReaders: readonly BoxPair[]
}

/** Wipes the keys after `use`. A former key that does not open is passed over with a warning. */
export async function withEnrolKey<T>(
  context: CommandContext,
  home: PublisherHome,
  info: KeyInfo,
  use: (key: EnrolKey) => Promise<T>
): Promise<T> {
  const { publisher } = home
  const { trustState } = home.authority
  const options = { passphrases: new Passphrases(context), draws: false }
  const keys: SigningKey[] = []
  const formerReaders: BoxPair[] = []
  try {
    const key = await openKey(context, publisher, info, options)
    keys.push(key)
    for (const other of isPrivateNetwork(trustState) ? await listKeys(publisher) : []) {
      const trust = lastTrustOf(trustState, other.key)
      if (trust === null || equal(other.key, key.key)) continue
      try {
        const reader = await readerPairOf(currentTrust(trustState).body, key)
        const isNeeded = needsFormerReader(trustState, [reader, ...formerReaders])
        wipe(reader.secret)
        if (!isNeeded) break
        const former = await openKey(context, publisher, other, options)
        keys.push(former)
        formerReaders.push(await readerPairOf(trust, former))
      } catch (error) {
        if (!isOtaError(error)) throw error
        context.out.warn(`the former key "${other.label}" was not used: ${error.message}`)
      }
    }
    options.passphrases.wipe()
    return await use({ key, formerReaders })
  } finally {
    options.passphrases.wipe()
    for (const key of keys) wipeKey(key)
    for (const { secret } of formerReaders) wipe(secret)
  }
}

/** The last trust in which a former enrol key had that role; null for any other key. */
export function lastTrustOf({ trust, trusts }: TrustState, key: Bytes): Trust | null {
  if (trust === null || hasKey(trust.body, 'enrol', key)) return null
  return trusts.findLast(({ body }) => hasKey(body, 'enrol', key))?.body ?? null
}
