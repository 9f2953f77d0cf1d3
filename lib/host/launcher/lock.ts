import { closeSync, openSync } from 'node:fs'
import { join } from 'node:path'
import locks from 'fs-native-extensions'
import { bestEffort } from '../system/system-errors.ts'

/** The kernel releases the lock when the process exits. */
export interface LauncherLock {
  release(): void
}

/**
 * Locks the home, or returns null if another launcher holds it. If the lock file cannot be created,
 * only the PID file guards it. Kept apart from the PID code, which must load without native
 * packages.
 */
export function takeLauncherLock(run: string): LauncherLock | null {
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
