/** Symlink-safe operations on folders that the app can modify concurrently. */
import { createHash } from 'node:crypto'
import { chmodSync, constants, lstatSync, renameSync, type BigIntStats, type Stats } from 'node:fs'
import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { OtaError } from '../../../core/base/errors.ts'
import { withSqliteFiles } from '../../../core/records/ota-json/state-sections.ts'
import { isAccessible, unlessGone, withFile } from '../../system/files.ts'
import { onDisk } from '../../system/system-errors.ts'

const { O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants

const SPECIAL_BITS = 0o6000
const CHUNK_BYTES = 1_048_576

export interface Owner {
  readonly uid: number
  readonly gid: number
}

export interface StateEntry {
  /** From the top of the walk, "" for the top itself. */
  readonly path: string
  /** A path through the open parent folder, so that no symlink is followed. */
  readonly at: string
  readonly stats: Stats
  /** The exact device and inode numbers, which `stats` rounds above 2^53. */
  readonly inode: string
}

function inodeOf({ dev, ino }: Stats | BigIntStats): string {
  return `${dev}:${ino}`
}

function isExact({ dev, ino }: Stats): boolean {
  return Number.isSafeInteger(dev) && Number.isSafeInteger(ino)
}

/** Whether `file` is the one that the walk saw. */
export async function isSameFile(file: fs.FileHandle, { inode }: StateEntry): Promise<boolean> {
  return inodeOf(await file.stat({ bigint: true })) === inode
}

/** Null if it is gone. */
async function readEntry(path: string, at: string): Promise<StateEntry | null> {
  const stats = await unlessGone(fs.lstat(at))
  if (stats === null) return null
  const exact = isExact(stats) ? stats : await unlessGone(fs.lstat(at, { bigint: true }))
  return exact && { path, at, stats, inode: inodeOf(exact) }
}

/**
 * Visits every entry, children before their folder. The app could swap a folder for a symlink, so
 * each is opened with `O_NOFOLLOW` and read through `/proc/self/fd` where that exists.
 */
export async function walkState(
  root: string,
  visit: (entry: StateEntry) => Promise<void> | void
): Promise<void> {
  await onDisk('walk', root, async () => await walk(root, '', visit))
}

async function walk(
  real: string,
  path: string,
  visit: (entry: StateEntry) => Promise<void> | void
): Promise<void> {
  await withFile(real, O_RDONLY | O_DIRECTORY | O_NOFOLLOW, async (folder) => {
    const base = await descriptorPath(folder.fd, real)
    for (const name of (await fs.readdir(base)).toSorted()) {
      const entry = await readEntry(path === '' ? name : `${path}/${name}`, join(base, name))
      if (entry === null) continue
      if (entry.stats.isDirectory()) await walk(entry.at, entry.path, visit)
      else await visit(entry)
    }
    const stats = await folder.stat()
    const inode = inodeOf(isExact(stats) ? stats : await folder.stat({ bigint: true }))
    await visit({ path, at: base, stats, inode })
  })
}

/** A path to an open folder that no link can redirect; `real` on a system without `/proc`. */
export async function descriptorPath(fd: number, real: string): Promise<string> {
  const name = `/proc/self/fd/${fd}`
  return (await isAccessible(name)) ? name : real
}

/**
 * Removes a folder that an app may still write to. Each folder is held open while it is emptied, so
 * a link that is put in the way is removed and never followed. Fails while the app goes on adding.
 */
export async function removeState(root: string): Promise<void> {
  await onDisk('remove', root, async () => await removeAt(root))
}

async function removeAt(path: string): Promise<void> {
  const entry = await unlessGone(fs.lstat(path))
  if (entry === null) return
  if (!entry.isDirectory()) return await fs.unlink(path)
  await withFile(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW, async (folder) => {
    const base = await descriptorPath(folder.fd, path)
    for (const name of await fs.readdir(base)) await removeAt(join(base, name))
  })
  await fs.rmdir(path)
}

/** The total file size and entry count of a state folder. */
export async function measureState(root: string): Promise<{ bytes: number; entries: number }> {
  const sum = { bytes: 0, entries: 0 }
  const entry = await onDisk('stat', root, async () => await unlessGone(fs.lstat(root)))
  if (entry === null) return sum
  await walkState(root, ({ stats }) => {
    sum.entries += 1
    if (stats.isFile()) sum.bytes += stats.size
  })
  return sum
}

/** Whether the relative `path` is one of `folders`, or inside one. */
export function isInAny(folders: readonly string[], path: string): boolean {
  return folders.some((folder) => `${path}/`.startsWith(`${folder}/`))
}

/**
 * Syncs a tree bottom-up and chowns it to `appOwner`, except for the `skipped` folders. Throws
 * `BAD_TREE` for set-id files, devices, pipes and sockets.
 */
export async function sealTree(
  root: string,
  appOwner: Owner | null,
  skipped: readonly string[]
): Promise<void> {
  await walkState(root, async (entry) => {
    const { path, at, stats } = entry
    const owner = isInAny(skipped, path) ? null : appOwner
    if (stats.isSymbolicLink()) {
      if (owner !== null) await fs.lchown(at, owner.uid, owner.gid)
      return
    }
    const isPlain = stats.isFile() || stats.isDirectory()
    if (!isPlain || (stats.isFile() && (stats.mode & SPECIAL_BITS) !== 0)) {
      throw new OtaError(
        'BAD_TREE',
        `state must not contain "${path}": set-id file or special file`
      )
    }
    const flags = stats.isDirectory() ? O_RDONLY | O_DIRECTORY : O_RDONLY | O_NOFOLLOW | O_NONBLOCK
    await withFile(at, flags, async (file) => {
      if (!(await isSameFile(file, entry))) {
        throw new OtaError('NO_PERMISSION', `"${path}" of the state changed while it was sealed`)
      }
      if (owner !== null) await file.chown(owner.uid, owner.gid)
      await file.sync()
    })
  })
}

/** The first path at which two folders differ in type, mode or content; null if identical. */
export async function firstDifference(first: string, second: string): Promise<string | null> {
  const [a, b] = [await listing(first), await listing(second)]
  for (const path of [...new Set([...a.keys(), ...b.keys()])].toSorted()) {
    if (a.get(path) !== b.get(path)) return path
  }
  return null
}

async function listing(root: string): Promise<ReadonlyMap<string, string>> {
  const map = new Map<string, string>()
  await walkState(root, async ({ path, at, stats }) => {
    const mode = (stats.mode & 0o7777).toString(8)
    if (stats.isSymbolicLink()) map.set(path, `link ${await fs.readlink(at)}`)
    else if (!stats.isFile()) map.set(path, `other ${mode} ${stats.mode & constants.S_IFMT}`)
    else {
      const hash = createHash('sha256')
      await withFile(at, O_RDONLY | O_NOFOLLOW | O_NONBLOCK, async (file) => {
        const part = new Uint8Array(CHUNK_BYTES)
        for (;;) {
          const { bytesRead } = await file.read(part, 0, CHUNK_BYTES, null)
          if (bytesRead === 0) break
          hash.update(part.subarray(0, bytesRead))
        }
      })
      map.set(path, `file ${mode} ${stats.size} ${hash.digest('hex')}`)
    }
  })
  return map
}

export function statOrNull(path: string): Stats | null {
  return lstatSync(path, { throwIfNoEntry: false }) ?? null
}

/** The shortest prefix of `path` that is not a real folder below `root`; null if there is none. */
export function firstNonFolder(root: string, path: string): string | null {
  const names = ['.', ...path.split('/')]
  const prefixes = names.map((_, index) => join(...names.slice(0, index + 1)))
  return prefixes.find((prefix) => statOrNull(join(root, prefix))?.isDirectory() !== true) ?? null
}

/**
 * Moves a file or folder, and a database's journal before it. Synchronous, so that a running app
 * sees the intermediate states for only microseconds.
 */
export function moveWithJournal(from: string, to: string): void {
  const found = lstatSync(from)
  // Only root can move a read-only folder.
  if (found.isDirectory()) chmodSync(from, found.mode | 0o700)
  for (const suffix of found.isFile() ? withSqliteFiles('').toReversed() : ['']) {
    if (statOrNull(`${from}${suffix}`) !== null) renameSync(`${from}${suffix}`, `${to}${suffix}`)
  }
}

/** Changes the entries of a folder that may be read-only. */
export function whileWritable(folder: string, change: () => void): void {
  const { mode } = lstatSync(folder)
  chmodSync(folder, mode | 0o700)
  try {
    change()
  } finally {
    chmodSync(folder, mode)
  }
}
