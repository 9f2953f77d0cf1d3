import { OtaError } from '../../../core/base/errors.ts'
import { type ScopedLock, tryLockFile } from '../../system/file-lock.ts'

/** Takes the daemon's exclusive lock on a home. Throws `LOCKED` if another daemon holds it. */
export async function takeLock(path: string): Promise<ScopedLock> {
  const lock = tryLockFile(path)
  if (lock !== null) return lock
  throw new OtaError('LOCKED', `"${path}" is held by another daemon`, {
    hint: 'only one daemon can use a home; give each app its own home',
    facts: { path }
  })
}
