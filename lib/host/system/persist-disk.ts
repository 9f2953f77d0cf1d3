/**
 * `persist/` may be on a disk of its own. Without that disk, it is an empty folder or a broken link,
 * on which an app would start anew. The launcher shares this file, so it uses no package.
 */
import * as fs from 'node:fs/promises'
import { dirname, join, sep } from 'node:path'
import { readOrNull, unlessGone } from './files.ts'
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
