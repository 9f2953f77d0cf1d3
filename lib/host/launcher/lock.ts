import { closeSync, mkdirSync, openSync } from 'node:fs'
import { join } from 'node:path'
import locks from 'fs-native-extensions'
import { OtaError } from '../../core/base/errors.ts'
import { runningPid, writePidFile } from './pid-files.ts'
import { bestEffort } from '../system/system-errors.ts'

/** The kernel releases the lock when the process exits. */
export interface LauncherLock {
  release(): void
}

/** Locks the home and writes the launcher's PID file. Throws `LOCKED` if it is in use. */
export function lockHome(home: string): LauncherLock {
  const run = join(home, 'run')
  mkdirSync(run, { recursive: true, mode: 0o700 })
  const lock = takeLauncherLock(run)
  const running = runningPid(run, 'launcher.pid')
  if (lock === null || (running !== null && running !== process.pid)) {
    lock?.release()
    const by = running === null ? 'another launcher' : `process ${running}`
    throw new OtaError('LOCKED', `"${home}" is run by ${by}`, {
      hint: 'stop it first, or give this app a home of its own',
      facts: { pid: running }
    })
  }
  writePidFile(run, 'launcher.pid', process.pid)
  return lock
}

/**
 * Returns null if another launcher holds the lock. If the lock file cannot be created,
 * only the PID file guards it. Kept apart from the PID code, which must load without native
 * packages.
 */
function takeLauncherLock(run: string): LauncherLock | null {
  let lock: number | null = null
  bestEffort(() => {
    lock = openSync(join(run, 'launcher.lock'), 'a', 0o600)
  })
  if (lock === null) return { release: () => undefined }
  const fd: number = lock
  const release = (): void => closeSync(fd)
  if (locks.tryLock(fd)) return { release }
  release()
  return null
}
