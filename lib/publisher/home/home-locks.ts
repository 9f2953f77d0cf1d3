/**
 * File locks by which the commands of one home share its store and ports. To ask the holder of
 * NAME to give it up, a command locks NAME.wanted.
 */
import { OtaError } from '../../core/base/errors.ts'
import { sleep } from '../../core/base/sleep.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import type { Operation, PublisherContext } from '../context.ts'
import { type ScopedLock, tryLockFile } from '../../host/system/file-lock.ts'

/**
 * A holder first finishes its step, such as building or downloading a large tree, and the commands
 * that asked earlier then take theirs.
 */
const WAIT_MS = 15 * MINUTE
const QUIET_MS = 5 * SECOND
const RETRY_MS = 100

/** Returns null if another command holds the lock. */
export async function tryHomeLock(
  { disk, paths }: PublisherContext,
  name: string
): Promise<ScopedLock | null> {
  const folder = `${paths.home}/locks`
  if ((await disk.stat(folder)) === null) await disk.makeFolder(folder, 0o700)
  return tryLockFile(`${folder}/${name}`)
}

/** Whether another command is waiting for the lock. */
export async function isLockWanted(publisher: PublisherContext, name: string): Promise<boolean> {
  const lock = await tryHomeLock(publisher, `${name}.wanted`)
  lock?.close()
  return lock === null
}

interface LockRequest {
  readonly signal: AbortSignal
  /** For a caller that can do without the lock. */
  readonly waitMs?: number
  /** Is told why the command waits, if that takes long. */
  readonly out?: Pick<Operation['out'], 'progress'>
}

/** Asks the holder to give up the lock, and waits for it. Throws `LOCKED` if it does not. */
export async function requestHomeLock(
  publisher: PublisherContext,
  name: string,
  { signal, waitMs = WAIT_MS, out }: LockRequest
): Promise<ScopedLock> {
  const { clock } = publisher
  const startMs = clock.steadyMs()
  let request: ScopedLock | null = null
  try {
    do {
      signal.throwIfAborted()
      const lock = await tryHomeLock(publisher, name)
      if (lock !== null) return lock
      request ??= await tryHomeLock(publisher, `${name}.wanted`)
      if (clock.steadyMs() >= startMs + QUIET_MS)
        out?.progress('waiting for another command of this home', '')
      await sleep(clock, RETRY_MS, signal)
    } while (clock.steadyMs() < startMs + waitMs)
  } finally {
    request?.close()
  }
  throw new OtaError('LOCKED', `another ota-publish command of this home holds the ${name} lock`, {
    hint: 'wait for it to finish, or stop it'
  })
}
