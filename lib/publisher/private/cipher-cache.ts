/** Keeps the keys of private cores in the home, beside the cached plaintext. */
import { concat, equal } from '../../core/base/bytes.ts'
import type { CoreRef } from '../../core/records/authority/release.ts'
import { hash } from '../../core/trust/hash.ts'
import type { CoreCipher } from '../../core/trust/private/core-cipher.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'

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
