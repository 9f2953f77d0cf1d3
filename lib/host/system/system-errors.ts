/** Maps system call errors to `OtaError`. */
import type { Code } from '../../core/base/error-codes.ts'
import { firstError, OtaError } from '../../core/base/errors.ts'

const codes: Readonly<Record<string, Code>> = {
  ENOSPC: 'NO_SPACE',
  EDQUOT: 'NO_SPACE',
  EACCES: 'NO_PERMISSION',
  EPERM: 'NO_PERMISSION',
  EROFS: 'NO_PERMISSION',
  EISDIR: 'USAGE',
  ENXIO: 'USAGE',
  ELOOP: 'USAGE',
  ENAMETOOLONG: 'USAGE',
  ENOTDIR: 'USAGE'
}

/** Errors for a path that exists but has the wrong type. */
const kinds: Readonly<Record<string, string>> = {
  EISDIR: 'is a folder, need a file',
  ENXIO: 'is a socket or device, need a file',
  ELOOP: 'is a link that cannot be followed',
  ENAMETOOLONG: 'is too long for a file name',
  ENOTDIR: 'lies below a file, need a folder'
}

const descriptions: Readonly<Record<string, string>> = {
  ENOSPC: 'the disk is full',
  EDQUOT: 'disk quota exceeded',
  EACCES: 'permission denied',
  EPERM: 'permission denied',
  EROFS: 'the file system is read-only',
  ENOENT: 'there is no such folder',
  EBUSY: 'it is in use',
  EMFILE: 'too many files are open',
  EIO: 'I/O error'
}

/** What a failed system call means, with its errno name: `the disk is full (ENOSPC)`. */
export function describeErrno(errno: string): string {
  return Object.hasOwn(descriptions, errno) ? `${descriptions[errno]} (${errno})` : errno
}

export function errnoCode(errno: string): Code {
  return codes[errno] ?? 'INTERNAL'
}

/** The errno name of a failed system call; null for other errors, including `OtaError`. */
export function errnoOf(thrown: unknown): string | null {
  const error = firstError(thrown)
  if (error instanceof OtaError || !(error instanceof Error) || !('code' in error)) return null
  return typeof error.code === 'string' ? error.code : null
}

/**
 * Runs a file operation and maps its error to `NO_SPACE`, `NO_PERMISSION`, `USAGE` or `INTERNAL`.
 */
export async function onDisk<T>(action: string, path: string, run: () => Promise<T>): Promise<T> {
  try {
    return await run()
  } catch (cause) {
    throw diskError(action, path, cause)
  }
}

export function diskError(action: string, path: string, thrown: unknown): OtaError {
  const cause = firstError(thrown)
  if (cause instanceof OtaError) return cause
  const errno = errnoOf(cause) ?? 'unknown'
  const kind = kinds[errno]
  const text =
    kind === undefined ? `cannot ${action} "${path}": ${describeErrno(errno)}` : `"${path}" ${kind}`
  return new OtaError(errnoCode(errno), text, { cause, facts: { path, errno } })
}

export function isSystemError(error: unknown): error is NodeJS.ErrnoException {
  return error instanceof Error && 'errno' in error && 'syscall' in error
}

/** Runs a best-effort action. Ignores system errors, such as a full disk, and throws others. */
export function bestEffort(action: () => void): void {
  try {
    action()
  } catch (error) {
    if (!isSystemError(error)) throw error
  }
}
