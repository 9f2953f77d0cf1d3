import { OtaError } from '../../core/base/errors.ts'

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
