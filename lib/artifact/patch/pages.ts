import type { Bytes } from '../../base/bytes.ts'
import { KIB, MIB } from '../../base/units.ts'

/** The source of a window: `size` bytes from `at`, which lie inside it. */
export type ReadSource = (at: number, size: number) => Promise<Bytes>

const pageBytes = 128 * KIB
/** Programs are copied from in short pieces, to and fro: what is read again is mostly near. */
const heldBytesMax = 32 * MIB

/** The source of a window in pages, the last ones used at hand: each is read once, or seldom. */
export class Pages {
  readonly #read: ReadSource
  readonly #size: number
  /** By number, the last one used at the end. */
  readonly #held = new Map<number, Bytes>()
  #number = -1
  #page: Bytes = new Uint8Array(0)

  constructor(read: ReadSource, size: number) {
    this.#read = read
    this.#size = size
  }

  /** One byte at least and `size` at most from `at`, a view; waited for where it is not at hand. */
  next(at: number, size: number): Bytes | Promise<Bytes> {
    const number = Math.floor(at / pageBytes)
    if (number !== this.#number) {
      const page = this.#held.get(number)
      if (page === undefined) return this.#load(number, at, size)
      this.#use(number, page)
    }
    return this.#page.subarray(at % pageBytes, (at % pageBytes) + size)
  }

  async #load(number: number, at: number, size: number): Promise<Bytes> {
    if (this.#held.size * pageBytes >= heldBytesMax) {
      const [oldest = number] = this.#held.keys()
      this.#held.delete(oldest)
    }
    const start = number * pageBytes
    this.#use(number, await this.#read(start, Math.min(pageBytes, this.#size - start)))
    return this.#page.subarray(at - start, at - start + size)
  }

  #use(number: number, page: Bytes): void {
    this.#held.delete(number)
    this.#held.set(number, page)
    this.#number = number
    this.#page = page
  }
}
