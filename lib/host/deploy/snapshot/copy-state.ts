/** Copies app state by reflink, overlay or full copy. */
import { constants, type Stats } from 'node:fs'
import * as fs from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { isOtaError, OtaError } from '../../../core/base/errors.ts'
import { formatSize } from '../../../core/base/units.ts'
import { jailUser } from '../../sandbox/jail/job.ts'
import { freeDiskBytes, unlessGone } from '../../system/files.ts'
import { onDisk } from '../../system/system-errors.ts'
import type { Home } from '../home/home.ts'
import { isInAny, walkState, type StateEntry } from '../home/walk.ts'
import { canOverlay, canReflink } from './filesystem-support.ts'

export interface CopyPlan {
  readonly bytes: number
  readonly files: number
  /** Relative paths of corestores, which are skipped: copying a replicated one forks it. */
  readonly excluded: readonly string[]
  /** The reason the state cannot be copied, if any. */
  readonly fault: string | null
}

const entriesMax = 1_000_000
/** The file a corestore puts into its folder. */
const corestoreMark = 'CORESTORE'

/** Measures and validates a state folder before it is copied. */
export async function planCopy(from: string): Promise<CopyPlan> {
  const sizes = new Map<string, number>()
  const excluded: string[] = []
  let [entries, problem]: [number, string | null] = [0, null]
  await walkState(from, ({ path, stats }) => {
    entries++
    if (entries > entriesMax) problem ??= `it has more than ${entriesMax} entries`
    if (path.split('/').at(-1) === corestoreMark) excluded.push(dirname(path))
    if (!stats.isFile()) return
    // The other link may be anywhere, and writes through it would change this file.
    if (stats.nlink > 1) problem ??= `"${path}" has ${stats.nlink} names (hard links)`
    sizes.set(path, stats.size)
  })
  const included = [...sizes].filter(([path]) => !isExcluded(path, excluded))
  const bytes = included.reduce((sum, [, size]) => sum + size, 0)
  return { bytes, files: included.length, excluded, fault: problem }
}

/** Whether a path lies in one of the folders that are left out. */
function isExcluded(path: string, excluded: readonly string[]): boolean {
  return excluded.includes('.') || isInAny(excluded, path)
}

/** In the order in which they are tried. */
const copyMethods = ['reflink', 'overlay', 'copy'] as const
export type CopyMethod = (typeof copyMethods)[number]

