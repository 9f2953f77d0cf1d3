import type { Bytes } from '../../base/bytes.ts'
import { MIB } from '../../base/units.ts'

/** Blocks that came and were not read yet take so much memory at most. */
const bytesMax = 8 * MIB

/**
 * Blocks of one core that came a moment ago: whoever reads them in order as they come need not read
 * them from disk. What does not fit, the last ones first, is on disk all the same.
 */
export class Shelf {
  readonly #unread = new Map<number, Bytes>()
  #bytes = 0
  /** Read before the others, often again: a patch is read in small pieces. */
  #last: { readonly index: number; readonly block: Bytes } | null = null

  put(index: number, block: Bytes): void {
    this.#forget(index)
    this.#unread.set(index, block)
    this.#bytes += block.byteLength
    while (this.#bytes > bytesMax) this.#forget(Math.max(...this.#unread.keys()))
  }

  /** Null if it is not here any more. */
  read(index: number): Bytes | null {
    if (this.#last?.index === index) return this.#last.block
    const block = this.#unread.get(index)
    if (block === undefined) return null
    this.#forget(index)
    this.wasRead(index, block)
    return block
  }

  /** It was read from disk, and may be again. */
  wasRead(index: number, block: Bytes): void {
    this.#last = { index, block }
  }

  #forget(index: number): void {
    this.#bytes -= this.#unread.get(index)?.byteLength ?? 0
    this.#unread.delete(index)
  }
}
