/** Unpacks each layer once, as numbered files and a list, so that no name from it reaches the disk. */
import { createHash } from 'node:crypto'
import { utimes } from 'node:fs/promises'
import { fromText, toHex, toText } from '../../base/bytes.ts'
import { fileBytesMax, treeEntriesMax } from '../../base/limits.ts'
import { batchDisk } from '../../host/system/batch-disk.ts'
import { onDisk } from '../../host/system/system-errors.ts'
import * as json from '../../records/json-format.ts'
import { hash } from '../../trust/hash.ts'
import type { PublisherContext } from '../context.ts'
import type { Operation } from '../operation.ts'
import { checkDigest } from './documents.ts'
import { badImage } from './errors.ts'
import { decompress, StreamReader, tap, type FileRange } from './streams.ts'
import { readTar, type TarHeader } from './tar-reader.ts'
import { moveIntoPlace } from './move-into-place.ts'

export interface Layer {
  /** The content of a file is at `FOLDER/INDEX`, unless it is too large for a release. */
  readonly folder: string
  readonly entries: readonly TarHeader[]
}

const listFormat = json.object<Pick<Layer, 'entries'>>(
  {
    entries: [
      'entries',
      json.array(
        json.object<TarHeader>({
          type: ['type', json.oneOf('file', 'folder', 'symlink', 'hardlink', 'special')],
          name: ['name', json.string],
          target: ['target', json.string],
          mode: ['mode', json.number],
          uid: ['uid', json.number],
          gid: ['gid', json.number],
          mtime: ['mtime', json.number],
          size: ['size', json.count],
          attributes: ['attributes', json.array(json.string)]
        })
      )
    ]
  },
  { v: 1 }
)

export function layersFolder({ paths }: PublisherContext): string {
  return `${paths.home}/layers`
}

/** `diffId` is the digest of the tar, from the image's configuration. Throws `HASH_MISMATCH`. */
export async function loadLayer(
  operation: Operation,
  publisher: PublisherContext,
  blob: FileRange & { readonly digest: string },
  { diffId, scratch }: { readonly diffId: string; readonly scratch: string }
): Promise<Layer> {
  const { disk } = publisher
  const key = toHex(hash([fromText(`${blob.digest} ${diffId}`)])).slice(0, 40)
  const folder = `${layersFolder(publisher)}/${key}`
  const stored = await disk.read(`${folder}/list.json`)
  const list = stored && json.parseOr(listFormat, toText(stored), () => null)
  if (list !== null) {
    // Pruning keeps the layers that were used last.
    await onDisk('mark', folder, () => utimes(folder, new Date(), new Date()))
    return { folder, entries: list.entries }
  }
  if ((await disk.stat(folder)) !== null) await disk.remove(folder)
  const entries = await unpack(operation, blob, diffId, scratch)
  await moveIntoPlace(disk, scratch, folder)
  return { folder, entries }
}

async function unpack(
  { signal }: Operation,
  blob: FileRange,
  diffId: string,
  into: string
): Promise<readonly TarHeader[]> {
  const disk = batchDisk()
  const [algorithm = ''] = diffId.split(':')
  const hasher = createHash(algorithm)
  const reader = new StreamReader(tap(decompress(blob), (chunk) => hasher.update(chunk)))
  const entries: TarHeader[] = []
  await disk.makeFolder(into)
  try {
    for await (const { content, offset: _, ...header } of readTar(reader)) {
      signal.throwIfAborted()
      const path = `${into}/${entries.length}`
      if (entries.push(header) > 2 * treeEntriesMax) throw badImage('it has too many entries')
      if (header.type !== 'file' || header.size > fileBytesMax) continue
      const parts = content()
      await disk.create(path, (await parts.next()).value ?? fromText(''), 0o644)
      for await (const part of parts) await disk.append(path, part)
    }
    await reader.skipTo(Infinity)
  } finally {
    await reader.close()
  }
  checkDigest('its content', `${algorithm}:${hasher.digest('hex')}`, diffId)
  await disk.create(`${into}/list.json`, fromText(json.stringify(listFormat, { entries })), 0o644)
  await disk.flush()
  return entries
}
