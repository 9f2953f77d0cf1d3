/**
 * Advisory locks on whole files, which the operating system releases when a process ends. Programs
 * of different versions share homes, so neither the kind of lock nor a lock's path may change.
 */
import { closeSync, openSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { OtaError } from '../../core/base/errors.ts'
import { loadLockAddon } from './addons.ts'
import { diskError, errnoOf } from './system-errors.ts'

export interface FileLock {
  /** Idempotent. */
  close(): void
}

const pollMs = 10

/** Locks a file, creating it if needed. Null if it is taken, even by this process. */
export function tryLockFile(path: string, { shared = false } = {}): FileLock | null {
  const addon = loadLockAddon()
  let fd: number | null = null
  const close = (): void => {
    if (fd !== null) closeSync(fd)
    fd = null
  }
  try {
    fd = openSync(path, 'a+', 0o600)
    addon.tryLock(fd, 0, 0, !shared)
    return { close }
  } catch (cause) {
    const action = fd === null ? 'open' : 'lock'
    close()
    if (action === 'lock' && errnoOf(cause) === 'EAGAIN') return null
    throw diskError(action, path, cause)
  }
}

/** Throws `LOCKED` with `message` after `timeoutMs`. */
export async function waitForLock(
  path: string,
  timeoutMs: number,
  { shared = false, message = `another process holds "${path}"` } = {}
): Promise<FileLock> {
  const deadline = performance.now() + timeoutMs
  for (;;) {
    const lock = tryLockFile(path, { shared })
    if (lock !== null) return lock
    if (performance.now() > deadline) throw new OtaError('LOCKED', message)
    await sleep(pollMs)
  }
}
