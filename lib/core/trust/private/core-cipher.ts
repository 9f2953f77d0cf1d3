/**
 * Encrypts and decrypts the blocks of a private release's cores (hypercores, the logs that store its files).
 * The cipher needs no authentication: the signed release names each core by a key that commits to its blocks.
 */

import { fromText, type Bytes } from '../../base/bytes.ts'
import type { CoreRef } from '../../records/authority/release.ts'
import { hash } from '../hash.ts'
import { streamXor } from './box.ts'

const coreKeyTag = fromText('upswell/core-key/1')

export interface CoreCipher {
  /** The core of the plaintext blocks, which is never stored or announced. */
  readonly plain: CoreRef
  readonly key: Bytes
}

/** Returns null for a public core. Throws `NO_KEY` if it is private and cannot be read here. */
export type CipherLookup = (core: CoreRef) => Promise<CoreCipher | null>

/** The plaintext's hash is part of the key, so one key cannot cover two plaintexts. */
export function coreCipher(releaseKey: Bytes, plain: CoreRef): CoreCipher {
  return { plain, key: hash([coreKeyTag, plain.key], releaseKey) }
}

/** Encrypts or decrypts a block. A null cipher leaves it as it is. */
export function cryptBlock(cipher: CoreCipher | null, index: number, block: Bytes): Bytes {
  return cipher === null ? block : streamXor(block, index, cipher.key)
}

/** Like `cryptBlock`, for all blocks of a core in order. */
export async function* cryptBlocks(
  cipher: CoreCipher | null,
  blocks: AsyncIterable<Bytes>
): AsyncGenerator<Bytes> {
  let index = 0
  for await (const block of blocks) yield cryptBlock(cipher, index++, block)
}
