import { closeSync, openSync } from 'node:fs'
import { join } from 'node:path'
import locks from 'fs-native-extensions'
import { ifPossible } from '../../failure.ts'

/** The kernel releases the lock when the process exits. */
export interface Place {
  leave(): void
}

/**
 * Locks the home, or returns null if another launcher holds it. If the lock file cannot be created,
 * only the PID file guards it. Kept apart from the PID code, which must load without native
 * packages.
 */
export function takePlace(run: string): Place | null {
  let lock: number | null = null
  ifPossible(() => {
    lock = openSync(join(run, 'launcher.lock'), 'a', 0o600)
  })
  if (lock === null) return { leave: () => undefined }
  const fd: number = lock
  const release = (): void => closeSync(fd)
  if (locks.tryLock(fd)) return { leave: release }
  release()
  return null
}
