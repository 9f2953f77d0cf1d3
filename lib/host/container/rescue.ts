/** Keeps what an app has written into its container outside the volumes, in the folder `rescued/`. */
import { execFile } from 'node:child_process'
import { fstatSync } from 'node:fs'
import * as fs from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { OtaError } from '../../core/base/errors.ts'
import { MIB, SECOND } from '../../core/base/units.ts'
import { loadLockAddon } from '../system/addons.ts'
import {
  isScratch,
  listFiles,
  rescuedFolder,
  rescuePrefix,
  scratchFolderOf,
  type ListedFile
} from '../system/app-files.ts'
import { isAccessible, unlessGone, unlessUnreadable, withFileSync } from '../system/files.ts'
import { isSystemError } from '../system/system-errors.ts'
import { helperEnv } from './helper.ts'
import { metacopy, writableFolder, type ContainerName } from './job.ts'

/** A file beside the writable layer of an app's container. It names the release, and dates the start. */
const startMark = 'release'
const rescuesMax = 8
const rescuedBytesMax = 1024 * MIB
/** Only the newest rescues are read, so that a container's stop takes no longer as they add up. */
const rescuesReadMax = 64
/** An entrypoint writes the configuration in `/etc` within this time, and again at each start. */
const configureMs = 30 * SECOND
/** Besides those that `scratchFolderOf` knows. */
const runtimeFolders =
  /^(?:var\/)?(?:run|lock)\/|^var\/lib\/(?:nginx|php\/sessions)\/|^(?:.*?\/)?(?:staticfiles|storage\/framework)\//
/** Event stores and queues give this name to the folder of their records. */
const appLogFolder = /^(?!var\/log\/)(?:.*\/)?logs?\/$/i
/** Left out of a rescue. Folders of the same names elsewhere stay, since they may belong to a database. */
const systemScratch = ['tmp', 'run', 'var/tmp', 'var/run', 'var/cache', 'var/log']
/** Linux's `O_PATH`, which opens no device. */
const pathOnly = 0o1000_0000

/** A container's writable layer, or what was rescued of it. */
interface Layer {
  readonly upper: string
  readonly startMs: number
}

/**
 * `data` raises the alarm. `any` file outside the usual folders for temporary files, caches and logs
 * causes a rescue, whatever its name, as does one in an `appLogFolder`. `all` includes those folders.
 */
type Wanted = 'data' | 'any' | 'all'

/** Marks a container whose files are rescued when it is removed. */
export async function markForRescue(container: ContainerName, release: string): Promise<void> {
  await fs.writeFile(join(writableFolder(container.home), container.name, startMark), release)
}

/**
 * The first few files of data that containers have written outside their volumes, as absolute paths.
 * Without any, it names the folder of the rescues once they take much space.
 */
export async function unkeptFiles(home: string, max: number): Promise<readonly string[]> {
  const rescues = await listRescues(home)
  const paths: string[] = []
  for (const layer of [...rescues, ...(await listRunning(home))])
    if (paths.length < max) paths.push(...(await findFiles(layer, 'data', { max })))
  // The limits leave the largest and the newest copy of a log.
  if (paths.length > 0 || rescues.length <= 2) return paths
  const isLarge =
    rescues.length >= rescuesReadMax || bytesOf(await measure(rescues)) > rescuedBytesMax
  return isLarge ? [join(home, rescuedFolder)] : []
}

/** Moves the writable layer of a stopped container to `rescued/`, if the app has written a file there. */
export async function rescueFiles(container: ContainerName): Promise<void> {
  const layer = await readLayer(container)
  if (layer === null || (await findFiles(layer, 'any')).length === 0) return
  await isReadable(async () => await removeNonData(layer))
  const root = join(container.home, rescuedFolder)
  const time = new Date().toISOString().replaceAll(/[-:]/g, '')
  const into = join(root, `${rescuePrefix}${time}-${container.name}`)
  // Root in a container can create set-id files, which no user of the host may reach.
  await fs.mkdir(root, { recursive: true, mode: 0o700 })
  await fs.chmod(layer.upper, 0o700)
  await runOn('mv', ['-T', layer.upper], into)
  await fs.utimes(into, new Date(), new Date(layer.startMs))
  const rescues = await measure(await listRescues(container.home))
  for (const { upper } of surplusRescues(rescues)) await removeDeep(upper)
}

