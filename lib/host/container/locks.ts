import { setTimeout as sleep } from 'node:timers/promises'
import { OtaError } from '../../core/base/errors.ts'
import { tryLockFile, type FileLock } from '../system/file-lock.ts'

const pollMs = 20

/** Takes an exclusive lock. Throws `LOCKED` after `timeoutMs`. */
export async function waitForLock(path: string, timeoutMs: number): Promise<FileLock> {
  const deadline = performance.now() + timeoutMs
  while (performance.now() < deadline) {
    const lock = await tryLockFile(path)
    if (lock !== null) return lock
    await sleep(pollMs)
  }
  throw new OtaError('LOCKED', `another process holds "${path}"`)
}
