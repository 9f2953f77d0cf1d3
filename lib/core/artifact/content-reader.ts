import { assert } from '../base/assert.ts'
import { equal, toHex, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { chunkBytesMax } from '../base/limits.ts'
import { lowerBound } from '../base/collections.ts'
import type { Artifact } from '../records/authority/release.ts'
import type { Chunk, TreeHead } from './tree-head.ts'
import { decompress } from './compression.ts'
import type { LocalTreeIndex } from './local-tree-index.ts'
import type { FileContent } from './content-sequence.ts'

export interface BlockSource {
  readonly artifact: Artifact
  readonly head: TreeHead
  readonly local: Pick<LocalTreeIndex, 'has' | 'readChunk'>
  readonly readBlock: (index: number) => Promise<Bytes>
}

type ContentRange = Pick<FileContent, 'start' | 'size'>

/** One occurrence of a chunk in the content sequence. */
interface ChunkSpan {
  readonly index: number
  readonly start: number
  readonly end: number
}

/**
 * Assembles file contents from chunks, preferring local files to the tree core. Caches the last
 * chunk, because small files share one.
 */
export class ContentReader {
  readonly #source: BlockSource
  readonly #spans: readonly ChunkSpan[]
  #lastChunk: { readonly index: number; readonly fromCore: boolean; readonly raw: Bytes } | null =
    null
  /** Stored size of each block read. The sum must not exceed the signed total. */
  readonly #sizes = new Map<number, number>()
  #storedBytes: number

  constructor(source: BlockSource) {
    this.#source = source
    this.#storedBytes = source.head.bytes
    this.#spans = computeSpans(source.head)
  }

  /** Lists the core blocks needed for these contents, excluding chunks available locally. */
  blocksFor(contents: readonly FileContent[]): number[] {
    const { head, local } = this.#source
    const blocks = new Set<number>()
    for (const content of contents) {
      for (const { index } of this.#spansFor(content)) {
        if (!local.has(this.#chunk(index))) blocks.add(head.blocks + index)
      }
    }
    return [...blocks].toSorted((a, b) => a - b)
  }

  /** Yields the content one chunk at a time. `coreOnly` ignores local chunks. */
  async *read(content: ContentRange, coreOnly: boolean): AsyncGenerator<Bytes> {
    const end = content.start + content.size
    for (const span of this.#spansFor(content)) {
      const raw = await this.#readChunk(span.index, coreOnly)
      const from = Math.max(content.start, span.start) - span.start
      yield raw.subarray(from, Math.min(end, span.end) - span.start)
    }
  }

  *#spansFor(content: ContentRange): Generator<ChunkSpan> {
    if (content.size === 0) return
    const end = content.start + content.size
    const first = lowerBound(this.#spans, ({ start }) => start <= content.start) - 1
    for (let i = first; i < this.#spans.length; i += 1) {
      const span = this.#spans[i]
      if (span === undefined || span.start >= end) return
      yield span
    }
  }

  #chunk(index: number): Chunk {
    const chunk = this.#source.head.chunks[index]
    assert(chunk !== undefined, 'the order refers to known chunks')
    return chunk
  }

  async #readChunk(index: number, coreOnly: boolean): Promise<Bytes> {
    const last = this.#lastChunk
    if (last !== null && last.index === index && (last.fromCore || !coreOnly)) return last.raw
    const local = coreOnly ? null : await this.#source.local.readChunk(this.#chunk(index))
    const raw = local ?? (await this.#readFromCore(index))
    this.#lastChunk = { index, fromCore: local === null, raw }
    return raw
  }

  async #readFromCore(index: number): Promise<Bytes> {
    const { head, artifact, readBlock } = this.#source
    const chunk = this.#chunk(index)
    const blockIndex = head.blocks + index
    const block = await readBlock(blockIndex)
    if (!this.#sizes.has(blockIndex)) {
      this.#sizes.set(blockIndex, block.byteLength)
      this.#storedBytes += block.byteLength
    }
    if (block.byteLength > chunkBytesMax || this.#storedBytes > artifact.tree.bytes) {
      const facts = { block: blockIndex, have: this.#storedBytes, need: artifact.tree.bytes }
      const message = `the tree core exceeds its signed size of ${artifact.tree.bytes} bytes`
      throw new OtaError('LENGTH_EXCEEDED', message, { facts })
    }
    return await decompress(block, chunk.codec, chunk.rawSize, `block ${blockIndex}`)
  }
}

function computeSpans(head: TreeHead): ChunkSpan[] {
  let start = 0
  return head.order.map((index) => {
    const size = head.chunks[index]?.rawSize ?? 0
    const span = { index, start, end: start + size }
    start += size
    return span
  })
}

/** Throws `HASH_MISMATCH` unless `actual` is the hash in the signed manifest. */
export function checkContentHash(content: FileContent, actual: Bytes): void {
  if (equal(content.hash, actual)) return
  const facts = { path: content.path, have: toHex(actual), need: toHex(content.hash) }
  const message = `the blocks of ${JSON.stringify(content.path)} do not match the manifest`
  throw new OtaError('HASH_MISMATCH', message, { facts })
}
