import type { Bytes } from '../../base/bytes.ts'
import { KIB, MIB } from '../../base/units.ts'

/** Reads `size` bytes at `offset` of a window's source. The range must be in bounds. */
export type ReadSource = (offset: number, size: number) => Promise<Bytes>

const pageBytes = 128 * KIB
/** Patches of binaries make many short reads, mostly close to recent ones. */
const maxCacheBytes = 32 * MIB

/** An LRU page cache over the source of a patch window. */
export class PageCache {
  readonly #read: ReadSource
  readonly #size: number
  /** Pages by number, most recently used last. */
  readonly #pages = new Map<number, Bytes>()
  #currentNumber = -1
  #currentPage: Bytes = new Uint8Array(0)

  constructor(read: ReadSource, size: number) {
    this.#read = read
    this.#size = size
  }

  /** Returns a view of 1 to `size` bytes at `offset`, synchronously if the page is cached. */
  next(offset: number, size: number): Bytes | Promise<Bytes> {
    const number = Math.floor(offset / pageBytes)
    if (number !== this.#currentNumber) {
      const page = this.#pages.get(number)
      if (page === undefined) return this.#load(number, offset, size)
      this.#touch(number, page)
    }
    return this.#currentPage.subarray(offset % pageBytes, (offset % pageBytes) + size)
  }

  async #load(number: number, offset: number, size: number): Promise<Bytes> {
    if (this.#pages.size * pageBytes >= maxCacheBytes) {
      const [oldest = number] = this.#pages.keys()
      this.#pages.delete(oldest)
    }
    const start = number * pageBytes
    this.#touch(number, await this.#read(start, Math.min(pageBytes, this.#size - start)))
    return this.#currentPage.subarray(offset - start, offset - start + size)
  }

  #touch(number: number, page: Bytes): void {
    this.#pages.delete(number)
    this.#pages.set(number, page)
    this.#currentNumber = number
    this.#currentPage = page
  }
}
