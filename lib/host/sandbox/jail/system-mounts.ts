/** The parts of the host system that every jail (sandbox) can read. */
import { constants } from 'node:fs'
import * as fs from 'node:fs/promises'
import type { Mount } from './job.ts'
import { isAccessible } from '../../system/files.ts'

/** Program search path, on the host and in jails. */
export const systemPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/** World-readable folders that programs need. */
const systemFolders = ['/usr', '/bin', '/sbin', '/lib', '/lib32', '/lib64', '/libx32', '/nix/store']
/** Only these parts of `/etc`, which also holds keys and passwords. */
const systemFiles = ['/etc/alternatives', '/etc/ld.so.cache', '/etc/nsswitch.conf']

export interface SystemMounts {
  readonly readOnly: readonly Mount[]
  readonly links: readonly Mount[]
}

/** Symlinks are kept as links: on most systems `/bin` points into `/usr`. */
export async function systemMounts(): Promise<SystemMounts> {
  const readOnly: Mount[] = []
  const links: Mount[] = []
  for (const path of [...systemFolders, ...systemFiles]) {
    const target = await fs.readlink(path).catch(() => null)
    if (target !== null) links.push({ path: target, at: path })
    else if (await isAccessible(path, constants.R_OK)) readOnly.push({ path, at: path })
  }
  return { readOnly, links }
}

/** The first file of that name on a search path that may be run. */
export async function findProgram(name: string, path: string): Promise<string | null> {
  for (const folder of path.split(':')) {
    const file = `${folder}/${name}`
    if (await isAccessible(file, constants.X_OK)) return file
  }
  return null
}
