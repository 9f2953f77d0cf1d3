/** Copies data while the app writes to it. It takes no lock, which could fail one of the app's requests. */
import { constants } from 'node:fs'
import * as fs from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { OtaError } from '../../../core/base/errors.ts'
import { withSqliteFiles } from '../../../core/records/ota-json/state-sections.ts'
import { isScratch, listFiles } from '../../system/app-files.ts'
import { unlessGone, withFile } from '../../system/files.ts'
import { databaseOf } from '../../system/sqlite.ts'
import { copiesOnDisk } from '../home/ownership.ts'
import { isInAny } from '../home/walk.ts'
import type { HomeContext } from '../spec/installation.ts'
import { copyData, type CopyLimits } from './copy-data.ts'

const { COPYFILE_EXCL, COPYFILE_FICLONE, O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants
const readFlags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK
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
 * each SQLite database is whole. Throws `HELD` if the time is up first.
 */
export async function copyLiveData(
  source: string,
  target: string,
  { clock, disk, size, timeMs, shared }: LiveCopyOptions
): Promise<void> {
  const endMs = clock.steadyMs() + timeMs
  const requireTime = (): void => {
    if (clock.steadyMs() > endMs) throw new OtaError('HELD', 'the app kept writing to it')
  }
  const from = await fs.realpath(source)
  let copied = await listStamps(from)
  await copyData(from, target, { size, timeMs, mayChange: true })
  const folders = { from, into: await fs.realpath(target) }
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
    for (const path of files) await copyAgain(folders, path)
    copied = now
  }
  for (const path of databases) while (!(await copyDatabase(folders, path))) requireTime()
}

async function listStamps(folder: string): Promise<ReadonlyMap<string, string>> {
  const stamps = new Map<string, string>()
  for await (const { path, stats } of listFiles(folder, isSkipped))
    if (stats.isFile()) stamps.set(path, `${stats.ino} ${stats.size} ${stats.ctimeMs}`)
  return stamps
}

/** False if the copy may be torn. */
async function copyDatabase(folders: Folders, path: string): Promise<boolean> {
  const source = join(folders.from, path)
  const look = async () => ({
    stamp: `${(await unlessGone(fs.lstat(source)))?.ctimeMs} ${await readHeader(source)}`,
    wal: await readHeader(`${source}-wal`),
    isCommitting: /[^0]/.test(await readHeader(`${source}-journal`))
  })
  const before = await look()
  if (before.isCommitting) return false
  await copyAgain(folders, path)
  for (const one of withSqliteFiles(path).slice(1))
    await fs.rm(join(folders.into, one), { force: true })
  await copyAgain(folders, `${path}-wal`)
  const after = await look()
  // A checkpoint writes only pages that are in the WAL, until that starts over with other salts.
  return before.wal === after.wal && (before.wal !== '' || before.stamp === after.stamp)
}

/** In hexadecimal; empty for a missing file. */
async function readHeader(path: string): Promise<string> {
  const read = withFile(path, readFlags, async (file) => {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(headerBytes), { position: 0 })
    return buffer.toString('hex', 0, bytesRead)
  })
  return (await unlessGone(read)) ?? ''
}

/** Makes one file of the copy equal to its source, which may be gone. */
async function copyAgain({ from, into }: Folders, path: string): Promise<void> {
  const target = join(into, path)
  // The copy has the app's links, through which the node must not write.
  if ((await unlessGone(fs.realpath(dirname(target)))) !== dirname(target))
    throw new OtaError('HELD', 'the app kept changing its folders')
  await fs.rm(target, { force: true, recursive: true })
  const copy = withFile(join(from, path), readFlags, async (file) => {
    const stats = await file.stat()
    if (!stats.isFile()) return
    await fs.copyFile(`/proc/self/fd/${file.fd}`, target, COPYFILE_EXCL | COPYFILE_FICLONE)
    if (process.getuid?.() === 0) await fs.chown(target, stats.uid, stats.gid)
    await fs.utimes(target, stats.atime, stats.mtime)
  })
  await unlessGone(copy)
}
