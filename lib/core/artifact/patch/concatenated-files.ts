import { assert } from '../../base/assert.ts'
import { concat, fromText, hashKey, type Bytes } from '../../base/bytes.ts'
import type { Disk } from '../../base/ports.ts'
import { lowerBound } from '../../base/collections.ts'
import { hash } from '../../trust/hash.ts'
import { readInto } from '../content-sequence.ts'
import type { FileEntry } from '../manifest.ts'
import type { ByteRange } from './windows.ts'

export interface FilePart {
  readonly path: string
  readonly offset: number
  readonly size: number
}

/** Reads parts of the files in `folder` into one buffer. */
export async function readParts(
  disk: Disk,
  folder: string,
  parts: readonly FilePart[],
  out: Bytes = new Uint8Array(parts.reduce((sum, { size }) => sum + size, 0))
): Promise<Bytes> {
  let at = 0
  for (const { path, offset, size } of parts) {
    await readInto(disk, `${folder}/${path}`, offset, out.subarray(at, at + size))
    at += size
  }
  return out
}

/** Presents a list of files as one contiguous byte range. */
export class ConcatenatedFiles {
  readonly size: number
  readonly starts: readonly number[]
  readonly #disk: Disk
  readonly #folder: string
  readonly #entries: readonly FileEntry[]
  #indexByHash: ReadonlyMap<string, number> | null = null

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
  }

  /** The range that holds an entry's content, or null if it is not included. */
  rangeOf(entry: FileEntry): { start: number; end: number } | null {
    this.#indexByHash ??= new Map(this.#entries.map((file, index) => [hashKey(file.hash), index]))
    const start = this.starts[this.#indexByHash.get(hashKey(entry.hash)) ?? -1]
    return start === undefined ? null : { start, end: start + entry.size }
  }

  /** `into` must have `size` bytes. */
  async read(start: number, size: number, into?: Bytes): Promise<Bytes> {
    const { parts } = this.slice({ start, end: start + size })
    return await readParts(this.#disk, this.#folder, parts, into)
  }

  /** Describes a range for `readParts`. */
  slice(range: ByteRange): { readonly folder: string; readonly parts: readonly FilePart[] } {
    const parts = this.#partsOf(range).map(({ entry: { path }, ...part }) => ({ path, ...part }))
    return { folder: this.#folder, parts }
  }

  /** A hash that differs if the bytes of the range do, computed without reading them. */
  identify(range: ByteRange): Bytes {
    const parts = this.#partsOf(range)
    const place = fromText(`${parts[0]?.offset ?? 0} ${range.end - range.start}\0`)
    return hash([place, concat(parts.map(({ entry }) => entry.hash))])
  }

  #partsOf({ start, end }: ByteRange): { entry: FileEntry; offset: number; size: number }[] {
    const parts = []
    const first = lowerBound(this.starts, (offset) => offset <= start) - 1
    for (let index = first, at = start; at < end; index += 1) {
      const entry = this.#entries[index]
      const entryStart = this.starts[index]
      assert(entry !== undefined && entryStart !== undefined, 'a range lies inside its contents')
      const size = Math.min(entryStart + entry.size, end) - at
      if (size > 0) parts.push({ entry, offset: at - entryStart, size })
      at += size
    }
    return parts
  }
}
