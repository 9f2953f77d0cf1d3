import { assert } from '../../base/assert.ts'
import { toHex, type Bytes } from '../../base/bytes.ts'
import type { Disk } from '../../base/ports.ts'
import { readExactly } from '../content-sequence.ts'
import type { FileEntry } from './tree-delta.ts'

/** Presents a list of files as one contiguous byte range. */
export class ConcatenatedFiles {
  readonly size: number
  readonly starts: readonly number[]
  readonly #disk: Disk
  readonly #folder: string
  readonly #entries: readonly FileEntry[]
  readonly #indexByHash: ReadonlyMap<string, number>

  constructor(disk: Disk, folder: string, entries: readonly FileEntry[]) {
    this.#disk = disk
    this.#folder = folder
    this.#entries = entries
    let size = 0
    this.starts = entries.map((entry) => {
      const start = size
      size += entry.size
      return start
    })
    this.size = size
    this.#indexByHash = new Map(entries.map(({ hash }, index) => [toHex(hash), index]))
  }

  /** The range that holds an entry's content, or null if it is not included. */
  rangeOf(entry: FileEntry): { start: number; end: number } | null {
    const start = this.starts[this.#indexByHash.get(toHex(entry.hash)) ?? -1]
    return start === undefined ? null : { start, end: start + entry.size }
  }

  async read(start: number, size: number): Promise<Bytes> {
    const out = new Uint8Array(size)
    for (let index = this.#indexAt(start), copied = 0; copied < size; index += 1) {
      const entry = this.#entries[index]
      const offset = this.starts[index]
      assert(entry !== undefined && offset !== undefined, 'a range lies inside its contents')
      const from = start + copied - offset
      const length = Math.min(entry.size - from, size - copied)
      const path = `${this.#folder}/${entry.path}`
      if (length > 0) out.set(await readExactly(this.#disk, path, from, length), copied)
      copied += length
    }
    return out
  }

  /** Binary search for the file that contains `offset`. */
  #indexAt(offset: number): number {
    let low = 0
    let high = this.starts.length - 1
    while (low < high) {
      const middle = (low + high + 1) >> 1
      if ((this.starts[middle] ?? 0) <= offset) low = middle
      else high = middle - 1
    }
    return low
  }
}
