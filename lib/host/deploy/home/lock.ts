import { open } from 'node:fs/promises'
import locks from 'fs-native-extensions'
import { OtaError } from '../../../core/base/errors.ts'
import { onDisk } from '../../system/system-errors.ts'

/**
 * Takes the daemon's exclusive lock on a home, which the kernel releases on exit. Throws `LOCKED`
 * if another daemon holds it.
 */
export async function takeLock(path: string): Promise<{ close(): Promise<void> }> {
  const file = await onDisk('open', path, async () => await open(path, 'a', 0o600))
  if (locks.tryLock(file.fd)) return file
  await file.close()
  throw new OtaError('LOCKED', `"${path}" is held by another daemon`, {
    hint: 'only one daemon can use a home; give each app its own home',
    facts: { path }
  })
}
