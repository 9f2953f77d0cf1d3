import { dirname } from 'node:path'
import type { Disk } from '../../core/base/ports.ts'

/** Renames a complete folder to a name that its content determines. */
export async function moveIntoPlace(disk: Disk, from: string, to: string): Promise<void> {
  await disk.makeFolder(dirname(to))
  try {
    await disk.rename(from, to)
  } catch (error) {
    // Another command may have been quicker.
    if ((await disk.stat(to)) === null) throw error
    await disk.remove(from)
  }
}
