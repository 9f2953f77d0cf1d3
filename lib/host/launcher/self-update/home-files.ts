/** The launcher's access to the `current` and `packaged` files of a home. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { tryDecodePointer, type Pointer } from '../../../core/records/current-pointer.ts'
import { readOrNull, replaceFileSync, syncPathSync } from '../../system/files.ts'

/** Null if `current` is missing or unreadable. */
export function readPointer(home: string): Pointer | null {
  return tryDecodePointer(readOrNull(join(home, 'current')))
}

/** Resets self-update after a package change, so that the new package runs. True if it did. */
export function resetToPackaged(home: string, packaged: string): boolean {
  const path = join(home, 'packaged')
  if (readOrNull(path)?.toString().trim() === packaged) return false
  // The marker is written last, so an interrupted reset is repeated.
  for (const name of ['journal', 'current']) rmSync(join(home, name), { force: true })
  replaceFileSync(path, `${packaged}\n`, { flush: true })
  syncPathSync(home)
  return true
}
