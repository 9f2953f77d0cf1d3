import { lstatSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { decodeSignedText } from '../../../core/base/user-text.ts'
import { unlessUnreadable } from '../../system/files.ts'
import { parseObject } from '../json-lines.ts'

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