/** The folder `path` of the newest rescue that has data there, or else any file; null if there is none. */
export async function findRescued(home: string, path: string): Promise<string | null> {
  return await findFolder((await listRescues(home)).toReversed(), path)
}

/** The same among the layers that are yet to be rescued. */
export async function findUnrescued(home: string, path: string): Promise<string | null> {
  return await findFolder(await listRunning(home), path)
}

async function findFolder(layers: readonly Layer[], path: string): Promise<string | null> {
  for (const wanted of ['data', 'any', 'all'] as const) {
    for (const layer of layers) {
      if (!(await isRealFolder(layer.upper, path))) continue
      if ((await findFiles(layer, wanted, { below: path })).length > 0)
        return join(layer.upper, path)
    }
  }
  return null
}

/** Unlike `fs.rm`, this handles the paths beyond Linux's length limit that a container can create. */
export async function removeDeep(path: string): Promise<void> {
  if (await isAccessible(path)) await runOn('rm', ['-rf', '--'], path)
}

async function readLayer({ home, name }: ContainerName): Promise<Layer | null> {
  const folder = join(writableFolder(home), name)
  const mark = await unlessGone(fs.stat(join(folder, startMark)))
  return mark && { upper: join(folder, 'upper'), startMs: mark.mtimeMs }
}

async function listRunning(home: string): Promise<readonly Layer[]> {
  const names = (await unlessGone(fs.readdir(writableFolder(home)))) ?? []
  const layers = await Promise.all(names.map(async (name) => await readLayer({ home, name })))
  return layers.filter((layer) => layer !== null)
}

/** Oldest first. The time of a rescue's folder is that of its container's start. */
async function listRescues(home: string): Promise<readonly Layer[]> {
  const root = join(home, rescuedFolder)
  const names = ((await unlessGone(fs.readdir(root))) ?? []).toSorted()
  const rescues: Layer[] = []
  for (const name of names.filter((one) => one.startsWith(rescuePrefix)).slice(-rescuesReadMax)) {
    const stats = await unlessGone(fs.stat(join(root, name)))
    if (stats !== null) rescues.push({ upper: join(root, name), startMs: stats.mtimeMs })
  }
  return rescues
}

/** Up to `max` files that are not empty. A layer that cannot be read may hold data. */
async function findFiles(
  { upper, startMs }: Layer,
  wanted: Wanted,
  { max = 1, below = '/' } = {}
): Promise<string[]> {
  const inLayer = (path: string): string => join(below, path).slice(1)
  const isSkipped = (path: string): boolean => {
    const folder = wanted === 'all' ? null : usualFolderOf(inLayer(path))
    return folder !== null && (wanted === 'data' || !appLogFolder.test(folder))
  }
  const isData = ({ path, stats }: ListedFile): boolean =>
    !isScratch(path) && !(inLayer(path).startsWith('etc/') && stats.ctimeMs < startMs + configureMs)
  const found: string[] = []
  const isRead = await isReadable(async () => {
    for await (const file of listFiles(join(upper, below), isSkipped)) {
      if (file.stats.size === 0 || (wanted === 'data' && !isData(file))) continue
      if (isOwnFile(file) && found.push(join(upper, below, file.path)) >= max) return
    }
  })
  return isRead || found.length > 0 ? found : [upper]
}

function usualFolderOf(path: string): string | null {
  return runtimeFolders.exec(path)?.[0] ?? scratchFolderOf(path)
}

