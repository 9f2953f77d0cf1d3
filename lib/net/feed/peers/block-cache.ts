import type { Bytes } from '../../../core/base/bytes.ts'
import { MIB } from '../../../core/base/units.ts'

const maxCacheBytes = 8 * MIB

/**
 * Caches downloaded blocks until they are read, which saves a sequential reader the disk access.
 * When full it evicts the highest indices, which remain available on disk.
 */
export class BlockCache {
  readonly #unread = new Map<number, Bytes>()
  #bytes = 0
  /** The last block read. Patches are read in small pieces, so it is often needed again. */
  #last: { readonly index: number; readonly block: Bytes } | null = null

  put(index: number, block: Bytes): void {
    this.#evict(index)
    this.#unread.set(index, block)
    this.#bytes += block.byteLength
    while (this.#bytes > maxCacheBytes) this.#evict(Math.max(...this.#unread.keys()))
  }

  /** Returns null on a cache miss. */
  read(index: number): Bytes | null {
    if (this.#last?.index === index) return this.#last.block
    const block = this.#unread.get(index)
    if (block === undefined) return null
    this.#evict(index)
    this.setLastRead(index, block)
    return block
  }

  /** Caches a block that was just read. */
  setLastRead(index: number, block: Bytes): void {
    this.#last = { index, block }
  }

  #evict(index: number): void {
    this.#bytes -= this.#unread.get(index)?.byteLength ?? 0
    this.#unread.delete(index)
  }
}
