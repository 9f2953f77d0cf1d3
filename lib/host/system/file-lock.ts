/**
 * Advisory locks on whole files, which the operating system releases when a process ends. Programs
 * of different versions share homes, so neither the kind of lock nor a lock's path may change.
 */
import { closeSync, openSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { OtaError } from '../../core/base/errors.ts'
import { loadLockAddon } from './addons.ts'
import { diskError, errnoOf } from './system-errors.ts'

/** Can be declared with `using`. */
export type ScopedLock = FileLock & Disposable

export interface FileLock {
  /** Idempotent. */
  close(): void
}

const pollMs = 10

/** Locks a file. Null if it is taken, even by this process, or is missing and must not be created. */
export function tryLockFile(
  path: string,
  { shared = false, create = true } = {}
): ScopedLock | null {
  const addon = loadLockAddon()
  let fd: number | null = null
  const close = (): void => {
    if (fd !== null) closeSync(fd)
    fd = null
  }
  try {
    fd = openSync(path, create ? 'a+' : 'r+', 0o600)
    addon.tryLock(fd, 0, 0, !shared)
    return { close, [Symbol.dispose]: close }
  } catch (cause) {
    const action = fd === null ? 'open' : 'lock'
    close()
    const expected = action === 'lock' ? 'EAGAIN' : create ? '' : 'ENOENT'
    if (errnoOf(cause) === expected) return null
    throw diskError(action, path, cause)
  }
}

/** Throws `LOCKED` with `message` after `timeoutMs`. */
export async function waitForLock(
  path: string,
  timeoutMs: number,
  { shared = false, message = `another process holds "${path}"` } = {}
): Promise<ScopedLock> {
  // The first use of `performance` loads a dozen modules, and most locks are free.
  for (let deadline: number | null = null; ;) {
    const lock = tryLockFile(path, { shared })
    if (lock !== null) return lock
    deadline ??= performance.now() + timeoutMs
    if (performance.now() > deadline) throw new OtaError('LOCKED', message)
    await sleep(pollMs)
  }
}