/** False for a file of the image that has only a new owner, mode or name: its entry has no data. */
function isOwnFile({ at, stats }: ListedFile): boolean {
  return stats.isFile() && unlessUnreadable(() => withFileSync(at, pathOnly, readMark)) === null
}

/** A running container can replace a file with a link to a device of the host, which must stay closed. */
function readMark(place: number): ArrayBuffer | null {
  if (!fstatSync(place).isFile()) return null
  const path = `/proc/self/fd/${place}`
  return withFileSync(path, 'r', (fd) => loadLockAddon().getAttrSync?.(fd, metacopy) ?? null)
}

/** Also removes the devices that stand for deleted files. */
async function removeNonData({ upper }: Layer): Promise<void> {
  for (const path of systemScratch)
    if (await isRealFolder(upper, path)) await removeDeep(join(upper, path))
  for await (const file of listFiles(upper))
    if (!file.stats.isSymbolicLink() && !isOwnFile(file)) await fs.unlink(file.at)
}

/** A usual folder counts as one path. A rescue that cannot be read whole has a path of its own. */
async function measure(rescues: readonly Layer[]) {
  const measured: (Layer & { readonly sizes: RescuedSizes })[] = []
  for (const rescue of rescues) {
    const sizes = new Map<string, number>()
    const isRead = await isReadable(async () => {
      for await (const { path, stats } of listFiles(rescue.upper)) {
        const key = usualFolderOf(path) ?? path
        if (stats.isFile() && stats.size > 0) sizes.set(key, (sizes.get(key) ?? 0) + stats.size)
      }
    })
    measured.push({ ...rescue, sizes: isRead ? sizes : sizes.set(rescue.upper, 0) })
  }
  return measured
}

/** The bytes of each path in a rescue. */
type RescuedSizes = ReadonlyMap<string, number>

/**
 * The oldest of `rescues` that must go to keep the limits. A rescue stays if it has the newest or the
 * largest copy of a path: an app that has lost its files and keeps restarting must not displace them.
 */
export function surplusRescues<T extends { readonly sizes: RescuedSizes }>(
  rescues: readonly T[]
): readonly T[] {
  const [newest, largest] = [new Map<string, T>(), new Map<string, T>()]
  for (const rescue of rescues) {
    for (const [path, bytes] of rescue.sizes) {
      newest.set(path, rescue)
      if (bytes > (largest.get(path)?.sizes.get(path) ?? -1)) largest.set(path, rescue)
    }
  }
  const needed = new Set([...newest.values(), ...largest.values()])
  const surplus: T[] = []
  let bytes = bytesOf(rescues)
  for (const rescue of rescues.filter((one) => !needed.has(one))) {
    if (rescues.length - surplus.length <= rescuesMax && bytes <= rescuedBytesMax) break
    surplus.push(rescue)
    bytes -= bytesOf([rescue])
  }
  return surplus
}

function bytesOf(rescues: readonly { readonly sizes: RescuedSizes }[]): number {
  return rescues.flatMap(({ sizes }) => [...sizes.values()]).reduce((sum, size) => sum + size, 0)
}

/** A container can replace any folder with a link that leads out of its layer. */
async function isRealFolder(top: string, path: string): Promise<boolean> {
  if (path === '.' || path === '/') return true
  if (!(await isRealFolder(top, dirname(path)))) return false
  return (await unlessGone(fs.lstat(join(top, path))))?.isDirectory() === true
}

/** False after a system error. */
async function isReadable(read: () => Promise<void>): Promise<boolean> {
  try {
    await read()
    return true
  } catch (error) {
    if (!isSystemError(error)) throw error
    return false
  }
}

async function runOn(program: 'rm' | 'mv', args: readonly string[], path: string): Promise<void> {
  try {
    await promisify(execFile)(program, [...args, path], { env: helperEnv })
  } catch (cause) {
    const action = program === 'rm' ? 'remove' : "move a container's files to"
    throw new OtaError('NO_PERMISSION', `cannot ${action} "${path}"`, { cause })
  }
}
