import { closeSync, openSync } from 'node:fs'
import locks from 'fs-native-extensions'
import { onDisk } from './system-errors.ts'

export interface FileLock {
  /** Idempotent. The operating system also releases the lock when the process ends. */
  close(): void
}

/** Locks a file, creating it if needed. Null if it is taken, even by this process. */
export async function tryLockFile(path: string, { shared = false } = {}): Promise<FileLock | null> {
  return await onDisk('lock', path, async () => {
    const fd = openSync(path, 'a+', 0o600)
    let isHeld = false
    try {
      isHeld = locks.tryLock(fd, { shared })
    } finally {
      if (!isHeld) closeSync(fd)
    }
    const close = (): void => {
      if (isHeld) closeSync(fd)
      isHeld = false
    }
    return isHeld ? { close } : null
  })
}
