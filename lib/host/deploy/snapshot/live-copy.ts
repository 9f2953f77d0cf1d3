/** Copies data while the app writes to it. It takes no lock, which could fail one of the app's requests. */
import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { OtaError } from '../../../core/base/errors.ts'
import { isScratch, listFiles } from '../../system/app-files.ts'
import { unlessUnreadable, withFileSync } from '../../system/files.ts'
import { databaseOf } from '../../system/sqlite.ts'
import { errnoOf } from '../../system/system-errors.ts'
import { copiesOnDisk } from '../home/ownership.ts'
import { isInAny } from '../home/walk.ts'
import type { HomeContext } from '../spec/installation.ts'
import { copyData, type CopyLimits } from './copy-data.ts'

const { COPYFILE_EXCL, COPYFILE_FICLONE, O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = fs.constants
const retryMs = 3
/** Covers the change counter of an SQLite database, the salts of its WAL and the mark of a hot journal. */
const headerBytes = 32
const isSkipped = (path: string): boolean => isScratch(path) || path === `${copiesOnDisk}/`

interface LiveCopyOptions extends CopyLimits, Pick<HomeContext, 'clock' | 'disk'> {
  /** Folders without links in their paths, whose files are independent of each other. */
  readonly shared: readonly string[]
}

interface Folders {
  readonly from: string
  readonly into: string
}

/**
 * Like `copyData`, and then copies again what has changed, until the files are those of one moment and
 * each SQLite database is whole. Throws `HELD` if that takes another `timeMs`.
 */
export async function copyLiveData(
  source: string,
  target: string,
  { clock, disk, size, timeMs, shared }: LiveCopyOptions
): Promise<void> {
  const from = fs.realpathSync(source)
  let copied = await listStamps(from)
  await copyData(from, target, { size, timeMs, mayChange: true })
  const folders = { from, into: fs.realpathSync(target) }
  const endMs = clock.steadyMs() + timeMs
  const requireTime = (): void => {
    if (clock.steadyMs() > endMs) throw new OtaError('HELD', 'the app kept writing to it')
  }
  const databases = new Set<string>()
  for (let passes = 0; ; passes++) {
    const now = await listStamps(from)
    const files: string[] = []
    for (const path of new Set([...copied.keys(), ...now.keys()])) {
      if (copied.get(path) === now.get(path)) continue
      const database = await databaseOf(disk, join(from, path))
      if (database !== null) databases.add(database.slice(from.length + 1))
      else if (!isInAny(shared, join(from, path))) files.push(path)
    }
    if (files.length === 0) break
    if (passes > 0) requireTime()
    for (const path of files) copyAgain(folders, path)
    copied = now
  }
  for (const path of databases) {
    while (!copyDatabase(folders, path)) {
      requireTime()
      await sleep(retryMs)
    }
  }
}

async function listStamps(folder: string): Promise<ReadonlyMap<string, string>> {
  const stamps = new Map<string, string>()
  for await (const { path, stats } of listFiles(folder, isSkipped))
    if (stats.isFile()) stamps.set(path, `${stats.ino} ${stats.size} ${stats.ctimeMs}`)
  return stamps
}

/** False if the copy may be torn. It blocks, so that it fits between two writes on a busy machine too. */
function copyDatabase(folders: Folders, path: string): boolean {
  const source = join(folders.from, path)
  const look = () => ({
    stamp: `${fs.lstatSync(source, { throwIfNoEntry: false })?.ctimeMs} ${readHeader(source)}`,
    wal: readHeader(`${source}-wal`),
    isCommitting: /[^0]/.test(readHeader(`${source}-journal`))
  })
  const before = look()
  if (before.isCommitting) return false
  copyAgain(folders, path)
  copyAgain(folders, `${path}-wal`)
  const after = look()
  for (const ending of ['-shm', '-journal'])
    fs.rmSync(join(folders.into, path + ending), { force: true })
  // A checkpoint writes only pages that are in the WAL, until that starts over with other salts.
  return before.wal === after.wal && (before.wal !== '' || before.stamp === after.stamp)
}

/** In hexadecimal; empty for a missing file. */
function readHeader(path: string): string {
  const buffer = Buffer.alloc(headerBytes)
  const size = ifPresent(path, (fd) => fs.readSync(fd, buffer, { position: 0 }))
  return buffer.toString('hex', 0, size ?? 0)
}

/** Makes one file of the copy equal to its source, which may be gone. */
function copyAgain({ from, into }: Folders, path: string): void {
  const target = join(into, path)
  // The copy has the app's links, through which the node must not write.
  if (unlessUnreadable(() => fs.realpathSync(dirname(target))) !== dirname(target))
    throw new OtaError('HELD', 'the app kept changing its folders')
  fs.rmSync(target, { force: true, recursive: true })
  ifPresent(join(from, path), (fd) => {
    const stats = fs.fstatSync(fd)
    if (!stats.isFile()) return
    fs.copyFileSync(`/proc/self/fd/${fd}`, target, COPYFILE_EXCL | COPYFILE_FICLONE)
    if (process.getuid?.() === 0) fs.chownSync(target, stats.uid, stats.gid)
    fs.utimesSync(target, stats.atime, stats.mtime)
  })
}

function ifPresent<T>(path: string, use: (fd: number) => T): T | null {
  try {
    return withFileSync(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK, use)
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return null
    throw error
  }
}
