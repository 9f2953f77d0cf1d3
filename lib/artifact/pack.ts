/** Packs a folder into the blocks of a tree core. */
import { concat, copy, equal, toHex, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Disk } from '../base/ports.ts'
import type { CoreRef } from '../records/authority/release.ts'
import { hash } from '../trust/hash.ts'
import { CoreHasher, leafHash } from './core-hasher.ts'
import { compress, type Compressed, type Compressor } from './compression.ts'
import { encodeHead, headBlocks } from './tree-head.ts'
import { totalFileBytes, encodeManifest, treeDigest, type Manifest } from './manifest.ts'
import { scanTree } from './scan.ts'
import {
  buildContentSequence,
  readSequence,
  segmentChunker,
  segmentsOf,
  type ContentSequence,
  type FileContent
} from './content-sequence.ts'
import type { Chunk } from './chunk-table.ts'
import { PackCache, type ChunkId } from './pack-cache.ts'
import { TaskPool } from './task-pool.ts'
import { noCache, type WorkCache } from './work-cache.ts'

/** A packed folder: its digest, its core key and lazy access to its blocks. */
export interface Pack {
  readonly manifest: Manifest
  readonly treeDigest: Bytes
  readonly entries: number
  /** Sum of file sizes. */
  readonly bytes: number
  readonly core: CoreRef
  readonly head: Bytes
  /** The distinct chunks, in the order of their blocks. */
  readonly chunks: readonly Chunk[]
  /** Indices of the chunks that make up the content sequence. */
  readonly order: readonly number[]
  /** Stored size of every block of the core, head first. */
  readonly blockSizes: readonly number[]
  /**
   * Yields the blocks of the tree core in order, from the cache or else from the files. Throws
   * `HASH_MISMATCH` if such a file has changed.
   */
  readonly blocks: () => AsyncIterable<Bytes>
}

export interface PackOptions {
  readonly encode?: Compressor
  readonly cache?: WorkCache
  /** Chunks compressed at once. */
  readonly concurrency?: number
  readonly signal?: AbortSignal | undefined
  readonly onProgress?: (bytes: number, totalBytes: number) => void
}

interface PlacedChunk extends ChunkId {
  /** Offset in the content sequence. */
  readonly start: number
}

/** A distinct chunk, and the hash and size of its block. */
interface Leaf extends PlacedChunk {
  readonly codec: Chunk['codec']
  readonly leaf: Bytes
  readonly size: number
}

interface PackSource {
  readonly disk: Disk
  readonly folder: string
  readonly sequence: ContentSequence
  readonly encode: Compressor
  readonly cache: PackCache
}

/**
 * Hashes every file, then chunks and compresses what the cache lacks, to compute the core key. The
 * output does not depend on the cache, file order, ownership or timestamps. Throws `BAD_TREE` with
 * the path of any entry not allowed in a release. `platform` (`platform-arch`) enables the Windows
 * name restrictions.
 */
export async function packTree(
  disk: Disk,
  folder: string,
  platform = '',
  options: PackOptions = {}
): Promise<Pack> {
  const manifest = await scanTree(disk, folder)
  const manifestBytes = encodeManifest(manifest, platform)
  const { encode = compress } = options
  const cache = new PackCache(options.cache ?? noCache)
  const source = { disk, folder, sequence: buildContentSequence(manifest), encode, cache }
  const { leaves, order } = await encodeChunks(source, options)
  const packed = await encode(manifestBytes)
  const chunks = leaves.map(({ id, rawSize, codec }) => {
    return { rawSize, codec, hash8: copy(id.subarray(0, 8)) }
  })
  const head = encodeHead({ raw: manifestBytes.byteLength, packed }, chunks, order)
  const hasher = new CoreHasher()
  for (const block of headBlocks(head)) hasher.push(block)
  for (const { leaf, size } of leaves) hasher.pushLeaf(leaf, size)
  const core = hasher.core()
  await cache.putCore(core, head, leaves)
  return {
    manifest,
    treeDigest: treeDigest(manifestBytes),
    entries: manifest.entries.length,
    bytes: totalFileBytes(manifest),
    core,
    head,
    chunks,
    order,
    blockSizes: [
      ...headBlocks(head).map((block) => block.byteLength),
      ...leaves.map(({ size }) => size)
    ],
    blocks: () => generateBlocks(source, head, leaves)
  }
}

async function encodeChunks(
  source: PackSource,
  { concurrency = 1, signal, onProgress }: PackOptions
): Promise<{ leaves: Leaf[]; order: number[] }> {
  const leaves: Leaf[] = []
  const order: number[] = []
  const indexById = new Map<string, number>()
  const pool = new TaskPool(concurrency)
  try {
    for await (const { raw, ...chunk } of listChunks(source)) {
      signal?.throwIfAborted()
      onProgress?.(chunk.start, source.sequence.size)
      const index = indexById.get(toHex(chunk.id)) ?? indexById.size
      order.push(index)
      if (index < indexById.size) continue
      indexById.set(toHex(chunk.id), index)
      const owned = raw === null ? null : copy(raw)
      await pool.start(async () => {
        const { codec, bytes } = await blockOf(source, chunk, owned)
        leaves[index] = { ...chunk, codec, leaf: leafHash(bytes), size: bytes.byteLength }
      })
    }
    await pool.end()
  } finally {
    await pool.settle()
  }
  return { leaves, order }
}

/** `raw` is valid until the next chunk, and null if the files did not have to be read. */
async function* listChunks(
  source: PackSource
): AsyncGenerator<PlacedChunk & { readonly raw: Bytes | null }> {
  const { disk, folder, sequence, cache } = source
  const chunkSegment = segmentChunker(disk, folder)
  for (const segment of segmentsOf(sequence)) {
    const known = await cache.getSegment(hashesOf(segment))
    let next = segment[0]?.start ?? 0
    for (const chunk of known ?? []) {
      yield { ...chunk, start: next, raw: null }
      next += chunk.rawSize
    }
    if (known !== null) continue
    const found: ChunkId[] = []
    for await (const { start, raw } of chunkSegment(segment)) {
      const chunk = { id: hash([raw]), rawSize: raw.byteLength }
      found.push(chunk)
      yield { ...chunk, start, raw }
    }
    // Only now are the chunks known to match the hashes of the files.
    await cache.putSegment(hashesOf(segment), found)
  }
}

function hashesOf(segment: readonly FileContent[]): Bytes {
  return concat(segment.map((content) => content.hash))
}

async function blockOf(
  source: PackSource,
  chunk: PlacedChunk,
  raw: Bytes | null
): Promise<Compressed> {
  const cached = await source.cache.getBlock(chunk.id)
  if (cached !== null) return cached
  const block = await source.encode(raw ?? (await readChunk(source, chunk)))
  await source.cache.putBlock(chunk.id, block)
  return block
}

async function readChunk(
  { disk, folder, sequence }: PackSource,
  { id, start, rawSize }: PlacedChunk
): Promise<Bytes> {
  const raw = await readSequence(disk, folder, sequence, { start, size: rawSize })
  if (equal(hash([raw]), id)) return raw
  throw new OtaError('HASH_MISMATCH', `a file in "${folder}" changed while it was packed`)
}

async function* generateBlocks(
  source: PackSource,
  head: Bytes,
  leaves: readonly Leaf[]
): AsyncGenerator<Bytes> {
  yield* headBlocks(head)
  for (const leaf of leaves) yield (await blockOf(source, leaf, null)).bytes
}
