/** Bounds the folder in which a publisher keeps unpacked archives. */
import { lstat, rename, utimes } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Disk } from '../../core/base/ports.ts'
import { DAY } from '../../core/base/units.ts'
import { nullIfMissing } from '../system/disk.ts'
import { onDisk } from '../system/system-errors.ts'

const maxFolders = 10
/** Another command may still be reading a younger folder. */
const minAgeMs = DAY
const temporaryName = /\.(?:new|old)$/

/** Marks a folder as used, and removes its siblings except the ten last used and today's. */
export async function markStagedInput(
  disk: Disk,
  folder: string,
  nowMs = Date.now()
): Promise<void> {
  const parent = dirname(folder)
  await onDisk('prune', parent, async () => {
    // This sets the change time. An archive can set any modification time.
    await utimes(folder, new Date(), new Date())
    const found: { path: string; usedMs: number }[] = []
    for (const name of await disk.list(parent)) {
      const stats = await nullIfMissing(lstat(join(parent, name)))
      if (stats !== null) found.push({ path: join(parent, name), usedMs: stats.ctimeMs })
    }
    const kept = found
      .filter(({ path }) => !temporaryName.test(path))
      .toSorted((a, b) => b.usedMs - a.usedMs)
      .slice(0, maxFolders)
    for (const item of found) {
      if (kept.includes(item) || item.usedMs > nowMs - minAgeMs) continue
      await discardStagedInput(disk, item.path)
    }
  })
}

/** Renames it first, because a partly removed folder must not be taken for a complete one. */
export async function discardStagedInput(disk: Disk, folder: string): Promise<void> {
  const removed = `${folder}.${process.pid}.old`
  await onDisk('remove', folder, () => nullIfMissing(rename(folder, removed)))
  await disk.remove(removed)
}
