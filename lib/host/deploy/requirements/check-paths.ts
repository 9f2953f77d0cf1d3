/** Checks files, folders and file systems for host faults. */
import { constants } from 'node:fs'
import * as fs from 'node:fs/promises'
import { dirname } from 'node:path'
import { shellQuote } from '../../../core/base/shell.ts'
import { formatSize } from '../../../core/base/units.ts'
import type { AppUser } from '../../sandbox/privileges/app-user.ts'
import { outputAs } from '../../sandbox/privileges/home-access.ts'
import { readProc } from '../../system/proc.ts'
import { errnoOf } from '../../system/system-errors.ts'
import { type HostFault, type RequirementOf } from './requirement.ts'
import { isWithin } from '../../../core/records/build-recipe.ts'

const modes = {
  read: [constants.R_OK, '-r'],
  write: [constants.W_OK, '-w'],
  run: [constants.X_OK, '-x']
} as const

/** The errno name of an `access` call by the daemon; null if it succeeds. */
async function accessError(path: string, mode: number): Promise<string | null> {
  return await fs.access(path, mode).then(() => null, errnoOf)
}

export async function isMissing(path: string): Promise<boolean> {
  return (await accessError(path, constants.F_OK)) === 'ENOENT'
}

/** `user` is null for the daemon's own. */
export async function canAccess(
  user: AppUser | null,
  path: string,
  mode: keyof typeof modes
): Promise<boolean> {
  const [flag, option] = modes[mode]
  if ((await accessError(path, flag)) !== null) return false
  return user === null || (await outputAs(user, ['test', option, path])) !== null
}

/** A path in the home folder of an unknown user comes from the machine that built the release. */
export async function isBuildMachinePath(path: string): Promise<boolean> {
  const [home] = /^\/(?:home|Users)\/[^/]+/.exec(path) ?? []
  return home !== undefined && (await isMissing(home))
}

async function nearestExisting(path: string): Promise<string> {
  return path !== dirname(path) && (await isMissing(path))
    ? await nearestExisting(dirname(path))
    : path
}

export async function checkExists({ path }: RequirementOf<'exists'>): Promise<HostFault | null> {
  if (!(await isMissing(path)) || (await isBuildMachinePath(path))) return null
  // The app may create the file itself once its folder is there.
  let missing = path
  while (await isMissing(dirname(missing))) missing = dirname(missing)
  return {
    reason: 'mount',
    text: `${missing} does not exist`,
    remedy: 'mount or create it',
    requirement: { kind: 'exists', path: missing }
  }
}

export async function checkAccess(
  requirement: RequirementOf<'access'>,
  user: AppUser | null
): Promise<HostFault | null> {
  const { mode } = requirement
  const path = await nearestExisting(requirement.path)
  const isIrrelevant = mode === 'read' && path !== requirement.path
  if (isIrrelevant || (await canAccess(user, path, mode))) return null
  const fault = { reason: 'denied', requirement } as const
  if ((await accessError(path, modes[mode][0])) === 'EROFS') {
    return { ...fault, text: `${path} is on a read-only file system`, remedy: 'mount it writable' }
  }
  const name = user?.name ?? process.getuid?.() ?? ''
  return {
    ...fault,
    text: `user ${name} may not ${mode} ${path}`,
    remedy: 'correct the owner or mode of this path and its parent folders'
  }
}

export async function checkSpace(requirement: RequirementOf<'space'>): Promise<HostFault | null> {
  const path = await nearestExisting(requirement.path)
  const stats = await fs.statfs(path).catch(() => null)
  if (stats === null) return null
  const { bavail, blocks, bsize, ffree, files } = stats
  const hasInodes = files === 0 || ffree > 0
  // A small file system can never have the usual margin.
  if (hasInodes && bavail * bsize >= Math.min(requirement.bytes, (blocks * bsize) / 10)) return null
  const left = hasInodes ? formatSize(bavail * bsize) : 'no inodes'
  const text = `the disk of ${path} is full (${left} free)`
  return { reason: 'disk', text, remedy: 'free some space', requirement }
}

export async function checkExecMount(
  requirement: RequirementOf<'exec-mount'>
): Promise<HostFault | null> {
  const path = await fs.realpath(requirement.path).catch(() => requirement.path)
  const mount = readProc('self/mounts')
    .split('\n')
    .map((line) => line.split(' '))
    .map(([, at = '', , options = '']) => ({ at: at.replaceAll('\\040', ' '), options }))
    .filter(({ at }) => at === '/' || (at !== '' && isWithin(path, at)))
    .toSorted((a, b) => a.at.length - b.at.length)
    .at(-1)
  if (mount === undefined || !mount.options.split(',').includes('noexec')) return null
  return {
    reason: 'denied',
    text: `${mount.at} is mounted with noexec, so the release's programs cannot run`,
    remedy: `run: mount -o remount,exec ${shellQuote(mount.at)}`,
    requirement
  }
}
