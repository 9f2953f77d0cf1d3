/**
 * Resolves the user that an app runs as, and passes the app's variables safely through privileged wrappers.
 */

import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { OtaError } from '../../../core/base/errors.ts'
import { systemPath } from '../jail/system-mounts.ts'

/** The user that an app runs as. */
export interface AppUser {
  readonly name: string
  readonly uid: number
  readonly gid: number
  /** Set when the user cannot search a parent folder of the home. */
  readonly mount?: HomeMount
  /** Granted by the operator, such as `CAP_NET_ADMIN`. */
  readonly capabilities?: readonly string[]
}

/** In the app's mount namespace, `closed` is replaced by a folder that holds only the home. */
export interface HomeMount {
  /** Path of the `unshare` program. */
  readonly unshare: string
  readonly closed: string
  readonly home: string
}

/** The largest valid ID; the next one means "unchanged" to the kernel. */
const idMax = 0xffff_fffe

/**
 * Resolves `[app] user`, a name in `/etc/passwd` or `UID:GID`. Throws `CONFIG_INVALID` for an
 * unknown user and for root.
 */
export async function findUser(text: string, passwd = '/etc/passwd'): Promise<AppUser> {
  const ids = /^(\d+):(\d+)$/.exec(text)
  const found = ids === null ? byName(text, await readFile(passwd, 'utf8')) : byIds(text, ids)
  if (found === null) {
    throw new OtaError('CONFIG_INVALID', `[app] user: there is no user "${text}" in ${passwd}`, {
      hint: 'make one with: useradd --system --no-create-home NAME, or give UID:GID'
    })
  }
  if (found.uid === 0 || found.gid === 0) {
    throw new OtaError('CONFIG_INVALID', `[app] user: "${text}" is root, which is not allowed`, {
      hint: 'use a dedicated user: useradd --system --no-create-home NAME'
    })
  }
  return found
}

/** Whether the user has an entry in `/etc/passwd`, and so can have supplementary groups. */
export async function hasAccount(user: AppUser | null, passwd = '/etc/passwd'): Promise<boolean> {
  if (user === null || !existsSync(passwd)) return false
  return byName(user.name, await readFile(passwd, 'utf8'))?.uid === user.uid
}

function byIds(text: string, ids: RegExpExecArray): AppUser | null {
  const [uid, gid] = [Number(ids[1]), Number(ids[2])]
  return uid > idMax || gid > idMax ? null : { name: text, uid, gid }
}

function byName(name: string, passwd: string): AppUser | null {
  for (const line of passwd.split('\n')) {
    const [login, , uid = '', gid = ''] = line.split(':')
    if (login === name && /^\d+$/.test(uid) && /^\d+$/.test(gid)) {
      return { name, uid: Number(uid), gid: Number(gid) }
    }
  }
  return null
}

// Takes an app's variables past wrappers that still have privileges. The C library loads files that
// variables name, so the wrappers get only an encoded copy. Arguments would be visible to all users.

export type Environment = Readonly<Record<string, string>>

export interface Command {
  readonly argv: readonly string[]
  readonly env: Environment
}

/** Linux limits a variable to 128 KiB. */
const parts = /.{1,100000}/g

/** Runs `wrappers` with a fixed `PATH`, and then the command with its own variables and `PWD`. */
export function behindWrappers(wrappers: readonly string[], { argv, env }: Command): Command {
  const lines = Object.entries(env).map(([name, value]) => `${name}=${value}`)
  // `env` sets them, because a shell refuses some names and interprets others.
  const script = [
    ...lines.map((line, index) => `export V${index}='${line.replaceAll("'", "'\\''")}'`),
    `exec env -i -S '-- PWD=\${PWD} ${lines.map((_, index) => `\${V${index}}`).join(' ')}' "$@"`
  ].join('\n')
  const encoded = Buffer.from(script).toString('base64').match(parts) ?? []
  const carriers = encoded.map((part, index) => [`OTA_ENV_${index}`, part] as const)
  const names = carriers.map(([name]) => name)
  const decode = `script=$(printf %s "$${names.join('$')}" | base64 -d)`
  const apply = `${decode} && unset ${names.join(' ')} && export PWD && eval "$script"`
  return {
    argv: [...wrappers, '/bin/sh', '-c', apply, 'sh', ...argv],
    env: { PATH: systemPath, ...Object.fromEntries(carriers) }
  }
}
