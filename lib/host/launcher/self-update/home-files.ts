/** The launcher's access to the `current` and `packaged` files of a home. */
import { fsyncSync, renameSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { tryDecodePointer, type Pointer } from '../../../core/records/current-pointer.ts'
import { withFileSync, readOrNull, syncPathSync } from '../../system/files.ts'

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
  withFileSync(`${path}.tmp`, 'w', (file) => {
    writeSync(file, `${packaged}\n`)
    fsyncSync(file)
  })
  renameSync(`${path}.tmp`, path)
  syncPathSync(home)
  return true
}
