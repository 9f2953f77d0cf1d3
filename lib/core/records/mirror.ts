/** The file formats of a mirror: its index and the block table of each core file. */
import { concat, alloc, fromText, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { coreBlockBytesMax, offlineCoresMax, offlineRecordsMax } from '../base/limits.ts'
import type { CoreRef } from './authority/release.ts'
import { coreRef } from './bundle.ts'
import { decodeWhole, encodeWhole, struct, tagged, type Codec } from './codec/codec.ts'
import { list } from './codec/collections.ts'
import { id, u8, uint } from './codec/primitives.ts'
import type { AuthId } from './frames/authority.ts'

/** The list of a mirror's files. File names are the ids in z-base-32. */
export interface MirrorIndex {
  readonly network: Bytes
  /** Files `statements/<id>`, and how many signatures each has. */
  readonly statements: readonly AuthId[]
  /** Files `evidence/<id>`. */
  readonly evidence: readonly Bytes[]
  /** Files `cores/<key>`. */
  readonly cores: readonly CoreRef[]
}

const authId: Codec<AuthId> = struct({ type: u8, id, a: uint, b: uint, sigs: uint })

const tagText = 'upswell/mirror/1'

/** The first bytes of an index. */
export const mirrorTag = fromText(tagText)

const index: Codec<MirrorIndex> = tagged(
  tagText,
  struct({
    network: id,
    statements: list(offlineRecordsMax, authId),
    evidence: list(offlineRecordsMax, id),
    cores: list(offlineCoresMax, coreRef)
  })
)

/** The size limit covers the tag, the network, three counts and the largest possible entries. */
const indexOptions = {
  what: 'mirror index',
  bytesMax: 64 + offlineRecordsMax * (60 + 32) + offlineCoresMax * 50
}

export const mirrorIndexBytesMax = indexOptions.bytesMax

/** Sorts all lists. Throws `OVER_LIMIT` for too many entries. */
export function encodeMirrorIndex(value: MirrorIndex): Bytes {
  return encodeWhole(index, value, indexOptions.what)
}

/** Throws `NOT_CANONICAL` and `OVER_LIMIT`. */
export function decodeMirrorIndex(bytes: Bytes): MirrorIndex {
  return decodeWhole(index, bytes, indexOptions)
}

/** An entry in the block table of a core file. */
export interface BlockEntry {
  readonly size: number
  /** Hypercore's leaf hash. The core's key is derived from all leaves. */
  readonly leaf: Bytes
}

/** Size, u32, and hash of each block. */
const entryBytes = 4 + 32

/** Where the blocks begin in a core file. */
export function coreTableBytes(blocks: number): number {
  return blocks * entryBytes
}

/** The table of a core file; the blocks follow it back to back. */
export function encodeCoreTable(entries: readonly BlockEntry[]): Bytes {
  return concat(
    entries.flatMap(({ size, leaf }) => {
      const bytes = alloc(4)
      new DataView(bytes.buffer, bytes.byteOffset).setUint32(0, size, true)
      return [bytes, leaf]
    })
  )
}

/**
 * Decodes a block table. Throws `LENGTH_EXCEEDED` if the sizes do not match `core`. The caller must
 * verify the key.
 */
export function decodeCoreTable(bytes: Bytes, core: CoreRef): readonly BlockEntry[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const entries: BlockEntry[] = []
  let sum = 0
  for (let offset = 0; offset + entryBytes <= bytes.byteLength; offset += entryBytes) {
    const size = view.getUint32(offset, true)
    if (size > coreBlockBytesMax) throw wrongSizes(core)
    sum += size
    entries.push({ size, leaf: bytes.slice(offset + 4, offset + entryBytes) })
  }
  const isComplete =
    entries.length * entryBytes === bytes.byteLength && entries.length === core.blocks
  if (!isComplete || sum !== core.bytes) throw wrongSizes(core)
  return entries
}

function wrongSizes({ blocks, bytes }: CoreRef): OtaError {
  const text = `the core's block table does not list ${blocks} blocks totalling ${bytes} bytes`
  return new OtaError('LENGTH_EXCEEDED', text)
}
