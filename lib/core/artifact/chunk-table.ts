/** The chunk table in a tree head: the distinct chunks and their run-length encoded order. */
import { copy, type Bytes } from '../base/bytes.ts'
import { chunkBytesMax } from '../base/limits.ts'
import { ByteReader, ByteSink } from './byte-codec.ts'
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
