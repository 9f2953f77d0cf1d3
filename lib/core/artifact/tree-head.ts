/** Encodes and validates the head of a tree core: a prefix, the manifest and the chunk table. */
import { concat, copy, equal, fromText, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { chunkBytesMax, headBytesMax, manifestBytesMax } from '../base/limits.ts'
import { KIB, MIB } from '../base/units.ts'
import type { Artifact } from '../records/authority/release.ts'
import { ByteReader, ByteSink } from './byte-codec.ts'
import { decompress, encoderId, type Codec, type Compressed } from './compression.ts'
import { buildContentSequence, type ContentSequence } from './content-sequence.ts'
import {
  decodeManifest,
  totalFileBytes,
  treeDigest,
  treeTooLarge,
  type Manifest
} from './manifest.ts'

/** One distinct chunk of a tree core. */
export interface Chunk {
  /** 1 to 262,144. */
  readonly rawSize: number
  readonly codec: Codec
  /** First 8 bytes of the raw chunk's BLAKE2b-256. For lookup only, not for verification. */
  readonly hash8: Bytes
}

function encodeChunkTable(chunks: readonly Chunk[], order: readonly number[]): Bytes {
  const out = new ByteSink()
  for (const chunk of chunks) {
    out.varint(chunk.rawSize * 2 + chunk.codec)
    out.bytes(chunk.hash8)
  }
  let seen = 0
  let run = 0
  for (const index of order) {
    if (index === seen) {
      seen += 1
      run += 1
      continue
    }
    if (run > 0) out.varint(run * 2)
    run = 0
    out.varint(index * 2 + 1)
  }
  if (run > 0) out.varint(run * 2)
  return out.toBytes()
}

/**
 * Decodes a table whose chunks must add up to `sequenceSize`. Throws `BAD_TREE` for an invalid
 * chunk size, a forward reference, a non-maximal run, a wrong total or trailing bytes.
 */
function decodeChunkTable(
  bytes: Bytes,
  chunkCount: number,
  sequenceSize: number
): { chunks: Chunk[]; order: number[] } {
  const reader = new ByteReader(bytes, 'the chunk table')
  // Each chunk takes at least nine bytes. Reject impossible counts before allocating.
  if (chunkCount * 9 > bytes.byteLength) throw reader.error('is too short for its chunks')
  const chunks: Chunk[] = []
  for (let i = 0; i < chunkCount; i += 1) {
    const encoded = reader.varint(chunkBytesMax * 2 + 1)
    const rawSize = Math.floor(encoded / 2)
    if (rawSize === 0) throw reader.error('has an empty chunk')
    chunks.push({ rawSize, codec: encoded % 2 === 0 ? 0 : 1, hash8: copy(reader.bytes(8)) })
  }
  const order = readOrder(reader, chunks, sequenceSize)
  reader.end()
  return { chunks, order }
}

/** Reads ops until the sequence is complete. */
function readOrder(reader: ByteReader, chunks: readonly Chunk[], size: number): number[] {
  const order: number[] = []
  let seen = 0
  for (let produced = 0, wasRun = false; produced < size;) {
    const encoded = reader.varint()
    const value = Math.floor(encoded / 2)
    const isRun = encoded % 2 === 0
    if (isRun) {
      if (value === 0 || wasRun) throw reader.error('has a run that is empty or not maximal')
      if (seen + value > chunks.length) throw reader.error('uses more chunks than it has')
    } else if (value >= seen) throw reader.error(`uses chunk ${value} again before its first use`)
    const [first, end] = isRun ? [seen, seen + value] : [value, value + 1]
    for (let index = first; index < end; index += 1) {
      produced += chunks[index]?.rawSize ?? 0
      if (produced > size) throw reader.error('exceeds the total size of the files in the manifest')
      order.push(index)
    }
    if (isRun) seen = end
    wasRun = isRun
  }
  if (seen !== chunks.length) throw reader.error('has chunks that no file uses')
  return order
}

/** Block size of the head. The last block may be shorter. */
const headBlockBytes = 64 * KIB
/** Magic, two codecs and four integers of at most eight bytes. */
const prefixBytesMax = 4 + 2 + 4 * 8
const magic = fromText('OTC1')

/** Lists the files of a tree and how to assemble them from chunks. */
export interface TreeHead {
  readonly manifest: Manifest
  readonly manifestBytes: Bytes
  readonly sequence: ContentSequence
  /** In order of first use; chunk i is block `blocks + i` of the core. */
  readonly chunks: readonly Chunk[]
  /** Chunk indices. Concatenating these chunks gives the content sequence. */
  readonly order: readonly number[]
  readonly blocks: number
  readonly bytes: number
}

/** Sizes declared in the first block. */
interface Prefix {
  readonly codec: Codec
  readonly manifestRaw: number
  readonly manifestPacked: number
  readonly tableBytes: number
  readonly chunkCount: number
  /** Size of the prefix itself. */
  readonly size: number
}

export function encodeHead(
  manifest: { readonly raw: number; readonly packed: Compressed },
  chunks: readonly Chunk[],
  order: readonly number[]
): Bytes {
  const table = encodeChunkTable(chunks, order)
  const { codec, bytes: packed } = manifest.packed
  const prefix = new ByteSink()
  prefix.bytes(Uint8Array.of(...magic, encoderId, codec))
  for (const size of [manifest.raw, packed.byteLength, table.byteLength, chunks.length])
    prefix.varint(size)
  const bytes = concat([prefix.toBytes(), packed, table])
  if (bytes.byteLength > headBytesMax) {
    throw treeTooLarge(`a compressed index of more than ${headBytesMax / MIB} MiB`)
  }
  return bytes
}

export function headBlocks(head: Bytes): Bytes[] {
  const blocks: Bytes[] = []
  for (let at = 0; at < head.byteLength; at += headBlockBytes) {
    blocks.push(head.subarray(at, at + headBlockBytes))
  }
  return blocks
}

/**
 * Reads the head of a tree core and validates it against the signed artifact. Never requests a
 * block beyond the signed length. Throws:
 * - `LENGTH_EXCEEDED` if sizes differ from the signed ones
 * - `HASH_MISMATCH` if the tree digest differs
 * - `BAD_TREE` if the head is malformed or breaks the tree rules
 * - `UNSUPPORTED` for an unknown encoder
 */
export async function readHead(
  artifact: Artifact,
  readBlock: (index: number) => Promise<Bytes>
): Promise<TreeHead> {
  const first = await readBlock(0)
  const parts = [first]
  const prefix = decodePrefix(first, artifact)
  const total = prefix.size + prefix.manifestPacked + prefix.tableBytes
  const count = Math.ceil(total / headBlockBytes)
  checkLengths(artifact, total, count + prefix.chunkCount)
  for (let i = 1; i < count; i += 1) parts.push(await readBlock(i))
  parts.forEach((part, i) => {
    const need = i < count - 1 ? headBlockBytes : total - i * headBlockBytes
    if (part.byteLength !== need) {
      const facts = { block: i, have: part.byteLength, need }
      throw new OtaError('LENGTH_EXCEEDED', `head block ${i} is not ${need} bytes long`, { facts })
    }
  })
  return await decodeHead(concat(parts), artifact)
}

function checkLengths(artifact: Artifact, headBytes: number, blocks: number): void {
  const { tree } = artifact
  if (headBytes > headBytesMax || headBytes > tree.bytes || blocks !== tree.blocks) {
    const facts = { headBytes, blocks, signedBytes: tree.bytes, signedBlocks: tree.blocks }
    const message = `the tree core declares ${blocks} blocks, but ${tree.blocks} are signed`
    throw new OtaError('LENGTH_EXCEEDED', message, { facts })
  }
}

function decodePrefix(block: Bytes, artifact: Artifact): Prefix {
  const reader = new ByteReader(block.subarray(0, prefixBytesMax), 'the head')
  if (!equal(reader.bytes(4), magic)) throw reader.error('does not begin with "OTC1"')
  const encoder = reader.u8()
  if (encoder !== encoderId) {
    const message = `the tree core uses encoder ${encoder}; only ${encoderId} is supported`
    throw new OtaError('UNSUPPORTED', message, { facts: { encoder } })
  }
  const codec = reader.u8()
  if (codec !== 0 && codec !== 1) throw reader.error(`has the unknown codec ${codec}`)
  const manifestRaw = reader.varint()
  const manifestPacked = reader.varint(headBytesMax)
  const tableBytes = reader.varint(headBytesMax)
  const chunkCount = reader.varint(artifact.tree.blocks)
  if (codec === 0 && manifestRaw !== manifestPacked) {
    throw reader.error('declares two different lengths for an uncompressed manifest')
  }
  return { codec, manifestRaw, manifestPacked, tableBytes, chunkCount, size: reader.offset }
}

/** Decodes a complete head. Throws the same errors as `readHead`. */
export async function decodeHead(bytes: Bytes, artifact: Artifact): Promise<TreeHead> {
  const prefix = decodePrefix(bytes, artifact)
  const total = prefix.size + prefix.manifestPacked + prefix.tableBytes
  const blocks = Math.ceil(total / headBlockBytes)
  checkLengths(artifact, total, blocks + prefix.chunkCount)
  if (bytes.byteLength !== total) {
    const message = `the head has ${bytes.byteLength} bytes but declares ${total}`
    throw new OtaError('LENGTH_EXCEEDED', message)
  }
  const packed = bytes.subarray(prefix.size, prefix.size + prefix.manifestPacked)
  const manifestBytes = await unpackManifest(packed, prefix, artifact)
  // The manifest matches the signed digest. Now check the tree rules.
  const manifest = decodeManifest(manifestBytes, artifact.platform)
  checkTotals(manifest, artifact)
  const sequence = buildContentSequence(manifest)
  const table = bytes.subarray(prefix.size + prefix.manifestPacked)
  const { chunks, order } = decodeChunkTable(table, prefix.chunkCount, sequence.size)
  return { manifest, manifestBytes, sequence, chunks, order, blocks, bytes: total }
}

async function unpackManifest(packed: Bytes, prefix: Prefix, artifact: Artifact): Promise<Bytes> {
  if (prefix.manifestRaw > manifestRawMax(artifact)) {
    const facts = { have: prefix.manifestRaw, need: manifestRawMax(artifact) }
    const message = `the manifest declares ${prefix.manifestRaw} bytes, too many for its entries`
    throw new OtaError('LENGTH_EXCEEDED', message, { facts })
  }
  const raw = await decompress(packed, prefix.codec, prefix.manifestRaw, 'the manifest')
  if (!equal(treeDigest(raw), artifact.treeDigest)) {
    throw new OtaError('HASH_MISMATCH', 'the manifest does not match the signed tree digest')
  }
  return raw
}

/** The largest entry is a link: a type byte and two length-prefixed paths of 512 bytes. */
function manifestRawMax(artifact: Artifact): number {
  return Math.min(manifestBytesMax, 16 + artifact.entries * 1_030)
}

function checkTotals(manifest: Manifest, artifact: Artifact): void {
  const [entries, bytes] = [manifest.entries.length, totalFileBytes(manifest)]
  if (entries !== artifact.entries || bytes !== artifact.bytes) {
    const facts = { entries, bytes, signedEntries: artifact.entries, signedBytes: artifact.bytes }
    const message = `the tree has ${entries} entries and ${bytes} bytes, not the signed totals`
    throw new OtaError('BAD_TREE', message, { facts })
  }
}
