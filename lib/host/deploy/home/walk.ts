/** Symlink-safe operations on folders that the app can modify concurrently. */
import { createHash } from 'node:crypto'
import { constants, type Stats } from 'node:fs'
import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { OtaError } from '../../../core/base/errors.ts'
import { errnoOf, onDisk } from '../../system/system-errors.ts'

const { O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants

export interface StateEntry {
  /** From the top of the walk, "" for the top itself. */
  readonly path: string
  /** A path through the open parent folder, so that no symlink is followed. */
  readonly at: string
  readonly stats: Stats
}

/**
 * Visits every entry, children before their folder. The app could swap a folder for a symlink, so
 * each is opened with `O_NOFOLLOW` and read through `/proc/self/fd` where that exists.
 */
export async function walkState(
  root: string,
  visit: (entry: StateEntry) => Promise<void> | void
): Promise<void> {
  await onDisk('walk', root, async () => await walk({ real: root, path: '' }, visit))
}

interface Position {
  readonly real: string
  readonly path: string
}

async function walk(
  { real, path }: Position,
  visit: (entry: StateEntry) => Promise<void> | void
): Promise<void> {
  const folder = await fs.open(real, O_RDONLY | O_DIRECTORY | O_NOFOLLOW)
  try {
    const base = await descriptorPath(folder.fd, real)
    for (const name of (await fs.readdir(base)).toSorted()) {
      const at = join(base, name)
      const below = path === '' ? name : `${path}/${name}`
      const stats = await lstatOrNull(at)
      if (stats === null) continue
      if (stats.isDirectory()) await walk({ real: at, path: below }, visit)
      else await visit({ path: below, at, stats })
    }
    await visit({ path, at: base, stats: await folder.stat() })
  } finally {
    await folder.close()
  }
}

/** A path to an open folder that no link can redirect; `real` on a system without `/proc`. */
export async function descriptorPath(fd: number, real: string): Promise<string> {
  const name = `/proc/self/fd/${fd}`
  return await fs.access(name).then(
    () => name,
    () => real
  )
}

/** Null if the entry is gone. */
async function lstatOrNull(path: string): Promise<Stats | null> {
  try {
    return await fs.lstat(path)
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return null
    throw error
  }
}

/**
 * Removes a folder that an app may still write to. Each folder is held open while it is emptied, so
 * a link that is put in the way is removed and never followed. Fails while the app goes on adding.
 */
export async function removeState(root: string): Promise<void> {
  await onDisk('remove', root, async () => await removeAt(root))
}

async function removeAt(path: string): Promise<void> {
  const entry = await lstatOrNull(path)
  if (entry === null) return
  if (!entry.isDirectory()) {
    await fs.unlink(path)
    return
  }
  const folder = await fs.open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW)
  try {
    const base = await descriptorPath(folder.fd, path)
    for (const name of await fs.readdir(base)) await removeAt(join(base, name))
  } finally {
    await folder.close()
  }
  await fs.rmdir(path)
}

/** The total file size and entry count of a state folder. */
export async function measureState(root: string): Promise<{ bytes: number; entries: number }> {
  const sum = { bytes: 0, entries: 0 }
  const entry = await onDisk('stat', root, async () => await lstatOrNull(root))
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

const SPECIAL_BITS = 0o6000

/**
 * Syncs a tree bottom-up and chowns it to `appOwner`, except for the `skipped` folders. Throws
 * `BAD_TREE` for set-id files, devices, pipes and sockets.
 */
export async function sealTree(
  root: string,
  appOwner: Owner | null,
  skipped: readonly string[]
): Promise<void> {
  await walkState(root, async ({ path, at, stats }) => {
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
    const file = await fs.open(at, flags)
    try {
      const opened = await file.stat()
      if (opened.ino !== stats.ino || opened.dev !== stats.dev) {
        throw new OtaError('NO_PERMISSION', `"${path}" of the state changed while it was sealed`)
      }
      if (owner !== null) await file.chown(owner.uid, owner.gid)
      await file.sync()
    } finally {
      await file.close()
    }
  })
}

export interface Owner {
  readonly uid: number
  readonly gid: number
}

/** The first path at which two folders differ in type, mode or content; null if identical. */
export async function firstDifference(first: string, second: string): Promise<string | null> {
  const [a, b] = [await listing(first), await listing(second)]
  for (const path of [...new Set([...a.keys(), ...b.keys()])].toSorted()) {
    if (a.get(path) !== b.get(path)) return path
  }
  return null
}

const CHUNK_BYTES = 1_048_576

async function listing(root: string): Promise<ReadonlyMap<string, string>> {
  const map = new Map<string, string>()
  await walkState(root, async ({ path, at, stats }) => {
    const mode = (stats.mode & 0o7777).toString(8)
    if (stats.isSymbolicLink()) map.set(path, `link ${await fs.readlink(at)}`)
    else if (!stats.isFile()) map.set(path, `other ${mode} ${stats.mode & constants.S_IFMT}`)
    else {
      const hash = createHash('sha256')
      const file = await fs.open(at, O_RDONLY | O_NOFOLLOW | O_NONBLOCK)
      try {
        const part = new Uint8Array(CHUNK_BYTES)
        for (;;) {
          const { bytesRead } = await file.read(part, 0, CHUNK_BYTES, null)
          if (bytesRead === 0) break
          hash.update(part.subarray(0, bytesRead))
        }
      } finally {
        await file.close()
      }
      map.set(path, `file ${mode} ${stats.size} ${hash.digest('hex')}`)
    }
  })
  return map
}
