/** The launcher's access to the files of a home: `current`, `packaged`, and the script of a daemon's tree. */
import { lstatSync, readFileSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { decodeSignedText } from '../../../core/base/user-text.ts'
import { tryDecodePointer, type Pointer } from '../../../core/records/current-pointer.ts'
import { readOrNull, replaceFileSync, syncPathSync, unlessUnreadable } from '../../system/files.ts'
import { parseObject } from '../unix-socket.ts'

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

/**
 * The script in a tree's `["node", SCRIPT]` start command; null for any other command or a file
 * outside the tree. Not cached, because folders can be damaged.
 */
export function findDaemonScript(tree: string): string | null {
  const [program, script, ...more] = startOf(tree)
  if (program !== 'node' || script === undefined || more.length > 0) return null
  const path = resolve(tree, script)
  return path.startsWith(join(tree, '/')) && isFile(path) ? path : null
}

function startOf(tree: string): readonly string[] {
  const text = unlessUnreadable(() => decodeSignedText(readFileSync(join(tree, 'ota.json'))))
  const start = parseObject(text ?? '')?.['start']
  return Array.isArray(start) ? start.map(String) : []
}

function isFile(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.isFile() === true
}
