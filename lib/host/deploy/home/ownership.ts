import { constants, type Stats } from 'node:fs'
import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { persistFolder } from '../../../core/artifact/symlink-rules.ts'
import { attempt, OtaError } from '../../../core/base/errors.ts'
import type { Clock, Log } from '../../../core/base/ports.ts'
import { inBackground, type Closable } from '../../../core/base/resource.ts'
import { SECOND } from '../../../core/base/units.ts'
import { nullIfMissing } from '../../system/disk.ts'
import { errnoOf } from '../../system/system-errors.ts'
import { isGen } from '../../system/persist-disk.ts'
import { isInAny, isSameFile, walkState, type StateEntry, type Owner } from './walk.ts'

const { O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants

/** Holds the copies of a state or `persist` folder that is on another disk than the home. */
export const copiesOnDisk = '.upswell-copies'

type Change = Owner & { readonly mode?: number }
/** Null leaves an entry as it is. */
type Rule = (stats: Stats, path: string) => Change | null

interface Tree {
  readonly top: string
  readonly rule: Rule
}

interface StateFolders {
  /** Those in a generation whose files keep their owners. */
  readonly runnerFolders?: readonly string[]
  /** Where the operator has put a generation, once that place is known to be safe. */
  readonly moved?: string | undefined
}

/** A start waits for no more entries of a folder, if all of them have the right owner. */
const sampledEntries = 200
const startMs = 15 * SECOND

/**
 * Applies a new, changed or removed `[app] user` to a prepared home while no app runs. It covers
 * every state generation, because a rollback uses an earlier one. Safe to repeat after a crash.
 * Returns the large folders that seem to be right, for `checkOwnersLater`.
 */
export async function applyOwnership(
  home: string,
  user: Owner | null,
  log: Log,
  { runnerFolders = [], moved }: StateFolders = {}
): Promise<readonly Tree[]> {
  if (process.getuid?.() !== 0) return []
  // The owner of this folder is the only record of a removed user, so it changes last.
  const tmp = join(home, 'tmp', 'app')
  const previous = await fs.lstat(tmp)
  if (user === null && previous.uid === 0) return []
  const { uid, gid } = user ?? { uid: 0, gid: 0 }
  const own: Rule = (stats) => (stats.uid === uid && stats.gid === gid ? null : { uid, gid })
  const ownState: Rule = (stats, path) => (isInAny(runnerFolders, path) ? null : own(stats, path))
  const revoke: Rule = (stats) => (stats.gid === previous.gid ? { uid: stats.uid, gid } : null)
  await changeTree({ top: join(home, 'config'), rule: user ? readableBy(user) : revoke }, log)
  const trees = (await fs.readdir(join(home, 'state'), { withFileTypes: true }))
    .filter((entry) => entry.isDirectory() && isGen(entry.name))
    .map(({ name }) => ({ top: join(home, 'state', name), rule: ownState }))
  if (moved !== undefined) trees.push({ top: moved, rule: ownState })
  const persist = await nullIfMissing(fs.realpath(join(home, persistFolder)))
  const ownData: Rule = (stats, path) => (isInAny([copiesOnDisk], path) ? null : own(stats, path))
  if (persist !== null) trees.push({ top: persist, rule: ownData })
  const unfinished: Tree[] = []
  for (const tree of [...trees, { top: tmp, rule: own }]) {
    // A folder changes after its content, so an interrupted change leaves the top as it was.
    const isRight = tree.rule(await fs.lstat(tree.top), '') === null
    let left = isRight ? sampledEntries : Infinity
    const goesOn = (needsChange: boolean): boolean => (left = needsChange ? Infinity : left - 1) > 0
    if (!(await changeTree(tree, log, goesOn))) unfinished.push(tree)
  }
  return unfinished
}

/** Corrects the owners in large folders once the app has had time to start. */
export function checkOwnersLater(trees: readonly Tree[], clock: Clock, log: Log): Closable {
  let isOpen = true
  const check = async (): Promise<void> => {
    for (const { top, rule } of trees) {
      // A running app could replace a link, or let the walk count one hard link twice.
      const safeRule: Rule = (stats, path) =>
        stats.isDirectory() || (stats.isFile() && stats.nlink === 1) ? rule(stats, path) : null
      // The app may remove a folder meanwhile. The next start checks again.
      await attempt(() => changeTree({ top, rule: safeRule }, log, () => isOpen))
    }
  }
  let checking = Promise.resolve()
  const cancel = clock.after(startMs, () => void (checking = check().catch(inBackground)))
  return {
    async close() {
      isOpen = false
      cancel()
      await checking
    }
  }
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

/**
 * Changes nothing outside `top`: no symlink target, and no file with a hard link elsewhere. Returns
 * false if `goesOn` has ended the walk.
 */
async function changeTree(
  { top, rule }: Tree,
  log: Log,
  goesOn = (_needsChange: boolean): boolean => true
): Promise<boolean> {
  if ((await nullIfMissing(fs.lstat(top)))?.isDirectory() !== true) return true
  const pending = new Map<string, { path: string; links: number; why: string }>()
  const ended = new OtaError('INTERNAL', 'the walk has been ended')
  const visit = async (found: StateEntry): Promise<void> => {
    const { stats, path, inode } = found
    const change = rule(stats, path)
    if (!goesOn(change !== null)) throw ended
    if (change === null) return
    const links = (pending.get(inode)?.links ?? 0) + 1
    const isShared = !stats.isDirectory() && links < stats.nlink
    const why = isShared ? 'it has a hard link outside this folder' : await apply(found, change)
    if (why === null) pending.delete(inode)
    else pending.set(inode, { path, links, why })
  }
  try {
    await walkState(top, visit)
  } catch (error) {
    if (error === ended) return false
    throw error
  }
  const [first] = pending.values()
  if (first === undefined) return true
  const message = `cannot change the owner of ${join(top, first.path)}: ${first.why}`
  log('owner-not-changed', { message, count: pending.size })
  return true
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
