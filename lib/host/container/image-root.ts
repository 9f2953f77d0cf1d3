/**
 * Reads an image's mounted root from outside, before any of its code runs: its files, and the user that
 * it names.
 */
import { lstatSync, readFileSync, readlinkSync, type Stats } from 'node:fs'
import { join } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'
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

export interface ContainerUser {
  readonly uid: number
  readonly gid: number
  readonly groups: readonly number[]
  readonly home: string
}

const idMax = 0xffff_fffe

/**
 * Resolves an image's `USER[:GROUP]` against the text of its own `/etc/passwd` and `/etc/group`. A
 * number needs no entry. Naming a group replaces all of the user's groups. Throws `BAD_TREE`.
 */
export function resolveUser(
  text: string,
  files: { readonly passwd: string; readonly group: string }
): ContainerUser {
  const [userPart = '', group = ''] = text.split(':')
  const user = userPart === '' || userPart === 'root' ? '0' : userPart
  const groups = rows(files.group)
  const account = find(rows(files.passwd), user)
  const [name, , uid = user, primary = '0', , home = ''] = account ?? []
  const gid = group === '' ? primary : (find(groups, group)?.[2] ?? group)
  if (!isId(uid)) refuse(`user "${user}"`, 'passwd')
  if (!isId(gid)) refuse(`group "${gid}"`, 'group')
  const memberships = groups.filter(
    ([, , , members = '']) =>
      group === '' && name !== undefined && members.split(',').includes(name)
  )
  return {
    uid: Number(uid),
    gid: Number(gid),
    groups: memberships.map(([, , id]) => Number(id)),
    home: home || '/'
  }
}

function rows(text: string): readonly (readonly string[])[] {
  return text
    .split('\n')
    .map((line) => line.trim().split(':'))
    .filter(([, , id = '']) => isId(id))
}

function find(table: readonly (readonly string[])[], key: string): readonly string[] | undefined {
  return table.find(([name, , id]) => (isId(key) ? Number(id) === Number(key) : name === key))
}

function isId(text: string): boolean {
  return /^\d+$/.test(text) && Number(text) <= idMax
}

function refuse(what: string, file: string): never {
  throw new OtaError('BAD_TREE', `the image has no ${what} in its /etc/${file}`)
}
