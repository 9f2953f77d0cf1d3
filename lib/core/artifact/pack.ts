/** Packs a folder into the blocks of a tree core. */
import { concat, copy, equal, fromText, toHex, type Bytes } from '../base/bytes.ts'
import { isOtaError, OtaError } from '../base/errors.ts'
import { MIB } from '../base/units.ts'
import type { Disk } from '../base/ports.ts'
import type { CoreRef } from '../records/authority/release.ts'
import { CoreHasher, leafHash } from './core-hasher.ts'
import { compress, type Compressed, type Compressor } from './compression.ts'
import { encodeHead, headBlocks, type Chunk } from './tree-head.ts'
import { totalFileBytes, encodeManifest, treeDigest, type Manifest } from './manifest.ts'
import { scanTree, type KnownHashes } from './scan.ts'
import {
  buildContentSequence,
  readSequence,
  segmentChunker,
  segmentsOf,
  type ContentSequence,
  type FileContent
} from './content-sequence.ts'
import {
  noCache,
  PackCache,
  StampIndex,
  type ChunkId,
  type EncodedChunk,
  type WorkCache
} from './work-cache.ts'
import { TaskPool } from './task-pool.ts'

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

/** What patches need to know of a pack. */
export type PackLayout = Omit<Pack, 'blocks'>

interface ReadablePack extends Pack {
  /** One of `blocks`, or null beyond the last. */
  readonly block: (index: number) => Promise<Bytes | null>
}

export interface PackOptions {
  readonly encode?: Compressor
  readonly cache?: WorkCache
  /** Takes the place of the file hashes in the cache. Files that are read must match. */
  readonly known?: KnownHashes | null
  /** Leaves out the chunks, for a tree that is copied and never published. Its core is of no use. */
  readonly listsOnly?: boolean | undefined
  /** Chunks compressed at once. */
  readonly concurrency?: number
  readonly signal?: AbortSignal | undefined
  readonly onProgress?: (bytes: number, totalBytes: number) => void
}

interface PlacedChunk extends ChunkId {
  /** Offset in the content sequence. */
  readonly start: number
}

type Leaf = PlacedChunk & EncodedChunk

interface PackSource {
  readonly disk: Disk
  readonly folder: string
  readonly sequence: ContentSequence
  readonly encode: Compressor
  readonly cache: PackCache
}