/** Free space required for a full copy, relative to its size. */
const spaceFactor = 1.2
const { COPYFILE_EXCL, COPYFILE_FICLONE_FORCE, O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants

export interface CopyOptions {
  /** The source does not change. An overlay needs this: its behaviour is undefined otherwise. */
  readonly isSourceStable: boolean
  readonly methods?: readonly CopyMethod[]
  /** Size limit for a full copy. */
  readonly maxBytes?: number
  /** Program search path. */
  readonly path?: string
}

/** A writable copy that never affects its source. */
export interface StateCopy extends Omit<CopyPlan, 'fault'> {
  readonly how: CopyMethod
  /** The folder with the copy; for `overlay` the source itself, which must only be read. */
  readonly path: string
  /** For `overlay`: what the jail needs to mount it. */
  readonly layer: { readonly upper: string; readonly work: string } | null
}

export type CopyResult =
  | { readonly tag: 'copied'; readonly copy: StateCopy }
  /** No copy method works on this host. */
  | { readonly tag: 'unavailable'; readonly why: string }

/**
 * Copies state into the new folder `into` with the first method that works. Symlinks are copied as
 * links, hard links are refused and corestores left out. A partial copy is removed. A full disk
 * gives `unavailable`; other disk errors are thrown.
 */
export async function copyState(
  from: string,
  into: string,
  options: CopyOptions
): Promise<CopyResult> {
  const plan = await planCopy(from)
  if (plan.fault !== null) return unavailable(`the state is not copied: ${plan.fault}`)
  await onDisk('make folder', into, async () => await fs.mkdir(into, { mode: 0o700 }))
  try {
    const result = await tryMethods({ from, into, plan }, options)
    if (result.tag === 'unavailable') await remove(into)
    return result
  } catch (error) {
    await remove(into)
    if (isOtaError(error, 'NO_SPACE')) return unavailable('the disk became full while copying')
    throw error
  }
}

interface Task {
  readonly from: string
  readonly into: string
  readonly plan: CopyPlan
}

async function tryMethods(task: Task, options: CopyOptions): Promise<CopyResult> {
  const reasons: string[] = []
  for (const method of options.methods ?? copyMethods) {
    const reason = await findObstacle(method, task, options)
    if (reason !== null) {
      reasons.push(`${method}: ${reason}`)
      continue
    }
    const { bytes, files, excluded } = task.plan
    const facts = { how: method, bytes, files, excluded }
    if (method === 'overlay') {
      const layer = { upper: join(task.into, 'upper'), work: join(task.into, 'work') }
      for (const folder of Object.values(layer)) await fs.mkdir(folder, { mode: 0o700 })
      return { tag: 'copied', copy: { ...facts, path: task.from, layer } }
    }
    const path = join(task.into, 'state')
    await copyTree({ ...task, into: path }, method === 'reflink' ? COPYFILE_FICLONE_FORCE : 0)
    return { tag: 'copied', copy: { ...facts, path, layer: null } }
  }
  return unavailable(`the state cannot be copied: ${reasons.join('; ')}`)
}

async function findObstacle(
  method: CopyMethod,
  task: Task,
  options: CopyOptions
): Promise<string | null> {
  const { from, into, plan } = task
  switch (method) {
    case 'reflink':
      return (await canReflink(from, into)) ? null : 'the file system does not support reflinks'
    case 'overlay':
      if (!options.isSourceStable) return 'the state is in use'
      if (plan.excluded.length > 0) return 'parts of the state are left out'
      if (!(await isOwnedByJailUser(from))) return 'the files do not belong to the jail user'
      return (await canOverlay(into, options.path)) ? null : 'overlays cannot be mounted'
    case 'copy': {
      if (plan.bytes > (options.maxBytes ?? Infinity)) {
        return `it has ${plan.bytes} bytes, at most ${options.maxBytes} are copied`
      }
      const have = await freeDiskBytes(into)
      const need = Math.ceil(plan.bytes * spaceFactor)
      if (have >= need) return null
      return `it needs ${formatSize(need)} of free disk, "${into}" has ${formatSize(have)}`
    }
    default:
      return 'unknown copy method'
  }
}

/** An overlay preserves ownership, so under root the jail user must own the source. */
async function isOwnedByJailUser(folder: string): Promise<boolean> {
  return process.getuid?.() !== 0 || (await fs.stat(folder)).uid === Number(jailUser)
}

async function copyTree({ from, into, plan }: Task, flags: number): Promise<void> {
  await walkState(from, async (found) => {
    if (isExcluded(found.path, plan.excluded) && found.path !== '') return
    const to = found.path === '' ? into : join(into, found.path)
    await onDisk('copy', to, async () => await copyEntry(found, to, flags))
  })
}

/** Folders are visited after their contents. Sockets, pipes and devices are skipped. */
async function copyEntry(
  { path, at, stats }: StateEntry,
  to: string,
  flags: number
): Promise<void> {
  if (stats.isDirectory()) {
    await fs.mkdir(to, { recursive: true, mode: 0o700 })
    await copyAttributes(to, stats)
    return
  }
  await fs.mkdir(dirname(to), { recursive: true, mode: 0o700 })
  if (stats.isSymbolicLink()) {
    const target = await unlessGone(fs.readlink(at))
    if (target !== null) await fs.symlink(target, to)
  } else if (stats.isFile()) {
    await using source = await unlessGone(fs.open(at, O_RDONLY | O_NOFOLLOW | O_NONBLOCK))
    if (source === null) return
    const opened = await source.stat()
    // The app may have replaced the file since the `lstat`.
    if (opened.nlink > 1 || !opened.isFile() || opened.uid !== stats.uid) {
      throw new OtaError('NO_PERMISSION', `state file "${path}" was replaced during the copy`)
    }
    await fs.copyFile(`/proc/self/fd/${source.fd}`, to, COPYFILE_EXCL | flags)
    await copyAttributes(to, opened)
  }
}

/** Copies the mode, and the owner when running as root. */
async function copyAttributes(to: string, { uid, gid, mode }: Stats): Promise<void> {
  if (process.getuid?.() === 0) await fs.chown(to, uid, gid)
  await fs.chmod(to, mode & 0o777)
}

async function remove(folder: string): Promise<void> {
  await fs.rm(folder, { recursive: true, force: true })
}

export function unavailable(why: string): CopyResult {
  return { tag: 'unavailable', why }
}

/** Gives a private copy of the state to the jail user. A runner's own folders keep their owners. */
export async function chownCopyForJail(copy: string, { runnerFolders }: Home): Promise<void> {
  const id = Number(jailUser)
  await walkState(copy, async ({ path }) => {
    if (!isInAny(runnerFolders, path)) await fs.lchown(join(copy, path), id, id)
  })
}
