/** The chunk table in a tree head: the distinct chunks and their run-length encoded order. */
import { copy, type Bytes } from '../base/bytes.ts'
import { chunkBytesMax } from '../base/limits.ts'
import { ByteReader, ByteWriter } from './byte-codec.ts'
import type { Codec } from './compression.ts'

/** One distinct chunk of a tree core. */
export interface Chunk {
  /** 1 to 262,144. */
  readonly rawSize: number
  readonly codec: Codec
  /** First 8 bytes of the raw chunk's BLAKE2b-256. For lookup only, not for verification. */
  readonly hash8: Bytes
}

export function encodeChunkTable(chunks: readonly Chunk[], order: readonly number[]): Bytes {
  const out = new ByteWriter()
  for (const chunk of chunks) out.varint(chunk.rawSize * 2 + chunk.codec).bytes(chunk.hash8)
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
  return out.join()
}

/**
 * Decodes a table whose chunks must add up to `sequenceSize`. Throws `BAD_TREE` for an invalid
 * chunk size, a forward reference, a non-maximal run, a wrong total or trailing bytes.
 */
export function decodeChunkTable(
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
  const order = new OrderReader(reader, chunks, sequenceSize).read()
  reader.end()
  return { chunks, order }
}

/** Reads ops until the sequence is complete. */
class OrderReader {
  readonly order: number[] = []
  readonly #reader: ByteReader
  readonly #chunks: readonly Chunk[]
  readonly #size: number
  #produced = 0
  #seen = 0
  #wasRun = false

  constructor(reader: ByteReader, chunks: readonly Chunk[], size: number) {
    this.#reader = reader
    this.#chunks = chunks
    this.#size = size
  }

  read(): number[] {
    while (this.#produced < this.#size) this.#applyOp(this.#reader.varint())
    if (this.#seen !== this.#chunks.length) throw this.#reader.error('has chunks that no file uses')
    return this.order
  }

  #applyOp(encoded: number): void {
    const value = Math.floor(encoded / 2)
    if (encoded % 2 === 1) {
      if (value >= this.#seen) {
        throw this.#reader.error(`uses chunk ${value} again before its first use`)
      }
      this.#appendChunk(value)
      this.#wasRun = false
      return
    }
    if (value === 0 || this.#wasRun) {
      throw this.#reader.error('has a run that is empty or not maximal')
    }
    if (this.#seen + value > this.#chunks.length) {
      throw this.#reader.error('uses more chunks than it has')
    }
    for (const end = this.#seen + value; this.#seen < end; this.#seen += 1)
      this.#appendChunk(this.#seen)
    this.#wasRun = true
  }

  #appendChunk(index: number): void {
    this.#produced += this.#chunks[index]?.rawSize ?? 0
    if (this.#produced > this.#size) {
      throw this.#reader.error('exceeds the total size of the files in the manifest')
    }
    this.order.push(index)
  }
}
