/** Makes sure that the app user can reach the home. */
import { chmod, mkdir, realpath, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { shellJoin, shellQuote } from '../../../core/base/shell.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { AppCommandRunner } from './app-command-runner.ts'
import { onDisk } from '../../system/system-errors.ts'
import { findProgram, systemPath } from '../jail/system-mounts.ts'
import type { AppUser } from './app-user.ts'

/** Creates a home. Parent folders that it creates are searchable by all, whatever the umask. */
export async function createHome(home: string): Promise<void> {
  await onDisk('make folder', home, async () => {
    const first = await mkdir(home, { recursive: true, mode: 0o700 })
    if (first === undefined) return
    for (const folder of parentsOf(home)) {
      if (folder.length >= first.length) await chmod(folder, 0o711)
    }
  })
}

/**
 * Returns `user` with the mount it needs, if any, to reach an existing home. Changes nothing on
 * disk. Throws `CONFIG_INVALID` if the user cannot run an app from this home.
 */
export async function withHomeAccess(user: AppUser, home: string): Promise<AppUser> {
  const { uid } = await onDisk('stat', home, async () => await stat(home))
  if (uid !== 0) {
    throw new OtaError('CONFIG_INVALID', `[app] user needs a home owned by root, not user ${uid}`, {
      hint: `run: chown -hR root:root ${shellQuote(home)}`
    })
  }
  const reachesHome = async (candidate: AppUser) =>
    (await outputAs(candidate, ['test', '-d', home])) !== null
  if (await reachesHome(user)) return user
  const [closed] = await closedParents(user, home)
  if (closed === undefined || closed === '/') {
    throw new OtaError('CONFIG_INVALID', `[app] user: cannot run programs as "${user.name}"`, {
      hint: 'in a container, the user ID must be mapped and root needs CAP_SETUID and CAP_SETGID'
    })
  }
  const unshare = await findProgram('unshare', systemPath)
  const mounted = unshare === null ? null : { ...user, mount: { unshare, closed, home } }
  if (mounted !== null && (await reachesHome(mounted))) return mounted
  const folders = await closedParents(user, await realpath(home))
  const text = `[app] user "${user.name}" cannot reach the home: no search permission on ${closed}`
  const toOpen = shellJoin(folders.length === 0 ? [closed] : folders)
  throw new OtaError('CONFIG_INVALID', text, {
    hint: `move the home, for example below /var/lib/upswell, or run: chmod o+x ${toOpen}`
  })
}

/** The output of a short program run as `user`; null if it fails. */
export async function outputAs(user: AppUser, argv: readonly string[]): Promise<string | null> {
  const bounds = { cwd: '/', env: { PATH: systemPath }, timeMs: 30_000 }
  const { end, output } = await new AppCommandRunner(user).run(argv, bounds)
  return end.exit === 0 ? output.trim() : null
}

/** Asks the kernel rather than reading modes, so that ACLs count. */
async function closedParents(user: AppUser, path: string): Promise<readonly string[]> {
  const parents = parentsOf(path)
  for (const [index, folder] of parents.entries()) {
    if ((await outputAs(user, ['test', '-x', folder])) === null) return parents.slice(index)
  }
  return []
}

/** Outermost first. */
function parentsOf(path: string): readonly string[] {
  const parent = dirname(path)
  return parent === path ? [] : [...parentsOf(parent), parent]
}
