/** The launcher's access to the `current` and `packaged` files of a home. */
import {
  closeSync,
  fsyncSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeSync
} from 'node:fs'
import { join } from 'node:path'
import { errorCode } from '../../../core/base/errors.ts'
import { tryDecodePointer, type Pointer } from '../../../core/records/current-pointer.ts'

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
  const file = openSync(`${path}.tmp`, 'w', 0o600)
  try {
    writeSync(file, `${packaged}\n`)
    fsyncSync(file)
  } finally {
    closeSync(file)
  }
  renameSync(`${path}.tmp`, path)
  const folder = openSync(home, 'r')
  try {
    fsyncSync(folder)
  } finally {
    closeSync(folder)
  }
  return true
}

function readOrNull(path: string): Buffer | null {
  try {
    return readFileSync(path)
  } catch (error) {
    if (errorCode(error) !== null) return null
    throw error
  }
}
