/** The cache entries of packing: blocks, the chunks of files, and the chunks of a whole core. */
import { concat, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { CoreRef } from '../records/authority/release.ts'
import { hash } from '../trust/hash.ts'
import { ByteReader, ByteSink } from './byte-codec.ts'
import type { Compressed } from './compression.ts'
import { headBlocks } from './tree-head.ts'
import { cacheKey, type WorkCache } from './work-cache.ts'

export interface ChunkId {
  /** BLAKE2b-256 of the raw chunk. */
  readonly id: Bytes
  readonly rawSize: number
}

/** A chunk, and the hash and size of its block. */
export interface EncodedChunk extends ChunkId {
  readonly codec: Compressed['codec']
  readonly leaf: Bytes
  readonly size: number
}

export class PackCache {
  readonly #cache: WorkCache

  constructor(cache: WorkCache) {
    this.#cache = cache
  }

  idOf(raw: Bytes): Bytes {
    return hash([raw])
  }

  async getBlock(id: Bytes): Promise<Compressed | null> {
    const value = await this.#cache.get(cacheKey('block', [id]))
    return value === null ? null : { codec: value[0] === 0 ? 0 : 1, bytes: value.subarray(1) }
  }

  async putBlock(id: Bytes, { codec, bytes }: Compressed): Promise<void> {
    await this.#cache.put(cacheKey('block', [id]), concat([Uint8Array.of(codec), bytes]))
  }

  /** The chunks of the files with these concatenated hashes. Null unless their blocks are cached. */
  async getSegment(hashes: Bytes): Promise<readonly EncodedChunk[] | null> {
    const value = await this.#cache.get(cacheKey('leaves', [hashes]))
    if (value === null) return null
    const reader = new ByteReader(value, 'a cache entry')
    const chunks: EncodedChunk[] = []
    while (reader.remaining > 0) {
      const [id, rawSize] = [reader.bytes(32), reader.varint()]
      const codec = reader.u8() === 0 ? 0 : 1
      if (!(await this.#cache.keep(cacheKey('block', [id])))) return null
      chunks.push({ id, rawSize, codec, leaf: reader.bytes(32), size: reader.varint() })
    }
    return chunks
  }

  async putSegment(hashes: Bytes, chunks: readonly EncodedChunk[]): Promise<void> {
    const out = new ByteSink()
    for (const { id, rawSize, codec, leaf, size } of chunks) {
      out.bytes(id)
      out.varint(rawSize)
      out.u8(codec)
      out.bytes(leaf)
      out.varint(size)
    }
    await this.#cache.put(cacheKey('leaves', [hashes]), out.toBytes())
  }

  async putCore({ key }: CoreRef, head: Bytes, chunks: readonly ChunkId[]): Promise<void> {
    const out = new ByteSink()
    out.varint(head.byteLength)
    out.bytes(head)
    for (const { id, rawSize } of chunks) {
      out.bytes(id)
      out.varint(rawSize)
    }
    await this.#cache.put(cacheKey('core', [key]), out.toBytes())
  }

  /** The blocks of a packed tree, without its files. They throw `INCOMPLETE` if one is missing. */
  async getCore({ key }: CoreRef): Promise<(() => AsyncIterable<Bytes>) | null> {
    const value = await this.#cache.get(cacheKey('core', [key]))
    return value === null ? null : () => this.#blocks(new ByteReader(value, 'a cache entry'))
  }

  async *#blocks(reader: ByteReader): AsyncGenerator<Bytes> {
    yield* headBlocks(reader.bytes(reader.varint()))
    while (reader.remaining > 0) {
      const [id] = [reader.bytes(32), reader.varint()]
      const block = await this.getBlock(id)
      if (block === null) throw new OtaError('INCOMPLETE', 'a block is not in the cache')
      yield block.bytes
    }
  }
}
