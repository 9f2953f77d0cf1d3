import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { OtaError } from '../../../core/base/errors.ts'
import type { Disk, Log } from '../../../core/base/ports.ts'
import { nullIfMissing } from '../../system/disk.ts'
import { walkState } from '../home/walk.ts'

/** The launcher records a start just after the process begins to run. */
const startSlackMs = 500

/**
 * Deletes the files of caches but keeps their folders, which a running app may expect. Throws
 * `BAD_TREE` for a file older than `startedMs`: the process did not write it and may have loaded it.
 */
export async function emptyCaches(
  disk: Disk,
  caches: readonly string[],
  { startedMs, log }: { readonly startedMs: number; readonly log: Log | undefined }
): Promise<void> {
  const removed: string[] = []
  const remove = async (path: string, at = path): Promise<void> => {
    const stats = await nullIfMissing(fs.lstat(at))
    if (stats === null) return
    if (stats.ctimeMs < startedMs - startSlackMs) {
      throw new OtaError('BAD_TREE', `the app started with the unsigned file "${path}"`)
    }
    await disk.remove(at)
    removed.push(path)
  }
  for (const cache of caches) {
    if ((await disk.stat(cache))?.type === 'folder') {
      await walkState(cache, async ({ path, at, stats }) => {
        if (!stats.isDirectory()) await remove(join(cache, path), at)
      })
      // Python recreates it on demand, and patches apply only to an exact tree.
      if (cache.endsWith('/__pycache__')) await disk.remove(cache)
    } else await remove(cache)
  }
  const [path] = removed
  if (path !== undefined) log?.('runtime-cache-removed', { path, count: removed.length })
}
