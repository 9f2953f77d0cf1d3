/**
 * The keys of private cores on a publisher: finding them, and keeping them in the home beside the
 * cached plaintext.
 */
import { concat, equal, toHex } from '../../core/base/bytes.ts'
import { DelegatingError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'
import type { CoreRef, Release } from '../../core/records/authority/release.ts'
import { hash } from '../../core/trust/hash.ts'
import type { CipherLookup, CoreCipher } from '../../core/trust/private/core-cipher.ts'
import { openRelease, privateReleaseOf } from '../../core/trust/private/release-keys.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { readSlotKeys } from '../../net/replica/slot-keys.ts'
import type { PublisherContext } from '../context.ts'
import { requireAuthority } from '../trust-store.ts'

function keyFile({ paths }: PublisherContext, { key }: CoreRef): string {
  return `${paths.packs}/${toZ32(key)}.cipher`
}

export async function saveCipher(
  publisher: PublisherContext,
  core: CoreRef,
  { plain, key }: CoreCipher
): Promise<void> {
  await publisher.disk.makeFolder(publisher.paths.packs, 0o700)
  const keys = concat([plain.key, key])
  await publisher.disk.writeDurable(keyFile(publisher, core), concat([keys, hash([keys])]))
}

/** Null for a public core, and for a private one that this home has not opened. */
export async function cachedCipher(
  publisher: PublisherContext,
  core: CoreRef
): Promise<CoreCipher | null> {
  const bytes = await publisher.disk.read(keyFile(publisher, core))
  if (bytes === null || !equal(hash([bytes.subarray(0, 64)]), bytes.subarray(64))) return null
  return { plain: { ...core, key: bytes.slice(0, 32) }, key: bytes.slice(32, 64) }
}

export async function removeCipher(publisher: PublisherContext, core: CoreRef): Promise<void> {
  await publisher.disk.remove(keyFile(publisher, core))
}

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
