import { concat, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { evidenceBytesMax, statementBytesMax } from '../../../core/base/limits.ts'
import type { CoreRef } from '../../../core/records/authority/release.ts'
import {
  coreTableBytes,
  decodeMirrorIndex,
  mirrorIndexBytesMax,
  type MirrorIndex
} from '../../../core/records/mirror.ts'
import { toZ32 } from '../../../core/trust/z32.ts'
import type { RangeStream, MirrorTransport } from './transport.ts'
import { CoreMerkleTree } from './merkle-tree.ts'

/** Maximum size of one range request for blocks. */
export const maxRangeBytes = 4 * 1024 * 1024

/** Reads the files of one mirror. Content is untrusted, and every read has a size limit. */
export class MirrorClient {
  readonly name: string
  readonly #transport: MirrorTransport

  /** `name` is the address shown to users. */
  constructor(name: string, transport: MirrorTransport) {
    this.name = name
    this.#transport = transport
  }

  /** Throws `NOT_CANONICAL`, `OVER_LIMIT`, `LENGTH_EXCEEDED` or a transport error. */
  async index(): Promise<MirrorIndex | null> {
    const bytes = await this.#readFile('index', mirrorIndexBytesMax)
    return bytes === null ? null : decodeMirrorIndex(bytes)
  }

  async statement(id: Bytes): Promise<Bytes | null> {
    return await this.#readFile(`statements/${toZ32(id)}`, statementBytesMax)
  }

  async evidence(id: Bytes): Promise<Bytes | null> {
    return await this.#readFile(`evidence/${toZ32(id)}`, evidenceBytesMax)
  }

  async membership(nodeKey: Bytes): Promise<Bytes | null> {
    return await this.#readFile(`members/${toZ32(nodeKey)}`, statementBytesMax)
  }

  /** Reads a core's Merkle tree. Throws `HASH_MISMATCH` or `LENGTH_EXCEEDED` on a mismatch. */
  async tree(core: CoreRef): Promise<CoreMerkleTree | null> {
    const size = coreTableBytes(core.blocks)
    const stream = await this.#transport(coreFile(core), 0, size)
    if (stream === null) return null
    const reader = new ExactReader(stream)
    try {
      return new CoreMerkleTree(core, await reader.take(size))
    } finally {
      await reader.close()
    }
  }

  /**
   * Yields the verified blocks `first` to `last`, throwing `HASH_MISMATCH` at the first bad one. If
   * the server ignores ranges, the leading bytes are skipped.
   */
  async *blocks(
    tree: CoreMerkleTree,
    first: number,
    last: number
  ): AsyncGenerator<[number, Bytes]> {
    const end = tree.blockRange(last)
    const start = tree.blockRange(first).start
    const stream = await this.#transport(coreFile(tree.core), start, end.start + end.size)
    if (stream === null) return
    const reader = new ExactReader(stream)
    try {
      await reader.skip(start - stream.from)
      for (let index = first; index <= last; index++) {
        const block = await reader.take(tree.blockRange(index).size)
        if (!tree.verifyBlock(index, block)) {
          throw new OtaError('HASH_MISMATCH', 'a block does not match the signed core')
        }
        yield [index, block]
      }
    } finally {
      await reader.close()
    }
  }

  async #readFile(name: string, max: number): Promise<Bytes | null> {
    const stream = await this.#transport(name, 0, max + 1)
    if (stream === null) return null
    const parts: Bytes[] = []
    let size = 0
    for await (const piece of stream.pieces) {
      size += piece.byteLength
      if (size > max) throw new OtaError('LENGTH_EXCEEDED', `"${name}" has more than ${max} bytes`)
      parts.push(piece)
    }
    return concat(parts)
  }
}

function coreFile({ key }: CoreRef): string {
  return `cores/${toZ32(key)}`
}

/** Reads exact byte counts from a stream, consuming no more of it than needed. */
class ExactReader {
  readonly #pieces: AsyncIterator<Bytes>
  #rest: Bytes = new Uint8Array()

  constructor({ pieces }: RangeStream) {
    this.#pieces = pieces[Symbol.asyncIterator]()
  }

  /** Returns a copy of the next `count` bytes. Throws `INCOMPLETE` if the stream ends first. */
  async take(count: number): Promise<Bytes> {
    const bytes = new Uint8Array(count)
    let filled = 0
    while (filled < count) {
      if (this.#rest.byteLength === 0) await this.#next()
      const part = this.#rest.subarray(0, count - filled)
      bytes.set(part, filled)
      filled += part.byteLength
      this.#rest = this.#rest.subarray(part.byteLength)
    }
    return bytes
  }

  async skip(count: number): Promise<void> {
    for (let remaining = count; remaining > 0;) {
      if (this.#rest.byteLength === 0) await this.#next()
      const part = Math.min(remaining, this.#rest.byteLength)
      this.#rest = this.#rest.subarray(part)
      remaining -= part
    }
  }

  async close(): Promise<void> {
    await this.#pieces.return?.()
  }

  async #next(): Promise<void> {
    const { done, value } = await this.#pieces.next()
    if (done === true) throw new OtaError('INCOMPLETE', 'a mirror file is truncated')
    this.#rest = value
  }
}
