/** Copies the app's data whole and within a time limit, for an operator to restore by hand. */
import { constants } from 'node:fs'
import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { OtaError } from '../../../core/base/errors.ts'
import { diskMarginBytes } from '../../../core/base/limits.ts'
import { formatSize, MIB, SECOND } from '../../../core/base/units.ts'
import { systemPath } from '../../sandbox/jail/system-mounts.ts'
import { isScratch, listFiles } from '../../system/app-files.ts'
import { withFile } from '../../system/files.ts'
import { runBounded } from '../../system/run-bounded.ts'
import { copiesOnDisk } from '../home/ownership.ts'
import { canReflink } from './filesystem-support.ts'

const { O_DIRECTORY, O_NOFOLLOW, O_RDONLY } = constants

/** What a fast disk copies in a second. With more, the pause would be lengthened in vain. */
const perSecond = { bytes: 1024 * MIB, files: 20_000 }
const blockBytes = 512
const helperEnv = { PATH: systemPath }
const syncTimeoutMs = 60 * SECOND
/** What `cp` says of a file that was deleted or replaced meanwhile. */
const vanishedFile = /: No such file or directory$|replaced while being copied$/
const notData = [copiesOnDisk, 'lost+found']
const isSkipped = (path: string): boolean => notData.some((name) => path === `${name}/`)

export interface DataSize {
  /** On the disk, so that the holes of sparse files do not count. */
  readonly bytes: number
  readonly files: number
  /** When a file other than a log or cache last changed. */
  readonly changedMs: number
}

export interface CopyLimits {
  readonly size: DataSize
  readonly timeMs: number
}

/** Stops counting at more files than can be copied in `timeMs`. */
export async function measureData(folder: string, timeMs: number): Promise<DataSize> {
  const size = { bytes: 0, files: 0, changedMs: 0 }
  for await (const { path, stats } of listFiles(folder, isSkipped)) {
    size.bytes += stats.blocks * blockBytes
    if (!isScratch(path)) size.changedMs = Math.max(size.changedMs, stats.ctimeMs)
    if (++size.files > (perSecond.files * timeMs) / SECOND)
      throw tooLarge(`more than ${size.files - 1} files`)
  }
  return size
}

/**
 * Throws unless the disk of `into` keeps as much free as the copy takes, which the next version may
 * need to convert the data. Shared blocks count too, because later writes separate them.
 */
export async function requireRoom(into: string, { bytes, files }: DataSize): Promise<void> {
  const { bavail, bsize, ffree, files: inodes } = await fs.statfs(into)
  const [have, need] = [bavail * bsize, 2 * bytes + diskMarginBytes]
  if (have < need) {
    const text = `that needs ${formatSize(need)} of free disk, and there is ${formatSize(have)}`
    throw new OtaError('NO_SPACE', text, { facts: { missing: need - have } })
  }
  if (inodes > 0 && ffree < 4 * files) throw new OtaError('NO_SPACE', 'the disk has too few inodes')
}

/** Copies into the new folder `into`, with owners, modes, times and hard links. May leave a part. */
export async function copyData(
  from: string,
  into: string,
  { size, timeMs, mayChange = false }: CopyLimits & { readonly mayChange?: boolean }
): Promise<void> {
  const amount = formatSize(size.bytes)
  await fs.mkdir(into, 0o700)
  const isSlow = size.bytes > (perSecond.bytes * timeMs) / SECOND
  if (timeMs <= 0 || (isSlow && !(await canReflink(from, into)))) throw tooLarge(amount)
  const names = (await fs.readdir(from)).filter((name) => !notData.includes(name))
  if (names.length > 0) {
    const reflink = process.platform === 'linux' ? ['--reflink=auto'] : []
    const argv = ['cp', '-a', ...reflink, '--', ...names, into]
    const { end, output } = await runBounded(argv, { cwd: from, env: helperEnv, timeMs })
    if (end.timedOut) throw tooLarge(amount)
    const errors = output.trim().split('\n')
    // oxlint-disable-next-line messages/no-matching -- These are the words of cp.
    const error = errors.find((line) => !mayChange || !vanishedFile.test(line))
    if (end.exit !== 0 && error !== undefined) throw new OtaError('INTERNAL', error)
  }
  const { uid, gid, mode } = await fs.stat(from)
  if (process.getuid?.() === 0) await fs.chown(into, uid, gid)
  await fs.chmod(into, mode)
}

/** Flushes the file system that holds `path`. */
export async function syncDisk(path: string): Promise<void> {
  await runBounded(['sync', '-f', path], { cwd: '/', env: helperEnv, timeMs: syncTimeoutMs })
}

/**
 * Calls `use` with a path to `folder` that no link can redirect. The app's user owns its parent, and
 * could otherwise make the node write or delete elsewhere.
 */
export async function inOwnFolder<T>(
  folder: string,
  use: (path: string) => Promise<T>
): Promise<T> {
  return await withFile(folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW, async (opened) => {
    const { uid, mode } = await opened.stat()
    if (uid !== process.getuid?.() || (mode & 0o077) !== 0)
      throw new OtaError('NO_PERMISSION', `other users have access to "${folder}"`)
    return await use(join('/proc', String(process.pid), 'fd', String(opened.fd)))
  })
}

function tooLarge(amount: string): OtaError {
  return new OtaError('OVER_LIMIT', `copying ${amount} would take too long`)
}
