/**
 * File locks by which the commands of one home share its store and ports. The system releases them
 * when a process ends. To ask the holder of NAME to give it up, a command locks NAME.wanted.
 */
import { open } from 'node:fs/promises'
import locks from 'fs-native-extensions'
import { OtaError } from '../core/base/errors.ts'
import { sleep } from '../core/base/sleep.ts'
import { SECOND } from '../core/base/units.ts'
import { onDisk } from '../host/system/system-errors.ts'
import type { PublisherContext } from './context.ts'

export interface HomeLock {
  close(): Promise<void>
}

const WAIT_MS = 30 * SECOND
const RETRY_MS = 100

/** Returns null if another command holds the lock. */
export async function tryHomeLock(
  { disk, paths }: PublisherContext,
  name: string
): Promise<HomeLock | null> {
  const folder = `${paths.home}/locks`
  const path = `${folder}/${name}`
  if ((await disk.stat(folder)) === null) await disk.makeFolder(folder, 0o700)
  const file = await onDisk('open', path, async () => await open(path, 'a+', 0o600))
  if (locks.tryLock(file.fd)) return file
  await file.close()
  return null
}

/** Whether another command is waiting for the lock. */
export async function isLockWanted(publisher: PublisherContext, name: string): Promise<boolean> {
  const lock = await tryHomeLock(publisher, `${name}.wanted`)
  await lock?.close()
  return lock === null
}

/** Asks the holder to give up the lock, and waits for it. Throws `LOCKED` if it does not. */
export async function requestHomeLock(
  publisher: PublisherContext,
  name: string,
  signal: AbortSignal
): Promise<HomeLock> {
  const { clock } = publisher
  const endMs = clock.steadyMs() + WAIT_MS
  let request: HomeLock | null = null
  try {
    do {
      signal.throwIfAborted()
      const lock = await tryHomeLock(publisher, name)
      if (lock !== null) return lock
      request ??= await tryHomeLock(publisher, `${name}.wanted`)
      await sleep(clock, RETRY_MS, signal)
    } while (clock.steadyMs() < endMs)
  } finally {
    await request?.close()
  }
  throw new OtaError('LOCKED', `another ota-publish command of this home holds the ${name} lock`, {
    hint: 'wait for it to finish, or stop it'
  })
}
