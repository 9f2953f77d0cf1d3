/** Unpacks each layer once, as numbered files and a list, so that no name from it reaches the disk. */
import { createHash } from 'node:crypto'
import { utimes } from 'node:fs/promises'
import { dirname } from 'node:path'
import { alloc, concat, equal, fromText, toHex, toText, type Bytes } from '../../core/base/bytes.ts'
import { fileBytesMax, treeEntriesMax } from '../../core/base/limits.ts'
import type { Disk } from '../../core/base/ports.ts'
import { batchDisk } from '../../host/system/batch-disk.ts'
import { onDisk } from '../../host/system/system-errors.ts'
import * as json from '../../core/records/json-format.ts'
import { hash, Hasher } from '../../core/trust/hash.ts'
import type { PublisherContext, Operation } from '../context.ts'
import { checkDigest, openBlob, type Blob } from './documents.ts'
import { badImage } from './errors.ts'
import type { ImageFiles } from './image-files.ts'
import { decompress, StreamReader, tap, type FileRange } from './streams.ts'
import { readTar, type TarHeader } from './tar-reader.ts'

export interface Layer {
  /** The content of a file is at `FOLDER/INDEX`, unless it is too large for a release. */
  readonly folder: string
  readonly entries: readonly TarHeader[]
  /** The hash of each entry's content, 32 bytes each. */
  readonly hashes: Bytes
  /** Whether an earlier command unpacked it. */
  readonly isCached: boolean
}

export const hashBytes = 32

const headerFormat = json.struct({
  type: json.oneOf('file', 'folder', 'symlink', 'hardlink', 'special'),
  name: json.string,
  target: json.string,
  mode: json.number,
  uid: json.number,
  gid: json.number,
  mtime: json.number,
  size: json.count,
  attributes: json.array(json.string)
})
const listFormat = json.struct({ entries: json.array(headerFormat) }, { v: 1 })

export function layersFolder({ paths }: PublisherContext): string {
  return `${paths.home}/layers`
}

/**
 * `diffId` is the digest of the tar, from the image's configuration. The blob is not read if a layer
 * with the same digests and size was unpacked before. Throws `HASH_MISMATCH`.
 */
export async function loadLayer(
  operation: Operation,
  publisher: PublisherContext,
  { files, blob }: { readonly files: ImageFiles; readonly blob: Blob },
  { diffId, scratch }: { readonly diffId: string; readonly scratch: string }
): Promise<Layer> {
  const { disk } = publisher
  const found = await files(blob.name)
  const isNamed = found !== null && blob.digest !== null
  const range = isNamed ? { ...found, digest: blob.digest } : await openBlob(files, blob)
  const key = toHex(hash([fromText(`${range.digest} ${range.size} ${diffId}`)])).slice(0, 40)
  const folder = `${layersFolder(publisher)}/${key}`
  const stored = await readListing(disk, folder)
  if (stored !== null) {
    // Pruning keeps the layers that were used last.
    await onDisk('mark', folder, () => utimes(folder, new Date(), new Date()))
    return { folder, ...stored, isCached: true }
  }
  if (isNamed) await openBlob(files, blob)
  const layer = await unpack(operation, range, diffId, scratch)
  if ((await disk.stat(folder)) !== null) await disk.remove(folder)
  await moveIntoPlace(disk, scratch, folder)
  return { folder, ...layer, isCached: false }
}

type Listing = Pick<Layer, 'entries' | 'hashes'>

/** Null if it is missing or damaged. The file `hashes` ends with a checksum of both files. */
async function readListing(disk: Disk, folder: string): Promise<Listing | null> {
  const [text, stored] = [
    await disk.read(`${folder}/list.json`),
    await disk.read(`${folder}/hashes`)
  ]
  if (text === null || stored === null) return null
  const hashes = stored.subarray(0, -hashBytes)
  if (!equal(stored.subarray(-hashBytes), hash([text, hashes]))) return null
  const list = json.parseOr(listFormat, toText(text), () => null)
  return list && { entries: list.entries, hashes }
}

async function unpack(
  { signal }: Operation,
  blob: FileRange,
  diffId: string,
  into: string
): Promise<Listing> {
  const disk = batchDisk()
  const [algorithm = ''] = diffId.split(':')
  const hasher = createHash(algorithm)
  const reader = new StreamReader(tap(decompress(blob), (chunk) => hasher.update(chunk)))
  const entries: TarHeader[] = []
  const hashes: Bytes[] = []
  await disk.makeFolder(into)
  try {
    for await (const { content, offset: _, ...header } of readTar(reader)) {
      signal.throwIfAborted()
      const path = `${into}/${entries.length}`
      if (entries.push(header) > 2 * treeEntriesMax) throw badImage('it has too many entries')
      const isStored = header.type === 'file' && header.size <= fileBytesMax
      hashes.push(isStored ? await store(disk, path, content()) : alloc(hashBytes))
    }
    await reader.skipTo(Infinity)
  } finally {
    await reader.close()
  }
  checkDigest('its content', `${algorithm}:${hasher.digest('hex')}`, diffId)
  const text = fromText(json.stringify(listFormat, { entries }))
  const layer = { entries, hashes: concat(hashes) }
  await disk.create(`${into}/list.json`, text, 0o644)
  await disk.create(`${into}/hashes`, concat([layer.hashes, hash([text, layer.hashes])]), 0o644)
  await disk.flush()
  return layer
}

/** Writes a file and returns its hash. */
async function store(disk: Disk, path: string, parts: AsyncGenerator<Bytes>): Promise<Bytes> {
  const next = await parts.next()
  const first = next.done === true ? alloc(0) : next.value
  const hasher = new Hasher().update(first)
  await disk.create(path, first, 0o644)
  for await (const part of parts) {
    hasher.update(part)
    await disk.append(path, part)
  }
  return hasher.final()
}

/** Renames a complete folder to a name that its content determines. */
export async function moveIntoPlace(disk: Disk, from: string, to: string): Promise<void> {
  await disk.makeFolder(dirname(to))
  try {
    await disk.rename(from, to)
  } catch (error) {
    // Another command may have been quicker.
    if ((await disk.stat(to)) === null) throw error
    await disk.remove(from)
  }
}
