/** Reads an image's mounted root from outside, before any of its code runs. */
import { lstatSync, readFileSync, readlinkSync, type Stats } from 'node:fs'
import { join } from 'node:path'
import { MIB } from '../../core/base/units.ts'

/** As in Linux. */
const linksMax = 40
const textBytesMax = 16 * MIB

/**
 * The host path of an existing entry, with symlinks followed as they would be inside the container.
 * Null if there is none.
 */
export function findInRoot(root: string, path: string): { path: string; stats: Stats } | null {
  const pending = path.split('/').toReversed()
  const parts: string[] = []
  let links = 0
  for (let part = pending.pop(); part !== undefined; part = pending.pop()) {
    if (part === '..') parts.pop()
    if (part === '..' || part === '.' || part === '') continue
    const next = join(root, ...parts, part)
    const stats = lstatSync(next, { throwIfNoEntry: false })
    if (stats?.isSymbolicLink() === true && ++links <= linksMax) {
      const target = readlinkSync(next)
      if (target.startsWith('/')) parts.length = 0
      pending.push(...target.split('/').toReversed())
    } else if (
      stats?.isDirectory() === true ||
      (stats?.isFile() === true && pending.length === 0)
    ) {
      parts.push(part)
    } else return null
  }
  const found = join(root, ...parts)
  return { path: found, stats: lstatSync(found) }
}

/** The text of a regular file; empty if there is none. */
export function readInRoot(root: string, path: string): string {
  const found = findInRoot(root, path)
  const isText = found?.stats.isFile() === true && found.stats.size <= textBytesMax
  return isText ? readFileSync(found.path, 'utf8') : ''
}
