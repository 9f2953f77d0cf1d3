/**
 * Whether the app's data is in place. `persist/` may be on a disk of its own, and without that disk it
 * is an empty folder or a broken link, on which an app would start anew. An operator can also replace
 * `state/live`, or link a generation to another disk. The launcher shares this file, so it uses no package.
 */
import { existsSync, lstatSync, readdirSync, readlinkSync, realpathSync } from 'node:fs'
import * as fs from 'node:fs/promises'
import { dirname, join, resolve, sep } from 'node:path'
import { readOrNull, unlessGone, unlessUnreadable } from './files.ts'
import { readProc } from './proc.ts'
import { isSystemError } from './system-errors.ts'

/** As in `symlink-rules.ts`, which the launcher does not load. */
const persistFolder = 'persist'

/** What the daemon has last seen. There is no record while `persist/` is on the home's own mount. */
export interface DiskRecord {
  readonly mount: string
  /** The installed releases that have links into the folder. */
  readonly releases: readonly string[]
  /** The sizes of a few files in it, or 0 for folders if it had no files. */
  readonly sample: Readonly<Record<string, number>>
}

export function diskRecordPath(home: string): string {
  return join(home, 'daemon', 'persist-disk.json')
}

/** Null if there is none, or it is damaged. */
export function readDiskRecord(home: string): DiskRecord | null {
  try {
    const { mount, releases, sample } = JSON.parse(String(readOrNull(diskRecordPath(home))))
    const isValid = typeof mount === 'string' && Array.isArray(releases)
    return isValid ? { mount, releases, sample: { ...sample } } : null
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof TypeError) return null
    throw error
  }
}

/** The mount point that `persist/` leads to. Null if that is the home's own, or it leads nowhere. */
export async function persistMount(home: string): Promise<string | null> {
  const folder = await unlessGone(fs.realpath(join(home, persistFolder)))
  if (folder === null) return null
  // A bind mount can have the device number of its parent.
  const listed = readProc('self/mountinfo')
    .split('\n')
    .map((line) => line.split(' ')[4]?.replaceAll(/\\([0-7]{3})/g, unescapeOctal))
  const mountOf = async (path: string): Promise<string> => {
    if (listed.includes(path) || dirname(path) === path) return path
    const [own, parent] = await Promise.all([fs.stat(path), fs.stat(dirname(path))])
    return own.dev === parent.dev ? await mountOf(dirname(path)) : path
  }
  const mount = await mountOf(folder)
  return mount === (await mountOf(await fs.realpath(home))) ? null : mount
}

/** For a command that may lack the right to enter the home. */
export async function persistMountOrNull(home: string): Promise<string | null> {
  return await persistMount(home).catch((error: unknown) => {
    if (isSystemError(error)) return null
    throw error
  })
}

function unescapeOctal(_: string, digits: string): string {
  return String.fromCodePoint(Number.parseInt(digits, 8))
}

/** Whether the recorded mount is gone, and its data with it. A disk that only fails is not missing. */
export async function isDiskMissing(home: string, record: DiskRecord): Promise<boolean> {
  try {
    const mount = await persistMount(home)
    // A link to an empty mount point leads to the file system above it.
    const isGone = mount === null || record.mount.startsWith(join(mount, sep))
    return isGone && mount !== record.mount && (await lacksData(home, record))
  } catch (error) {
    if (isSystemError(error)) return false
    throw error
  }
}

/** PID files vanish, and a running app can create an empty database, so number and size both count. */
async function lacksData(home: string, { sample }: DiskRecord): Promise<boolean> {
  let [files, bytes] = [0, 0]
  for (const [path, size] of Object.entries(sample)) {
    const found = await unlessGone(fs.lstat(join(home, persistFolder, path)))
    const weight = found !== null && 2 * found.size >= size ? -1 : 1
    files += weight
    bytes += weight * size
  }
  return files > 0 && bytes >= 0
}

export const generationName = /^\d{1,10}-\d{1,15}$/

/** Whether `value` is the name of a generation, `<schema>-<n>`. */
export function isGen(value: unknown): value is string {
  return typeof value === 'string' && generationName.test(value)
}

/** The target of a link, as an absolute path; null for anything else. */
export function linkTarget(path: string): string | null {
  return unlessUnreadable(() => resolve(dirname(path), readlinkSync(path)))
}

/** Null if the path leads nowhere. */
export function realPath(path: string): string | null {
  return unlessUnreadable(() => realpathSync(path))
}

/** Whether `live` in the folder `state` is the operator's, and does not lead to the data of `gen`. */
export function isLiveReplaced(state: string, gen: string): boolean {
  const live = join(state, 'live')
  const found = unlessUnreadable(() => lstatSync(live))
  // An empty file is a damaged link, and nobody's data.
  if (found === null || (found.isFile() && found.size === 0)) return false
  const real = realPath(live)
  if (real !== null && real === realPath(join(state, gen))) return false
  return !isGen(unlessUnreadable(() => readlinkSync(live)))
}

/** Exists once the folder that a generation links to has had data. */
export function movedMark(state: string, gen: string): string {
  return join(state, `${gen}.moved`)
}

/** Whether a generation links to a folder that is gone or has lost its data, as without its disk. */
export function lacksMovedState(state: string, gen: string): boolean {
  const target = linkTarget(join(state, gen))
  if (target === null) return false
  return realPath(target) === null || (existsSync(movedMark(state, gen)) && isBare(target))
}

/** Whether a folder is as empty as a mount point or a new disk. */
export function isBare(folder: string): boolean {
  const names = unlessUnreadable(() => readdirSync(folder))
  return names?.every((name) => name === 'lost+found') === true
}
