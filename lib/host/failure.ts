import type { Code } from '../base/codes.ts'
import { OtaError } from '../base/errors.ts'

const codes: Readonly<Record<string, Code>> = {
  ENOSPC: 'NO_SPACE',
  EDQUOT: 'NO_SPACE',
  EACCES: 'NO_PERMISSION',
  EPERM: 'NO_PERMISSION',
  EROFS: 'NO_PERMISSION',
  EISDIR: 'USAGE',
  ENOTDIR: 'USAGE'
}

/** What was named is there, and another thing than was asked for. */
const kinds: Readonly<Record<string, string>> = {
  EISDIR: 'is a folder, need a file',
  ENOTDIR: 'lies below a file, need a folder'
}

const words: Readonly<Record<string, string>> = {
  ENOSPC: 'the disk is full',
  EDQUOT: 'the quota of this user is spent',
  EACCES: 'this user has no right to',
  EPERM: 'this user has no right to',
  EROFS: 'the file system is read-only',
  ENOENT: 'there is no such folder',
  EMFILE: 'too many files are open',
  EIO: 'the disk fails'
}

/** What a failed system call means, with its errno name: `the disk is full (ENOSPC)`. */
function sayErrno(errno: string): string {
  return Object.hasOwn(words, errno) ? `${words[errno]} (${errno})` : errno
}

/** The errno name of a failed system call, or null for any other error; ours have a code too. */
export function errnoOf(error: unknown): string | null {
  if (error instanceof OtaError || !(error instanceof Error) || !('code' in error)) return null
  return typeof error.code === 'string' ? error.code : null
}

/**
 * Runs one deed on the file system and gives its failure one of our codes: `NO_SPACE`,
 * `NO_PERMISSION`, `USAGE`, else `INTERNAL`; the cause stays attached.
 */
export async function onDisk<T>(deed: string, path: string, run: () => Promise<T>): Promise<T> {
  try {
    return await run()
  } catch (cause) {
    if (cause instanceof OtaError) throw cause
    const errno = errnoOf(cause) ?? 'unknown'
    const kind = kinds[errno]
    const text =
      kind === undefined ? `cannot ${deed} "${path}": ${sayErrno(errno)}` : `"${path}" ${kind}`
    throw new OtaError(codes[errno] ?? 'INTERNAL', text, { cause, facts: { path, errno } })
  }
}

/** Whether the system refused a call, and nothing of ours is wrong. */
export function isSystemError(error: unknown): error is NodeJS.ErrnoException {
  return error instanceof Error && 'errno' in error && 'syscall' in error
}

/**
 * Does what is good to have and no more: what the system refuses, a full disk say, is left undone.
 * Whatever else is wrong is thrown.
 */
export function ifPossible(deed: () => void): void {
  try {
    deed()
  } catch (error) {
    if (!isSystemError(error)) throw error
  }
}
