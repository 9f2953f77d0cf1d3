/** Remembers earlier work, so that unchanged data is not hashed or compressed again. */
import { alloc, concat, equal, fromText, toHex, toText, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Disk } from '../base/ports.ts'
import type { CoreRef } from '../records/authority/release.ts'
import { hash } from '../trust/hash.ts'
import { ByteReader, ByteSink } from './byte-codec.ts'
import type { Compressed } from './compression.ts'
import type { Manifest } from './manifest.ts'
import { scanTree } from './scan.ts'
import { headBlocks } from './tree-head.ts'

/**
 * A key covers every input of its value, so an entry cannot become stale. Entries may disappear at
 * any time, but `get` never returns other bytes than were put.
 */
export interface WorkCache {
  get(key: Bytes): Promise<Bytes | null>
  put(key: Bytes, value: Bytes): Promise<void>
  /** Counts an entry as used without reading it. False if it is missing. */
  keep(key: Bytes): Promise<boolean>
}

export function cacheKey(kind: string, inputs: readonly Bytes[]): Bytes {
  return hash([fromText(`${kind}\0`), ...inputs])
}

/** Keeps the first `maxBytes` that are put, in one buffer, whose memory then returns to the system. */
export function memoryCache(maxBytes: number): WorkCache {
  const values = new Map<string, Bytes>()
  const buffer = alloc(Math.max(0, maxBytes))
  let end = 0
  return {
    get: (key) => Promise.resolve(values.get(toHex(key)) ?? null),
    keep: (key) => Promise.resolve(values.has(toHex(key))),
    put(key, value) {
      const start = end
      end += value.byteLength
      if (end > maxBytes) return Promise.resolve()
      buffer.set(value, start)
      values.set(toHex(key), buffer.subarray(start, end))
      return Promise.resolve()
    }
  }
}

export const noCache: WorkCache = memoryCache(-1)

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

/** By stamp and path, joined with a NUL, which neither contains. */
type Hashes = ReadonlyMap<string, Bytes>

export class StampIndex {
  readonly #cache: WorkCache
  readonly #folder: string
  #hashes: Hashes
  #wasUsed = false

  private constructor(cache: WorkCache, folder: string, hashes: Hashes) {
    this.#cache = cache
    this.#folder = folder
    this.#hashes = hashes
  }

  static async load(cache: WorkCache, folder: string): Promise<StampIndex> {
    return new StampIndex(cache, folder, decode(await cache.get(keyOf(folder))))
  }

  /** Whether a scan has taken a hash from the index instead of the file. */
  get wasUsed(): boolean {
    return this.#wasUsed
  }

  /** Like `scanTree`, but reads only the files whose stamp differs from that of the last scan. */
  async scan(disk: Disk): Promise<Manifest> {
    const hashes = new Map<string, Bytes>()
    const byStamp = new Map<string, Bytes>()
    const found = { isNew: false, isAmbiguous: false }
    const keep = (path: string, stamp: string, fileHash: Bytes): void => {
      found.isAmbiguous ||= !equal(byStamp.get(stamp) ?? fileHash, fileHash)
      byStamp.set(stamp, fileHash)
      hashes.set(`${stamp}\0${path}`, fileHash)
    }
    const manifest = await scanTree(disk, this.#folder, {
      get: (path, { stamp }) => {
        const known = stamp === undefined ? undefined : this.#hashes.get(`${stamp}\0${path}`)
        if (stamp === undefined || known === undefined) return null
        this.#wasUsed = true
        keep(path, stamp, known)
        return known
      },
      add(path, stamp, fileHash) {
        found.isNew = true
        keep(path, stamp, fileHash)
      }
    })
    // Where different files have one stamp, either can take the other's place unnoticed.
    if (found.isAmbiguous) await this.clear()
    else if (found.isNew) await this.#save(hashes)
    return found.isAmbiguous && this.#wasUsed ? await scanTree(disk, this.#folder) : manifest
  }

  async clear(): Promise<void> {
    await this.#save(new Map())
  }

  async #save(hashes: Hashes): Promise<void> {
    this.#hashes = hashes
    const out = new ByteSink()
    // One text is decoded much faster than one for each file.
    out.text([...hashes.keys()].join('\0\0'))
    for (const fileHash of hashes.values()) out.bytes(fileHash)
    await this.#cache.put(keyOf(this.#folder), out.toBytes())
  }
}

function keyOf(folder: string): Bytes {
  return cacheKey('file hashes', [fromText(folder)])
}

function decode(value: Bytes | null): Hashes {
  if (value === null) return new Map()
  const reader = new ByteReader(value, 'a cache entry')
  const text = toText(reader.bytes(reader.varint()))
  return new Map(text === '' ? [] : text.split('\0\0').map((name) => [name, reader.bytes(32)]))
}
