import { constants, type Stats } from 'node:fs'
import * as fs from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { alloc, compareText, plain, type Bytes } from '../../core/base/bytes.ts'
import type { Disk, Stat } from '../../core/base/ports.ts'
import { KeyedMutex } from '../../core/base/queue.ts'
import { FileCloner } from './file-cloner.ts'
import { errnoOf, onDisk } from './system-errors.ts'
import { readBounded } from './read-bounded.ts'
import { forPlatform } from './windows-disk.ts'

const { O_APPEND, O_CREAT, O_EXCL, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_WRONLY } = constants
/** Non-blocking, because a file may have been replaced by a FIFO. */
export const openForReading = O_RDONLY | O_NONBLOCK
const createNew = O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW

/**
 * The real file system. New files default to mode 0600; a final symlink is never followed. `links`
 * allows hard links instead of copies.
 */
export function realDisk({ links = true, platform = process.platform } = {}): Disk {
  return forPlatform(unadaptedDisk({ links }), platform)
}

/** `realDisk` without the adaptations to Windows. */
export function unadaptedDisk({ links = true } = {}): Disk {
  const cloner = new FileCloner({ links })
  /** Writes to one path share a temporary file, so they are serialized. */
  const writes = new KeyedMutex()

  return {
    read: async (path, bytesMax) =>
      await onDisk('read', path, async () => await nullIfMissing(readWhole(path, bytesMax))),
    readAt: async (path, offset, size, into) =>
      await onDisk('read', path, async () => await readPart(path, offset, size, into)),
    list: async (path) => await onDisk('list', path, async () => await listNames(path)),
    stat: async (path) =>
      await onDisk('stat', path, async () => {
        const found = await nullIfMissing(fs.lstat(path))
        return found === null ? null : toStat(found)
      }),
    readLink: async (path) => await onDisk('read the link', path, () => fs.readlink(path)),
    async writeDurable(path, bytes) {
      await writes.run(path, async () => {
        await onDisk('write', path, async () => await replace(path, bytes))
      })
    },
    create: async (path, bytes, mode) =>
      await onDisk('create', path, async () => await writeNew(path, bytes, mode)),
    append: async (path, bytes) =>
      await onDisk('append to', path, async () => await appendSynced(path, bytes)),
    truncate: async (path, size) =>
      await onDisk('truncate', path, async () => await truncateSynced(path, size)),
    makeFolder: async (path, mode = 0o700) =>
      await onDisk('make folder', path, async () => {
        await fs.mkdir(path, { recursive: true, mode })
      }),
    makeLink: async (path, target) => await onDisk('link', path, () => fs.symlink(target, path)),
    clone: async (path, from, mode) =>
      await onDisk('copy', path, async () => await cloner.clone(path, from, mode)),
    chmod: async (path, mode) =>
      await onDisk('change the mode of', path, () => fs.chmod(path, mode)),
    rename: async (from, to) => await onDisk('rename', to, () => fs.rename(from, to)),
    remove: async (path) => await onDisk('remove', path, async () => await removeAll(path)),
    syncFolder: async (path) => await onDisk('sync', path, async () => await syncPath(path)),
    freeBytes: async (path) =>
      await onDisk('measure', path, async () => {
        const { bavail, bsize } = await fs.statfs(path)
        return bavail * bsize
      })
  }
}

/** Maps a missing file to null. */
export async function nullIfMissing<T>(found: Promise<T>): Promise<T | null> {
  try {
    return await found
  } catch (error) {
    const errno = errnoOf(error)
    if (errno === 'ENOENT' || errno === 'ENOTDIR') return null
    throw error
  }
}

async function readWhole(path: string, bytesMax?: number): Promise<Bytes> {
  if (bytesMax !== undefined) return await readBounded(path, bytesMax)
  return plain(await fs.readFile(path))
}

async function readPart(
  path: string,
  offset: number,
  size: number,
  part = alloc(size)
): Promise<Bytes> {
  const file = await fs.open(path, openForReading)
  try {
    let length = 0
    while (length < size) {
      const { bytesRead } = await file.read(part, length, size - length, offset + length)
      if (bytesRead === 0) break
      length += bytesRead
    }
    return part.subarray(0, length)
  } finally {
    await file.close()
  }
}

async function listNames(path: string): Promise<readonly string[]> {
  return sortBytewise((await nullIfMissing(fs.readdir(path))) ?? [])
}

export function sortBytewise(names: readonly string[]): readonly string[] {
  return names.toSorted(compareText)
}

export function toStat(found: Stats): Stat {
  const mode = found.mode & 0o7777
  if (found.isFile()) return { type: 'file', size: found.size, mode }
  if (found.isDirectory()) return { type: 'folder', size: found.size, mode }
  return { type: found.isSymbolicLink() ? 'link' : 'other', size: found.size, mode }
}

/** Replaces a file atomically: write a temporary file, fsync, rename, fsync the folder. */
async function replace(path: string, bytes: Bytes): Promise<void> {
  const temporary = `${path}.tmp`
  await fs.rm(temporary, { force: true })
  try {
    await writeNew(temporary, bytes, 0o600)
  } catch (error) {
    await fs.rm(temporary, { force: true })
    throw error
  }
  await fs.rename(temporary, path)
  await syncPath(dirname(path))
}

async function writeNew(path: string, bytes: Bytes, mode: number): Promise<void> {
  const file = await fs.open(path, createNew, 0o600)
  try {
    await file.writeFile(bytes)
    if (mode !== 0o600) await file.chmod(mode)
    await file.sync()
  } finally {
    await file.close()
  }
}

async function appendSynced(path: string, bytes: Bytes): Promise<void> {
  const isNew = (await nullIfMissing(fs.lstat(path))) === null
  const file = await fs.open(path, O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW, 0o600)
  try {
    await file.writeFile(bytes)
    await file.sync()
  } finally {
    await file.close()
  }
  if (isNew) await syncPath(dirname(path))
}

async function truncateSynced(path: string, size: number): Promise<void> {
  const file = await fs.open(path, O_WRONLY | O_NOFOLLOW)
  try {
    await file.truncate(size)
    await file.sync()
  } finally {
    await file.close()
  }
}

async function removeAll(path: string): Promise<void> {
  const found = await nullIfMissing(fs.lstat(path))
  if (found === null) return
  if (found.isDirectory()) await makeWritable(path)
  await fs.rm(path, { recursive: true, force: true })
}

/** Version folders have mode 0555 and must be made writable before removal. */
async function makeWritable(path: string): Promise<void> {
  await fs.chmod(path, 0o700)
  for (const entry of await fs.readdir(path, { withFileTypes: true })) {
    if (entry.isDirectory()) await makeWritable(join(path, entry.name))
  }
}

async function syncPath(path: string): Promise<void> {
  // Windows cannot flush a directory.
  if (process.platform === 'win32') return
  const folder = await fs.open(path, O_RDONLY)
  try {
    await folder.sync()
  } finally {
    await folder.close()
  }
}
