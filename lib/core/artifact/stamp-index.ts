/** Remembers the hashes of a folder's files, so that the next scan reads only those that changed. */
import { equal, fromText, toText, type Bytes } from '../base/bytes.ts'
import type { Disk } from '../base/ports.ts'
import { ByteReader, ByteSink } from './byte-codec.ts'
import type { Manifest } from './manifest.ts'
import { scanTree } from './scan.ts'
import { cacheKey, type WorkCache } from './work-cache.ts'

/** By stamp and path, joined with a NUL, which neither contains. */
type Hashes = ReadonlyMap<string, Bytes>

export class StampIndex {
  readonly #cache: WorkCache
  readonly #folder: string
  #hashes: Hashes
  #wasUsed = false

  private constructor(cache: WorkCache, folder: string, hashes: Hashes) {
    this.#cache = cache
    this.#folder = folder
    this.#hashes = hashes
  }

  static async load(cache: WorkCache, folder: string): Promise<StampIndex> {
    return new StampIndex(cache, folder, decode(await cache.get(keyOf(folder))))
  }

  /** Whether a scan has taken a hash from the index instead of the file. */
  get wasUsed(): boolean {
    return this.#wasUsed
  }

  /** Like `scanTree`, but reads only the files whose stamp differs from that of the last scan. */
  async scan(disk: Disk): Promise<Manifest> {
    const hashes = new Map<string, Bytes>()
    const byStamp = new Map<string, Bytes>()
    const found = { isNew: false, isAmbiguous: false }
    const keep = (path: string, stamp: string, hash: Bytes): void => {
      found.isAmbiguous ||= !equal(byStamp.get(stamp) ?? hash, hash)
      byStamp.set(stamp, hash)
      hashes.set(`${stamp}\0${path}`, hash)
    }
    const manifest = await scanTree(disk, this.#folder, {
      get: (path, { stamp }) => {
        const known = stamp === undefined ? undefined : this.#hashes.get(`${stamp}\0${path}`)
        if (stamp === undefined || known === undefined) return null
        this.#wasUsed = true
        keep(path, stamp, known)
        return known
      },
      add(path, stamp, hash) {
        found.isNew = true
        keep(path, stamp, hash)
      }
    })
    // Where different files have one stamp, either can take the other's place unnoticed.
    if (found.isAmbiguous) await this.clear()
    else if (found.isNew) await this.#save(hashes)
    return found.isAmbiguous && this.#wasUsed ? await scanTree(disk, this.#folder) : manifest
  }

  async clear(): Promise<void> {
    await this.#save(new Map())
  }

  async #save(hashes: Hashes): Promise<void> {
    this.#hashes = hashes
    const out = new ByteSink()
    // One text is decoded much faster than one for each file.
    out.text([...hashes.keys()].join('\0\0'))
    for (const hash of hashes.values()) out.bytes(hash)
    await this.#cache.put(keyOf(this.#folder), out.toBytes())
  }
}

function keyOf(folder: string): Bytes {
  return cacheKey('file hashes', [fromText(folder)])
}

function decode(value: Bytes | null): Hashes {
  if (value === null) return new Map()
  const reader = new ByteReader(value, 'a cache entry')
  const text = toText(reader.bytes(reader.varint()))
  return new Map(text === '' ? [] : text.split('\0\0').map((name) => [name, reader.bytes(32)]))
}
