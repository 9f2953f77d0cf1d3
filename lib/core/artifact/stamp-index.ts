/** Remembers the hashes of a folder's files by their stamps, as git's index does. */
import { fromText, toText, type Bytes } from '../base/bytes.ts'
import type { Disk } from '../base/ports.ts'
import { ByteReader } from './byte-codec.ts'
import type { Manifest } from './manifest.ts'
import { ByteSink } from './patch/byte-sink.ts'
import { scanTree } from './scan.ts'
import { cacheKey, type WorkCache } from './work-cache.ts'

/** Like `scanTree`, but reads only the files whose stamp the last scan of the folder did not see. */
export async function scanWithCache(
  disk: Disk,
  folder: string,
  cache: WorkCache
): Promise<Manifest> {
  const key = cacheKey('stamps', [fromText(folder)])
  const before = decode(await cache.get(key))
  const now = new Map<string, Bytes>()
  let hasNew = false
  const manifest = await scanTree(disk, folder, {
    get(_, { stamp }) {
      const known = stamp === undefined ? undefined : before.get(stamp)
      if (stamp !== undefined && known !== undefined) now.set(stamp, known)
      return known ?? null
    },
    add(stamp, hash) {
      now.set(stamp, hash)
      hasNew = true
    }
  })
  if (hasNew) await cache.put(key, encode(now))
  return manifest
}

function encode(hashes: ReadonlyMap<string, Bytes>): Bytes {
  const out = new ByteSink()
  out.text([...hashes.keys()].join('\n'))
  for (const hash of hashes.values()) out.bytes(hash)
  return out.toBytes()
}

function decode(value: Bytes | null): ReadonlyMap<string, Bytes> {
  if (value === null) return new Map()
  const reader = new ByteReader(value, 'a cache entry')
  const stamps = toText(reader.bytes(reader.varint())).split('\n')
  return new Map(stamps.map((stamp) => [stamp, reader.bytes(32)]))
}
