/** Remembers the results of compression, so that unchanged data is not compressed again. */
import { alloc, fromText, toHex, type Bytes } from '../base/bytes.ts'
import { hash } from '../trust/hash.ts'

/**
 * A key covers every input of its value, so an entry cannot become stale. Entries may disappear at
 * any time, but `get` never returns other bytes than were put.
 */
export interface WorkCache {
  get(key: Bytes): Promise<Bytes | null>
  put(key: Bytes, value: Bytes): Promise<void>
  /** Counts an entry as used without reading it. False if it is missing. */
  keep(key: Bytes): Promise<boolean>
}

export function cacheKey(kind: string, inputs: readonly Bytes[]): Bytes {
  return hash([fromText(`${kind}\0`), ...inputs])
}

/** Keeps the first `maxBytes` that are put, in one buffer, whose memory then returns to the system. */
export function memoryCache(maxBytes: number): WorkCache {
  const values = new Map<string, Bytes>()
  const buffer = alloc(Math.max(0, maxBytes))
  let end = 0
  return {
    get: (key) => Promise.resolve(values.get(toHex(key)) ?? null),
    keep: (key) => Promise.resolve(values.has(toHex(key))),
    put(key, value) {
      const start = end
      end += value.byteLength
      if (end > maxBytes) return Promise.resolve()
      buffer.set(value, start)
      values.set(toHex(key), buffer.subarray(start, end))
      return Promise.resolve()
    }
  }
}

export const noCache: WorkCache = memoryCache(-1)
