/**
 * The file formats of a mirror, a web server or folder that offers releases as static files: its index, and
 * the block table of each core file. A core is a hypercore, the verifiable log that stores a release's files.
 */

import { concat, fromText, u32le, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { coreBlockBytesMax, offlineCoresMax, offlineRecordsMax } from '../base/limits.ts'
import type { CoreRef } from './authority/release.ts'
import { coreRef } from './bundle.ts'
import { encodeAndDecode, struct, tagged, type Codec, type Infer } from './codec/codec.ts'
import { list } from './codec/collections.ts'
import { id, u8, uint } from './codec/primitives.ts'
import type { AuthId } from './frames/authority.ts'

const authId: Codec<AuthId> = struct({ type: u8, id, a: uint, b: uint, sigs: uint })

const tagText = 'upswell/mirror/1'

/** The first bytes of an index. */
export const mirrorTag = fromText(tagText)

/** The list of a mirror's files. File names are the ids in z-base-32. */
export type MirrorIndex = Infer<typeof index>
const index = tagged(
  tagText,
  struct({
    network: id,
    /** Files `statements/<id>`, and how many signatures each has. */
    statements: list(offlineRecordsMax, authId),
    /** Files `evidence/<id>`. */
    evidence: list(offlineRecordsMax, id),
    /** Files `cores/<key>`. */
    cores: list(offlineCoresMax, coreRef)
  })
)

/** The size limit covers the tag, the network, three counts and the largest possible entries. */
export const mirrorIndexBytesMax = 64 + offlineRecordsMax * (60 + 32) + offlineCoresMax * 50

/** Sorts all lists. */
export const [encodeMirrorIndex, decodeMirrorIndex] = encodeAndDecode(
  'mirror index',
  index,
  mirrorIndexBytesMax
)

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
  return concat(entries.flatMap(({ size, leaf }) => [u32le(size), leaf]))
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
