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
import { errorCode } from '../../../base/errors.ts'
import { readablePointer, type Pointer } from '../../../records/pointer.ts'

/** What `current` of the daemon's own network names; null: nothing, or nothing that can be read. */
export function readPointer(home: string): Pointer | null {
  return readablePointer(readOrNull(join(home, 'current')))
}

/**
 * Begins anew from the daemon that was installed with this launcher, if that is another one than
 * was noted here: whoever installed a package since wants that one to run. True if it was so.
 */
export function beginFrom(home: string, packaged: string): boolean {
  const path = join(home, 'packaged')
  if (readOrNull(path)?.toString().trim() === packaged) return false
  // The note comes last: cut off before it, all of this happens again.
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
