/** Migrates a home before the node reads it. */
import { join } from 'node:path'
import { migrateHome } from '../../core/migrations/migrate-home.ts'
import { overlayDisk } from '../../core/migrations/overlay-disk.ts'
import { takeLock } from '../../host/deploy/home/lock.ts'
import type { LocalApp } from '../../host/deploy/spec/runspec.ts'
import type { DaemonContext } from './context.ts'

/** The returned disk also has the files that could not be written. Throws `LOCKED`. */
export async function withMigratedHome(
  context: DaemonContext,
  { hooks }: LocalApp
): Promise<DaemonContext> {
  const disk = overlayDisk(context.disk)
  const lock = await takeLock(join(context.home, 'lock'))
  try {
    await migrateHome(disk, context.home, { hasBeforeHook: hooks.before !== null })
  } finally {
    lock.close()
  }
  return { ...context, disk }
}
