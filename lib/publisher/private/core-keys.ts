/** Finds the keys of private cores for a publisher. */
import { toHex } from '../../core/base/bytes.ts'
import { DelegatingError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'
import type { CoreRef, Release } from '../../core/records/authority/release.ts'
import type { CipherLookup, CoreCipher } from '../../core/trust/private/core-cipher.ts'
import { openRelease, privateReleaseOf } from '../../core/trust/private/release-keys.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { readSlotKeys } from '../../net/replica/slot-keys.ts'
import type { PublisherContext } from '../context.ts'
import { requireAuthority } from '../trust-store.ts'
import { saveCipher, cachedCipher } from './cipher-cache.ts'

/**
 * Null if the release is public. Tries the cache, the home's own slot and then a signer's key, which
 * may ask for a passphrase. Throws `NO_KEY`.
 */
export async function openCipher(
  publisher: PublisherContext,
  release: Release,
  core: CoreRef
): Promise<CoreCipher | null> {
  if (!isPrivate(release)) return null
  const cached = await cachedCipher(publisher, core)
  if (cached !== null) return cached
  const { trustState } = await requireAuthority(publisher)
  const slotKeys = await readSlotKeys(publisher.disk, `${publisher.paths.home}/member`)
  let ciphers = slotKeys === null ? null : openRelease(trustState, release, slotKeys)
  if (ciphers === null && publisher.openReader !== undefined && trustState.trust !== null)
    ciphers = openRelease(trustState, release, await publisher.openReader(trustState.trust.body))
  const cipher = ciphers?.get(toHex(core.key))
  if (cipher === undefined) {
    const name = `${release.channel} ${release.seq} "${escapeText(release.label)}"`
    throw new DelegatingError('NO_KEY', `this home has no key for release ${name}`, {
      hint: 'for a signer who was added since, an enroller runs: ota-publish rekey',
      forOthers: ['rekey']
    })
  }
  await saveCipher(publisher, core, cipher)
  return cipher
}

export function publisherCiphers(
  publisher: PublisherContext,
  authority: { readonly trustState: TrustState }
): CipherLookup {
  return async (core) => {
    const release = privateReleaseOf(authority.trustState, core)
    return release === null ? null : await openCipher(publisher, release, core)
  }
}
