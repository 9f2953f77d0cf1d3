import { constants, type Stats } from 'node:fs'
import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { persistFolder } from '../../../core/artifact/symlink-rules.ts'
import type { Log } from '../../../core/base/ports.ts'
import { nullIfMissing } from '../../system/disk.ts'
import { errnoOf } from '../../system/system-errors.ts'
import { isGen } from './generation-meta.ts'
import { isInAny, isSameFile, walkState, type StateEntry, type Owner } from './walk.ts'

const { O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants

type Change = Owner & { readonly mode?: number }
/** Null leaves an entry as it is. */
type Rule = (stats: Stats, path: string) => Change | null

/**
 * Applies a new, changed or removed `[app] user` to a prepared home while no app runs. It covers
 * every state generation, because a rollback uses an earlier one. Safe to repeat after a crash.
 */
export async function applyOwnership(
  home: string,
  user: Owner | null,
  log: Log,
  runnerFolders: readonly string[] = []
): Promise<void> {
  if (process.getuid?.() !== 0) return
  // The owner of this folder is the only record of a removed user, so it changes last.
  const tmp = join(home, 'tmp', 'app')
  const previous = await fs.lstat(tmp)
  if (user === null && previous.uid === 0) return
  const { uid, gid } = user ?? { uid: 0, gid: 0 }
  const own: Rule = (stats) => (stats.uid === uid && stats.gid === gid ? null : { uid, gid })
  const ownState: Rule = (stats, path) => (isInAny(runnerFolders, path) ? null : own(stats, path))
  const revoke: Rule = (stats) => (stats.gid === previous.gid ? { uid: stats.uid, gid } : null)
  await changeTree(join(home, 'config'), user === null ? revoke : readableBy(user), log)
  for (const entry of await fs.readdir(join(home, 'state'), { withFileTypes: true })) {
    if (!entry.isDirectory() || !isGen(entry.name)) continue
    await changeTree(join(home, 'state', entry.name), ownState, log)
  }
  const persist = await nullIfMissing(fs.realpath(join(home, persistFolder)))
  if (persist !== null) await changeTree(persist, own, log)
  await changeTree(tmp, own, log)
}

/** The operator keeps the files; the app's group may read them. */
function readableBy(user: Owner): Rule {
  return (stats) => {
    const { uid, gid, mode } = stats
    const needed = stats.isDirectory() ? 0o5 : 0o4 | ((mode >> 6) & 0o1)
    const granted = mode >> (uid === user.uid ? 6 : gid === user.gid ? 3 : 0)
    if ((granted & needed) === needed) return null
    return { uid, gid: user.gid, mode: (mode & 0o707) | (needed << 3) }
  }
}

/** Changes nothing outside `top`: no symlink target, and no file with a hard link elsewhere. */
async function changeTree(top: string, rule: Rule, log: Log): Promise<void> {
  if (!(await fs.lstat(top)).isDirectory()) return
  const pending = new Map<string, { path: string; links: number; why: string }>()
  await walkState(top, async (found) => {
    const { stats, path, inode } = found
    const change = rule(stats, path)
    if (change === null) return
    const links = (pending.get(inode)?.links ?? 0) + 1
    const isShared = !stats.isDirectory() && links < stats.nlink
    const why = isShared ? 'it has a hard link outside this folder' : await apply(found, change)
    if (why === null) pending.delete(inode)
    else pending.set(inode, { path, links, why })
  })
  const [first] = pending.values()
  if (first === undefined) return
  const message = `cannot change the owner of ${join(top, first.path)}: ${first.why}`
  log('owner-not-changed', { message, count: pending.size })
}

/** Returns why it failed, or null. */
async function apply(entry: StateEntry, { uid, gid, mode }: Change): Promise<string | null> {
  const { at, stats } = entry
  let file: fs.FileHandle | undefined
  try {
    if (!stats.isFile() && !stats.isDirectory()) {
      await fs.lchown(at, uid, gid)
      return null
    }
    file = await fs.open(at, stats.isFile() ? O_RDONLY | O_NOFOLLOW | O_NONBLOCK : O_RDONLY)
    if (!(await isSameFile(file, entry))) return 'it was replaced'
    await file.chown(uid, gid)
    if (mode !== undefined) await file.chmod(mode)
    return null
  } catch (error) {
    const errno = errnoOf(error)
    if (errno === null) throw error
    return errno
  } finally {
    await file?.close()
  }
}
