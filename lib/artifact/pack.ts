/** Packs a folder into the blocks of a tree core. */
import { copy, equal, toHex, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Disk } from '../base/ports.ts'
import type { CoreRef } from '../records/authority/release.ts'
import { hash } from '../trust/hash.ts'
import { CoreHasher, leafHash } from './core-hasher.ts'
import { compress, type Compressor } from './compression.ts'
import { encodeHead, headBlocks } from './tree-head.ts'
import {
  totalFileBytes,
  decodeManifest,
  encodeManifest,
  treeDigest,
  type Manifest
} from './manifest.ts'
import { scanTree } from './scan.ts'
import {
  chunkTree,
  readSequence,
  buildContentSequence,
  type ContentSequence
} from './content-sequence.ts'
import type { Chunk } from './chunk-table.ts'

/** A packed folder: its digest, its core key and lazy access to its blocks. */
export interface Pack {
  readonly manifest: Manifest
  readonly treeDigest: Bytes
  readonly entries: number
  /** Sum of file sizes. */
  readonly bytes: number
  readonly core: CoreRef
  readonly head: Bytes
  /** Stored size of every block of the core, head first. */
  readonly blockSizes: readonly number[]
  /**
   * Regenerates the blocks of the tree core from the files, in order. Throws `HASH_MISMATCH` if a
   * file has changed since the first pass.
   */
  blocks(): AsyncIterable<Bytes>
}

/** A distinct chunk found in the first pass. */
interface Leaf {
  readonly chunk: Chunk
  readonly start: number
  readonly leaf: Bytes
  readonly size: number
}

/**
 * Hashes, chunks and compresses every file to compute the core key, keeping only a hash per chunk.
 * `blocks()` on the result reads the folder a second time. The output does not depend on file
 * order, ownership or timestamps. Throws `BAD_TREE` with the path of any entry not allowed in a
 * release. `platform` (`platform-arch`) enables the Windows name restrictions.
 */
export async function packTree(
  disk: Disk,
  folder: string,
  platform = '',
  encode: Compressor = compress
): Promise<Pack> {
  const manifest = canonicalize(await scanTree(disk, folder), platform)
  const sequence = buildContentSequence(manifest.manifest)
  const { leaves, order } = await encodeChunks({ disk, folder, sequence, encode })
  const packed = await encode(manifest.bytes)
  const chunks = leaves.map(({ chunk }) => chunk)
  const head = encodeHead({ raw: manifest.bytes.byteLength, packed }, chunks, order)
  const hasher = new CoreHasher()
  for (const block of headBlocks(head)) hasher.push(block)
  for (const { leaf, size } of leaves) hasher.pushLeaf(leaf, size)
  return {
    manifest: manifest.manifest,
    treeDigest: treeDigest(manifest.bytes),
    entries: manifest.manifest.entries.length,
    bytes: totalFileBytes(manifest.manifest),
    core: hasher.core(),
    head,
    blockSizes: [
      ...headBlocks(head).map((block) => block.byteLength),
      ...leaves.map(({ size }) => size)
    ],
    blocks: () => generateBlocks({ disk, folder, sequence, encode }, head, leaves)
  }
}

function canonicalize(manifest: Manifest, platform: string): { manifest: Manifest; bytes: Bytes } {
  const bytes = encodeManifest(manifest, platform)
  return { manifest: decodeManifest(bytes, platform), bytes }
}

interface PackSource {
  readonly disk: Disk
  readonly folder: string
  readonly sequence: ContentSequence
  readonly encode: Compressor
}

async function encodeChunks({
  disk,
  folder,
  sequence,
  encode
}: PackSource): Promise<{ leaves: Leaf[]; order: number[] }> {
  const leaves: Leaf[] = []
  const order: number[] = []
  const indexByHash = new Map<string, number>()
  for await (const { start, raw } of chunkTree(disk, folder, sequence)) {
    const id = hash([raw])
    const existingIndex = indexByHash.get(toHex(id))
    order.push(existingIndex ?? leaves.length)
    if (existingIndex !== undefined) continue
    indexByHash.set(toHex(id), leaves.length)
    const packed = await encode(raw)
    const chunk = { rawSize: raw.byteLength, codec: packed.codec, hash8: copy(id.subarray(0, 8)) }
    const size = packed.bytes.byteLength
    leaves.push({ chunk, start, leaf: leafHash(packed.bytes), size })
  }
  return { leaves, order }
}

async function* generateBlocks(
  source: PackSource,
  head: Bytes,
  leaves: readonly Leaf[]
): AsyncGenerator<Bytes> {
  yield* headBlocks(head)
  for (const leaf of leaves) {
    const range = { start: leaf.start, size: leaf.chunk.rawSize }
    const raw = await readSequence(source.disk, source.folder, source.sequence, range)
    const { bytes } = await source.encode(raw)
    if (!equal(leafHash(bytes), leaf.leaf)) {
      throw new OtaError(
        'HASH_MISMATCH',
        `a file in "${source.folder}" changed while it was packed`
      )
    }
    yield bytes
  }
}
