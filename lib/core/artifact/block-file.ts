/** Stores the blocks of a static core in a single file until they are added to a core store. */
import { concat, equal, u32le, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Disk } from '../base/ports.ts'
import type { CoreRef } from '../records/authority/release.ts'
import { CoreHasher } from './core-hasher.ts'
import { readExactly } from './content-sequence.ts'

/** Size of the little-endian length prefix of each block. */
const lengthBytes = 4

export interface BlockFile {
  readonly core: CoreRef
  /** Block 0: the index of a patch core, or the start of a tree core's head. */
  readonly first: Bytes
  blocks(): AsyncIterable<Bytes>
}

/** Writes the blocks of a core to one file, atomically. */
export async function writeBlockFile(
  disk: Disk,
  path: string,
  blocks: AsyncIterable<Bytes>
): Promise<void> {
  const parts: Bytes[] = []
  for await (const block of blocks) parts.push(u32le(block.byteLength), block)
  await disk.writeDurable(path, concat(parts))
}

/**
 * Reads a block file and recomputes its core key. Returns null if the file does not exist. Throws
 * `HASH_MISMATCH` if it does not contain the `expected` core.
 */
export async function readBlockFile(
  disk: Disk,
  path: string,
  expected: CoreRef
): Promise<BlockFile | null> {
  if ((await disk.stat(path)) === null) return null
  const hasher = new CoreHasher()
  let first: Bytes | null = null
  for await (const block of readBlocks(disk, path, expected)) {
    first ??= block
    hasher.push(block)
  }
  const core = first === null ? null : hasher.core()
  if (core === null || first === null || !isSameCore(core, expected)) throw coreMismatchError(path)
  return { core, first, blocks: () => readBlocks(disk, path, expected) }
}

async function* readBlocks(disk: Disk, path: string, { bytes }: CoreRef): AsyncGenerator<Bytes> {
  const end = (await disk.stat(path))?.size ?? 0
  for (let offset = 0; offset < end;) {
    const size = await readExactly(disk, path, offset, lengthBytes)
    const length = new DataView(size.buffer, size.byteOffset).getUint32(0, true)
    // A corrupt length must not cause a huge allocation.
    if (length > bytes) throw coreMismatchError(path)
    yield await readExactly(disk, path, offset + lengthBytes, length)
    offset += lengthBytes + length
  }
}

function isSameCore(a: CoreRef, b: CoreRef): boolean {
  const sameSize = a.blocks === b.blocks && a.bytes === b.bytes
  return sameSize && equal(a.key, b.key)
}

function coreMismatchError(path: string): OtaError {
  return new OtaError('HASH_MISMATCH', `${path} does not contain the expected blocks`)
}
