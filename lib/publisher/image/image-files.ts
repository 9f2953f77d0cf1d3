/** Gives access to the files of an OCI layout or a `docker save` archive, without unpacking it. */
import { stat } from 'node:fs/promises'
import { join, posix } from 'node:path'
import { isOtaError } from '../../core/base/errors.ts'
import { MIB } from '../../core/base/units.ts'
import { batchDisk } from '../../host/system/batch-disk.ts'
import { nullIfMissing } from '../../host/system/disk.ts'
import { onDisk } from '../../host/system/system-errors.ts'
import { compressionOf, decompress, StreamReader, tap, type FileRange } from './streams.ts'
import { readTar } from './tar-reader.ts'

/** Finds a file by its path in the layout or archive; null if it has none. */
export type ImageFiles = (name: string) => Promise<FileRange | null>

/** Names that the archives of Docker, Podman, skopeo and crane have, and those of apps do not. */
const imageMember =
  /(?:^|\/)(?:oci-layout$|blobs\/sha\d+\/|(?:sha256:)?[0-9a-f]{64}(?:\.json$|\.tar|\/|$))/
/** Another archive is read no further than this many files, or a large one. */
const maxOtherFiles = 16

export function folderFiles(folder: string): ImageFiles {
  // The name comes from the image, and must not lead out of it.
  return (name) => fileAt(join(folder, clean(name.replaceAll('\\', '/'))))
}

/** Follows links. Null unless there is a regular file. */
export async function fileAt(path: string): Promise<FileRange | null> {
  const found = await onDisk('read', path, () => nullIfMissing(stat(path)))
  return found?.isFile() === true ? { path, start: 0, size: found.size } : null
}

/** Null if the file is no archive of an image. A compressed one is expanded to the file `scratch`. */
export async function archiveFiles(
  file: FileRange,
  scratch: string,
  signal: AbortSignal
): Promise<ImageFiles | null> {
  const path = (await compressionOf(file)) === null ? file.path : scratch
  const disk = batchDisk()
  const reader = new StreamReader(
    tap(decompress(file), async (chunk) => {
      signal.throwIfAborted()
      if (path === scratch) await disk.append(scratch, chunk)
    })
  )
  const members = new Map<string, FileRange | string>()
  let isImage = false
  try {
    for await (const entry of readTar(reader)) {
      const { type, target, offset, size } = entry
      const name = clean(entry.name)
      isImage ||= imageMember.test(name)
      if (type === 'file' && offset !== null) members.set(name, { path, start: offset, size })
      // `docker save` links a repeated layer to its first copy.
      if (type === 'symlink') members.set(name, clean(`${posix.dirname(name)}/${target}`))
      if (type === 'hardlink') members.set(name, clean(target))
      if (!isImage && (members.size > maxOtherFiles || size > MIB)) return null
    }
  } catch (error) {
    // Whoever unpacks another kind of file reports its faults.
    if (!isImage && (isOtaError(error, 'BAD_TREE') || isOtaError(error, 'UNSUPPORTED'))) return null
    throw error
  } finally {
    await reader.close()
  }
  const top = [...members.keys()]
    .flatMap((name) => /^((?:[^/]+\/)?)(?:oci-layout|manifest\.json)$/.exec(name)?.[1] ?? [])
    .toSorted((a, b) => a.length - b.length)[0]
  if (!isImage || top === undefined) return null
  return (name) => {
    const found = members.get(top + clean(name))
    const range = typeof found === 'string' ? members.get(found) : found
    return Promise.resolve(typeof range === 'object' ? range : null)
  }
}

function clean(name: string): string {
  return posix.normalize(`/${name}`).slice(1)
}
