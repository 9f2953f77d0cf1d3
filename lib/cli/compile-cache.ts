/**
 * Keeps V8's compiled code between commands, which saves a third of their start-up time. Node runs
 * what it finds in that cache, and its default folder in /tmp could be made by any user.
 */
import { existsSync, lstatSync, mkdirSync, realpathSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, isAbsolute, join } from 'node:path'

const othersWrite = 0o022
const othersAccess = 0o077
const sticky = 0o1000

/** Creates the cache's folder if needed. Returns null if another user could change its content. */
export function compileCacheFolder(env: NodeJS.ProcessEnv, uid: number): string | null {
  const { XDG_CACHE_HOME: named = '', HOME: home } = env
  try {
    const base = isAbsolute(named) ? named : join(home ?? homedir(), '.cache')
    if (!isAbsolute(base)) return null
    // With `sudo -E` the home is another user's, and root must not create anything in it.
    if (!existsSync(base) && isOwnFolder(realpathSync(dirname(base)), uid)) mkdirSync(base, 0o700)
    const realBase = realpathSync(base)
    if (!isOwnFolder(realBase, uid)) return null
    const folder = join(realBase, 'upswell-compiled')
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    const stats = lstatSync(folder)
    const isPrivate = stats.isDirectory() && stats.uid === uid && (stats.mode & othersAccess) === 0
    return isPrivate ? folder : null
  } catch {
    // Commands also work with a missing or read-only home.
    return null
  }
}

/** Whether only this user and root can write to the folder, or replace it. */
function isOwnFolder(realPath: string, uid: number): boolean {
  const stats = lstatSync(realPath)
  if (stats.uid !== uid || (stats.mode & othersWrite) !== 0) return false
  for (let path = realPath; path !== dirname(path); path = dirname(path)) {
    const { uid: owner, mode } = lstatSync(dirname(path))
    if (owner !== uid && owner !== 0) return false
    if ((mode & othersWrite) !== 0 && (mode & sticky) === 0) return false
  }
  return true
}
