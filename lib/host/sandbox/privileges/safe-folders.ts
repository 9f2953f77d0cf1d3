/** Folder operations that an unprivileged user cannot redirect with symlinks. */
import { constants, type Stats } from 'node:fs'
import * as fs from 'node:fs/promises'
import { join, relative, sep } from 'node:path'
import { shellQuote } from '../../../core/base/shell.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { errnoOf, onDisk, diskError } from '../../system/system-errors.ts'
import type { AppUser } from './app-user.ts'

const { O_DIRECTORY, O_NOFOLLOW, O_RDONLY } = constants
const othersWrite = 0o022

/**
 * Throws `NO_PERMISSION` if another user could tamper with the path from `home` to `path`. Each
 * component must be a real folder, not writable by group or others, and owned by this user or root.
 * The last one may belong to the app user.
 */
export async function checkPathIsSafe(
  home: string,
  path: string,
  user: AppUser | null
): Promise<void> {
  const steps = relative(home, path).split(sep)
  if (steps[0] === '..') throw refusal(path, `is outside the home "${home}"`)
  let current = home
  await checkStep(home, current, null)
  for (const [index, step] of steps.entries()) {
    if (step === '') continue
    current = join(current, step)
    await checkStep(home, current, index === steps.length - 1 ? user : null)
  }
}

async function checkStep(home: string, path: string, user: AppUser | null): Promise<void> {
  const stats = await onDisk('stat', path, async () => await fs.lstat(path))
  const problem = findProblem(stats, user)
  if (problem === null) return
  if (!stats.isDirectory()) throw refusal(path, problem)
  const remedy = `chown -R ${process.getuid?.()} ${shellQuote(home)} && chmod -R go-w ${shellQuote(home)}`
  throw refusal(path, problem, `if you restored this home and trust its content, run: ${remedy}`)
}

function findProblem(stats: Stats, user: AppUser | null): string | null {
  if (stats.isSymbolicLink()) return 'is a link, and its target could be anything'
  if (!stats.isDirectory()) return 'is not a folder'
  if ((stats.mode & othersWrite) !== 0) return 'may be written by group or others'
  const own = process.getuid?.() ?? stats.uid
  const isTrusted = stats.uid === own || stats.uid === 0 || stats.uid === user?.uid
  return isTrusted ? null : `belongs to user ${stats.uid}`
}

/**
 * Chowns a folder to the app user through a no-follow handle, so that it cannot be swapped after
 * the check. Its contents are left alone. Throws `NO_PERMISSION`.
 */
export async function chownFolder(path: string, user: AppUser): Promise<void> {
  await using handle = await openFolder(path)
  const { uid, gid } = await handle.stat()
  if (uid === user.uid && gid === user.gid) return
  await onDisk('change the owner of', path, async () => {
    await handle.chown(user.uid, user.gid)
    await handle.chmod(0o700)
    await handle.sync()
  })
}

async function openFolder(path: string): Promise<fs.FileHandle> {
  try {
    return await fs.open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW)
  } catch (cause) {
    const errno = errnoOf(cause)
    // A final symlink gives one of these two errors.
    if (errno === 'ELOOP' || errno === 'ENOTDIR') throw refusal(path, 'is a link, or not a folder')
    throw diskError('open', path, cause)
  }
}

function refusal(path: string, problem: string, hint?: string): OtaError {
  return new OtaError('NO_PERMISSION', `"${path}" ${problem}: refusing to use it`, {
    hint: hint ?? `inspect it and restore a folder with the right owner: ls -ld ${path}`,
    facts: { path }
  })
}