/**
 * Hashes, chunks and compresses what the cache lacks, to compute the core key. The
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
  const { cache = noCache, known = null } = options
  const pack = (manifest: Manifest): Promise<Pack> =>
    packManifest(disk, { folder, platform, manifest }, new PackCache(cache), options)
  if (known !== null) return await pack(await scanTree(disk, folder, known))
  const index = await StampIndex.load(cache, folder)
  try {
    return await pack(await index.scan(disk))
  } catch (error) {
    if (!isOtaError(error, 'HASH_MISMATCH') || !index.wasUsed) throw error
    // One wrong hash discredits the others.
    await index.clear()
    return await pack(await index.scan(disk))
  }
}

/** Reads only the files whose chunks the cache lacks. Throws `HASH_MISMATCH` if one differs. */
export async function packManifest(
  disk: Disk,
  tree: { readonly folder: string; readonly platform: string; readonly manifest: Manifest },
  cache: PackCache,
  options: Omit<PackOptions, 'cache' | 'known'>
): Promise<ReadablePack> {
  const { folder, platform, manifest } = tree
  const { encode = compress } = options
  const manifestBytes = encodeManifest(manifest, platform)
  const sequence = buildContentSequence(options.listsOnly === true ? { entries: [] } : manifest)
  const source = { disk, folder, sequence, encode, cache }
  const { leaves, order } = await encodeChunks(source, options)
  const packed = await encode(manifestBytes)
  const chunks = leaves.map(({ id, rawSize, codec }) => {
    return { rawSize, codec, hash8: copy(id.subarray(0, 8)) }
  })
  const head = encodeHead({ raw: manifestBytes.byteLength, packed }, chunks, order)
  const hasher = new CoreHasher()
  const first = headBlocks(head)
  for (const block of first) hasher.push(block)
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
    blockSizes: [...first.map((block) => block.byteLength), ...leaves.map(({ size }) => size)],
    blocks: () => generateBlocks(source, head, leaves),
    async block(index) {
      const leaf = leaves[index - first.length]
      return first[index] ?? (leaf === undefined ? null : (await blockOf(source, leaf, null)).bytes)
    }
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
  const chunkSegment = segmentChunker(source.disk, source.folder)
  const newSegments: { readonly hashes: Bytes; readonly from: number; readonly to: number }[] = []
  /** Returns the index of a chunk that occurs for the first time, or else null. */
  const append = (id: Bytes, start: number): number | null => {
    signal?.throwIfAborted()
    onProgress?.(start, source.sequence.size)
    const index = indexById.get(toHex(id)) ?? indexById.size
    order.push(index)
    if (index < indexById.size) return null
    indexById.set(toHex(id), index)
    return index
  }
  try {
    for (const segment of segmentsOf(source.sequence)) {
      const [hashes, from] = [hashesOf(segment), order.length]
      const known = await source.cache.getSegment(hashes)
      let next = segment[0]?.start ?? 0
      for (const chunk of known ?? []) {
        const index = append(chunk.id, next)
        if (index !== null) leaves[index] = { ...chunk, start: next }
        next += chunk.rawSize
      }
      if (known !== null) continue
      const name = nameOfLarge(segment)
      const earlier = new EarlierChunks(source.cache, name && (await source.cache.getSegment(name)))
      for await (const { start, raw } of chunkSegment(segment, earlier.knownSize)) {
        const { id, same } = earlier.identify(raw)
        const chunk = { id, rawSize: raw.byteLength, start }
        const index = append(chunk.id, start)
        if (index === null) continue
        if (same !== undefined) {
          leaves[index] = { ...same, start }
          continue
        }
        const owned = copy(raw)
        await pool.start(async () => {
          const { codec, bytes } = await blockOf(source, chunk, owned)
          leaves[index] = { ...chunk, codec, leaf: leafHash(bytes), size: bytes.byteLength }
        })
      }
      // Only now are the chunks known to match the hashes of the files.
      for (const key of name === null ? [hashes] : [hashes, name])
        newSegments.push({ hashes: key, from, to: order.length })
    }
    await pool.end()
  } finally {
    await pool.settle()
  }
  for (const { hashes, from, to } of newSegments) {
    const chunks = order.slice(from, to).flatMap((index) => leaves[index] ?? [])
    await source.cache.putSegment(hashes, chunks)
  }
  return { leaves, order }
}

/**
 * The chunks of a file's last version. Where a chunk ends depends only on its own bytes, so one that
 * recurs needs no search. The exception is the last, which the end of the file has cut short.
 */
class EarlierChunks {
  readonly #cache: PackCache
  readonly #chunks: readonly EncodedChunk[]
  readonly #indexById: ReadonlyMap<string, number>
  #next = 0
  #recurring: EncodedChunk | null = null

  constructor(cache: PackCache, chunks: readonly EncodedChunk[] | null) {
    this.#cache = cache
    this.#chunks = chunks ?? []
    this.#indexById = new Map(this.#chunks.map(({ id }, index) => [toHex(id), index]))
  }

  /** Tries the chunk that followed the previous one in the last version. */
  readonly knownSize = (ahead: Bytes): number | null => {
    const next = this.#next + 1 < this.#chunks.length ? this.#chunks[this.#next] : undefined
    const recurs = next && equal(this.#cache.idOf(ahead.subarray(0, next.rawSize)), next.id)
    this.#recurring = recurs === true ? next : null
    return this.#recurring?.rawSize ?? null
  }

  /** Takes each chunk of the new version in turn. */
  identify(raw: Bytes): { readonly id: Bytes; readonly same: EncodedChunk | undefined } {
    const id = this.#recurring?.id ?? this.#cache.idOf(raw)
    const index = this.#recurring ? this.#next : (this.#indexById.get(toHex(id)) ?? Infinity)
    this.#next = index + 1
    return { id, same: this.#chunks[index] }
  }
}

/** A large file's chunks are also cached under its path, since its next version shares most of them. */
function nameOfLarge([file]: readonly FileContent[]): Bytes | null {
  return file === undefined || file.size < MIB ? null : fromText(`path\0${file.path}`)
}

export function hashesOf(segment: readonly FileContent[]): Bytes {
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
  { disk, folder, sequence, cache }: PackSource,
  { id, start, rawSize }: PlacedChunk
): Promise<Bytes> {
  const raw = await readSequence(disk, folder, sequence, { start, size: rawSize })
  if (equal(cache.idOf(raw), id)) return raw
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
