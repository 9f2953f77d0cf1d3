/** Keeps what an app has written into its container outside the volumes, in the folder `rescued/`. */
import { execFile } from 'node:child_process'
import * as fs from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { OtaError } from '../../core/base/errors.ts'
import { MIB, SECOND } from '../../core/base/units.ts'
import {
  isScratch,
  listFiles,
  rescuedFolder,
  rescuePrefix,
  type ListedFile
} from '../system/app-files.ts'
import { isAccessible, unlessGone } from '../system/files.ts'
import { isSystemError } from '../system/system-errors.ts'
import { helperEnv } from './helper.ts'
import { writableFolder, type ContainerName } from './job.ts'

/** A file beside the writable layer of an app's container. It names the release, and dates the start. */
const startMark = 'release'
const rescuesMax = 8
const rescuedBytesMax = 1024 * MIB
/** An entrypoint writes the configuration in `/etc` within this time, and again at each start. */
const configureMs = 30 * SECOND
/** Besides those that `isScratch` knows by their name. */
const runtimeFolders =
  /^(?:var\/)?(?:run|lock)\/|^var\/lib\/(?:nginx|php\/sessions)\/|(?:^|\/)(?:staticfiles|storage\/framework)\//
/** Left out of a rescue. Other logs stay, since they may belong to a database. */
const systemScratch = ['tmp', 'run', 'var/tmp', 'var/run', 'var/cache', 'var/log']

interface Layer {
  readonly upper: string
  /** The image's files; null once the layer has been rescued. */
  readonly lower: string | null
  readonly startMs: number
}

/** Marks a container whose files are rescued when it is removed. */
export async function markForRescue(container: ContainerName, release: string): Promise<void> {
  await fs.writeFile(join(writableFolder(container.home), container.name, startMark), release)
}

/** The first few files of data that containers have written outside their volumes, as absolute paths. */
export async function unkeptFiles(home: string, max: number): Promise<readonly string[]> {
  const names = (await unlessGone(fs.readdir(writableFolder(home)))) ?? []
  const running = await Promise.all(names.map(async (name) => await readLayer({ home, name })))
  const rescued = (await listRescues(home)).map((upper) => ({ upper, lower: null, startMs: 0 }))
  const paths: string[] = []
  for (const layer of [...rescued, ...running])
    if (layer !== null && paths.length < max) paths.push(...(await findData(layer, max)))
  return paths
}

/** Moves the writable layer of a stopped container to `rescued/`, if the app has written data there. */
export async function rescueFiles(container: ContainerName): Promise<void> {
  const layer = await readLayer(container)
  if (layer === null || (await findData(layer, 1)).length === 0) return
  await unlessUnreadable(async () => await removeNonData(layer))
  const root = join(container.home, rescuedFolder)
  const time = new Date().toISOString().replaceAll(/[-:]/g, '')
  const into = join(root, `${rescuePrefix}${time}-${container.name}`)
  // Root in a container can create set-id files, which no user of the host may reach.
  await fs.mkdir(root, { recursive: true, mode: 0o700 })
  await fs.chmod(layer.upper, 0o700)
  await runOn('mv', ['-T', layer.upper], into)
  await limitRescues(container.home, into)
}

/** The folder `path` of the newest container whose rescued files include it; null if there is none. */
export async function findRescued(home: string, path: string): Promise<string | null> {
  for (const rescue of (await listRescues(home)).toReversed())
    if (await isRealFolder(rescue, path)) return join(rescue, path)
  return null
}

/** Unlike `fs.rm`, this handles the paths beyond Linux's length limit that a container can create. */
export async function removeDeep(path: string): Promise<void> {
  if (await isAccessible(path)) await runOn('rm', ['-rf', '--'], path)
}

async function readLayer({ home, name }: ContainerName): Promise<Layer | null> {
  const folder = join(writableFolder(home), name)
  const mark = await unlessGone(fs.stat(join(folder, startMark)))
  if (mark === null) return null
  const release = (await unlessGone(fs.readFile(join(folder, startMark), 'utf8'))) ?? ''
  const lower = join(home, 'versions', release, 'rootfs')
  return { upper: join(folder, 'upper'), lower, startMs: mark.mtimeMs }
}

/** A layer that cannot be read may hold data. */
async function findData(layer: Layer, max: number): Promise<string[]> {
  const found: string[] = []
  const isRead = await unlessUnreadable(async () => {
    for await (const file of listFiles(layer.upper, isTemporary)) {
      if (file.stats.size === 0 || !(await isOwnFile(layer, file))) continue
      if (found.push(join(layer.upper, file.path)) >= max) return
    }
  })
  return isRead || found.length > 0 ? found : [layer.upper]
}

function isTemporary(path: string): boolean {
  return isScratch(path) || runtimeFolders.test(path)
}

/** Whether the entry is a file whose content the next start would lack. */
async function isOwnFile({ lower, startMs }: Layer, { path, stats }: ListedFile): Promise<boolean> {
  if (!stats.isFile() || (path.startsWith('etc/') && stats.ctimeMs < startMs + configureMs))
    return false
  // After a change of owner or mode, the layer has an entry of the same size and time, without data.
  const mayBeEmpty = stats.mtimeMs < startMs || stats.blocks === 0
  if (lower === null || !mayBeEmpty) return true
  const shipped = await fs.lstat(join(lower, path)).catch(() => null)
  return shipped?.isFile() !== true || shipped.size !== stats.size
}

/** Also removes the devices that stand for deleted files. */
async function removeNonData(layer: Layer): Promise<void> {
  for (const path of systemScratch)
    if (await isRealFolder(layer.upper, path)) await removeDeep(join(layer.upper, path))
  for await (const file of listFiles(layer.upper))
    if (!file.stats.isSymbolicLink() && !(await isOwnFile(layer, file))) await fs.unlink(file.at)
}

/**
 * Removes the smallest first: an app that has lost its files and keeps restarting must not displace
 * them. The largest and the newest always stay.
 */
async function limitRescues(home: string, newest: string): Promise<void> {
  const rescues: { readonly path: string; readonly bytes: number }[] = []
  for (const path of await listRescues(home)) {
    let bytes = 0
    await unlessUnreadable(async () => {
      for await (const { stats } of listFiles(path)) bytes += stats.size
    })
    rescues.push({ path, bytes })
  }
  const [largest, ...others] = rescues.toSorted((a, b) => b.bytes - a.bytes)
  const always = rescues.filter((one) => one === largest || one.path === newest)
  let [count, total] = [always.length, always.reduce((sum, { bytes }) => sum + bytes, 0)]
  for (const { path, bytes } of others.filter((one) => !always.includes(one))) {
    count += 1
    total += bytes
    if (count > rescuesMax || total > rescuedBytesMax) await removeDeep(path)
  }
}

/** Oldest first. */
async function listRescues(home: string): Promise<readonly string[]> {
  const root = join(home, rescuedFolder)
  const names = ((await unlessGone(fs.readdir(root))) ?? []).toSorted()
  return names.filter((name) => name.startsWith(rescuePrefix)).map((name) => join(root, name))
}

/** A container can replace any folder with a link that leads out of its layer. */
async function isRealFolder(top: string, path: string): Promise<boolean> {
  if (path === '.' || path === '/') return true
  if (!(await isRealFolder(top, dirname(path)))) return false
  return (await unlessGone(fs.lstat(join(top, path))))?.isDirectory() === true
}

/** False after a system error. */
async function unlessUnreadable(read: () => Promise<void>): Promise<boolean> {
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
