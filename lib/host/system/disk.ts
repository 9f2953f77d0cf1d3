import { constants, type BigIntStats, type Stats } from 'node:fs'
import { dirname, join } from 'node:path'
import { alloc, compareText, plain, type Bytes } from '../../core/base/bytes.ts'
import type { Disk, Stat } from '../../core/base/ports.ts'
import { KeyedMutex } from '../../core/base/queue.ts'
import { FileCloner } from './file-cloner.ts'
import { errnoOf, onDisk } from './system-errors.ts'
import { readBounded } from './read-bounded.ts'
import { fs } from './release-files.ts'
import { forPlatform } from './windows-disk.ts'
import { withFile, syncPath } from './files.ts'

const { O_APPEND, O_CREAT, O_EXCL, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_WRONLY } = constants
/** Non-blocking, because a file may have been replaced by a FIFO. */
export const openForReading = O_RDONLY | O_NONBLOCK
const createNew = O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW

/**
 * The real file system. New files default to mode 0600. `stat` and writes of file contents never follow a
 * final symlink, but reads, `list` and `chmod` do. `links` allows hard links instead of copies.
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
    read: (path, bytesMax) => onDisk('read', path, () => nullIfMissing(readWhole(path, bytesMax))),
    readAt: (path, offset, size, into) =>
      onDisk('read', path, () => readPart(path, offset, size, into)),
    list: (path) => onDisk('list', path, () => listNames(path)),
    stat: (path) =>
      onDisk('stat', path, async () => {
        const found = await nullIfMissing(fs.lstat(path))
        return found === null ? null : toStat(found)
      }),
    readLink: (path) => onDisk('read the link', path, () => fs.readlink(path)),
    writeDurable: (path, bytes) =>
      writes.run(path, () => onDisk('write', path, () => replace(path, bytes))),
    create: (path, bytes, mode) => onDisk('create', path, () => writeNew(path, bytes, mode)),
    append: (path, bytes) => onDisk('append to', path, () => appendSynced(path, bytes)),
    truncate: (path, size) => onDisk('truncate', path, () => truncateSynced(path, size)),
    makeFolder: (path, mode = 0o700) => onDisk('make folder', path, () => makeFolders(path, mode)),
    makeLink: (path, target) => onDisk('link', path, () => fs.symlink(target, path)),
    clone: (path, from, mode) => onDisk('copy', path, () => cloner.clone(path, from, mode)),
    chmod: (path, mode) => onDisk('change the mode of', path, () => fs.chmod(path, mode)),
    rename: (from, to) => onDisk('rename', to, () => fs.rename(from, to)),
    remove: (path) => onDisk('remove', path, () => removeAll(path)),
    syncFolder: (path) => onDisk('sync', path, () => syncFolder(path)),
    freeBytes: (path) =>
      onDisk('measure', path, async () => {
        const { bavail, bsize } = await fs.statfs(path)
        return bavail * bsize
      })
  }
}

/** A recursive `mkdir` reports a read-only or full disk as `ENOENT`. A plain one tells the cause. */
async function makeFolders(path: string, mode: number): Promise<void> {
  try {
    await fs.mkdir(path, { recursive: true, mode })
  } catch (error) {
    if (errnoOf(error) !== 'ENOENT' || dirname(path) === path) throw error
    await makeFolders(dirname(path), mode)
    await fs.mkdir(path, { mode }).catch((cause: unknown) => {
      throw errnoOf(cause) === 'EEXIST' ? error : cause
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
  return await withFile(path, openForReading, async (file) => {
    let length = 0
    while (length < size) {
      const { bytesRead } = await file.read(part, length, size - length, offset + length)
      if (bytesRead === 0) break
      length += bytesRead
    }
    return part.subarray(0, length)
  })
}

async function listNames(path: string): Promise<readonly string[]> {
  return sortBytewise((await nullIfMissing(fs.readdir(path))) ?? [])
}

export function sortBytewise(names: readonly string[]): readonly string[] {
  return names.toSorted(compareText)
}

export function toStat(found: Stats | BigIntStats): Stat {
  const [size, mode] = [Number(found.size), Number(found.mode) & 0o7777]
  if (found.isFile()) return { type: 'file', size, mode }
  if (found.isDirectory()) return { type: 'folder', size, mode }
  return { type: found.isSymbolicLink() ? 'link' : 'other', size, mode }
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
  await syncFolder(dirname(path))
}

async function writeNew(path: string, bytes: Bytes, mode: number): Promise<void> {
  await withFile(path, createNew, async (file) => {
    await file.writeFile(bytes)
    if (mode !== 0o600) await file.chmod(mode)
    await file.sync()
  })
}

async function appendSynced(path: string, bytes: Bytes): Promise<void> {
  const isNew = (await nullIfMissing(fs.lstat(path))) === null
  await withFile(path, O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW, async (file) => {
    await file.writeFile(bytes)
    await file.sync()
  })
  if (isNew) await syncFolder(dirname(path))
}

async function truncateSynced(path: string, size: number): Promise<void> {
  await withFile(path, O_WRONLY | O_NOFOLLOW, async (file) => {
    await file.truncate(size)
    await file.sync()
  })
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
    // In Electron, a recursive removal may take an archive for a folder.
    else if (/\.asar$/i.test(entry.name)) await fs.unlink(join(path, entry.name))
  }
}

async function syncFolder(path: string): Promise<void> {
  // Windows cannot flush a directory.
  if (process.platform !== 'win32') await syncPath(path)
}
