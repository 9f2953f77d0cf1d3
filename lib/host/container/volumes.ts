/** Creates, seeds and mounts a container's volumes. */
import { execFileSync, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import * as fs from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'
import { diskMarginBytes } from '../../core/base/limits.ts'
import { formatSize, MINUTE } from '../../core/base/units.ts'
import { containerPaths, volumesFolder } from '../../core/records/image/types.ts'
import { listFiles } from '../system/app-files.ts'
import { waitForLock } from '../system/file-lock.ts'
import { freeDiskBytes, isAccessible, syncPathSync, unlessGone } from '../system/files.ts'
import { errnoOf } from '../system/system-errors.ts'
import { helperEnv } from './helper.ts'
import { findInRoot, type ContainerUser } from './image-root.ts'
import { runtimeFolder, type BindMount, type ContainerJob } from './job.ts'
import { findRescued, findUnrescued, removeDeep } from './rescue.ts'
import { bindMount } from './syscalls.ts'

const blockBytes = 512

/** Throws `NO_SPACE` if the state is on another disk than the home, and cannot take those files. */
export async function checkRoomForVolumes(
  home: string,
  state: string,
  volumes: readonly string[]
): Promise<void> {
  const stats = await unlessGone(fs.promises.stat(state))
  if (stats === null || stats.dev === (await fs.promises.stat(home)).dev) return
  const sources: string[] = []
  for (const path of volumes) {
    if (await isAccessible(join(state, volumesFolder, path))) continue
    const source = (await findUnrescued(home, path)) ?? (await findRescued(home, path))
    if (source !== null) sources.push(source)
  }
  if (sources.length > 0) await requireRoomFor(sources, state)
}

/** Throws `NO_SPACE` unless a copy of the folders would leave the margin free on the disk of `into`. */
async function requireRoomFor(folders: readonly string[], into: string): Promise<void> {
  let need = diskMarginBytes
  for (const folder of folders)
    for await (const { stats } of listFiles(folder)) need += stats.blocks * blockBytes
  const have = await freeDiskBytes(into)
  if (have >= need) return
  const text = `moving the container's files into a volume needs ${formatSize(need)} of free disk, and the disk of state/live has ${formatSize(have)}`
  throw new OtaError('NO_SPACE', text)
}

const { O_DIRECTORY, O_NOFOLLOW, O_RDONLY } = fs.constants
const seedTimeoutMs = 10 * MINUTE
const copyFlags = ['-a', '--no-preserve=xattr,context', '--remove-destination', '-T']

interface Container {
  readonly bundle: string
  /** The image's mounted root. */
  readonly root: string
  readonly user: ContainerUser
}

interface Place {
  /** Of the volume on the host. */
  readonly path: string
  /** Of the volume in the container. */
  readonly destination: string
  /** Where a new volume is assembled, in a folder that only root can enter. */
  readonly staging: string
}

/** What the image has at the path of a volume. */
interface Seed {
  /** The folder to copy; null if it is missing or empty. */
  readonly content: string | null
  readonly uid: number
  readonly gid: number
  readonly mode: number
}

/**
 * Binds each volume into the bundle. The app user and running containers can replace folders with
 * symlinks, so every step goes through an open folder, and runc gets no path in the state.
 */
export async function mountVolumes(
  { home, state, isStateReadOnly, image, isApp }: ContainerJob,
  container: Container
): Promise<readonly BindMount[]> {
  if (state === null) return []
  const lock = await waitForLock(join(runtimeFolder(home), 'volumes.lock'), seedTimeoutMs)
  const opened: number[] = []
  const enter = (parent: string, name: string): string => {
    const fd = openFolder(join(parent, name))
    opened.push(fd)
    return `/proc/${process.pid}/fd/${fd}/.`
  }
  const descend = (top: string, path: string): string =>
    path.split('/').filter(Boolean).reduce(enter, top)
  try {
    // Root in a container can create set-id files, which no user of the host may reach.
    const top = restrictToRoot(enter(state, volumesFolder))
    const own = restrictToRoot(descend(top, containerPaths.node))
    const staging = join(own, 'seed')
    const mounts: BindMount[] = []
    for (const [index, destination] of [...image.volumes, containerPaths.state].entries()) {
      const parent = descend(top, dirname(destination))
      const place = { path: join(parent, basename(destination)), destination, staging }
      const isNew = await createVolume({ home, isApp }, place, container)
      const volume = enter(parent, basename(destination))
      if (!isNew && isEmpty(volume)) reseed({ volume, destination, staging }, container)
      const source = join(container.bundle, 'volumes', String(index))
      fs.mkdirSync(source, { recursive: true })
      bindMount(volume, source)
      mounts.push({ source, destination, isWritable: isStateReadOnly !== true })
    }
    return mounts
  } finally {
    for (const fd of opened) fs.closeSync(fd)
    lock.close()
  }
}

function restrictToRoot(folder: string): string {
  const { uid, gid, mode } = fs.statSync(folder)
  if (uid !== 0 || gid !== 0) fs.chownSync(folder, 0, 0)
  if ((mode & 0o7777) !== 0o700) fs.chmodSync(folder, 0o700)
  return folder
}

/** Creates the folder if it is missing. */
function openFolder(path: string): number {
  if (fs.lstatSync(path, { throwIfNoEntry: false }) === undefined) fs.mkdirSync(path, 0o755)
  try {
    return fs.openSync(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW)
  } catch (cause) {
    if (errnoOf(cause) !== 'ELOOP' && errnoOf(cause) !== 'ENOTDIR') throw cause
    const text = `"${basename(path)}" in the path of a volume is a link, or not a folder`
    throw new OtaError('NO_PERMISSION', text, { cause })
  }
}

/**
 * Returns false if the volume exists. The app's first start takes over what was rescued from its path.
 * A release command runs while the old version still has those files, so its volume is provisional.
 */
async function createVolume(
  { home, isApp }: Pick<ContainerJob, 'home'> & { readonly isApp: true | undefined },
  place: Place,
  container: Container
): Promise<boolean> {
  const { path, destination, staging } = place
  const name = createHash('sha256').update(destination).digest('hex').slice(0, 16)
  const mark = join(dirname(staging), `provisional-${name}`)
  const exists = fs.lstatSync(path, { throwIfNoEntry: false }) !== undefined
  const isOpen = !exists || fs.existsSync(mark)
  const rescued = isApp && isOpen ? await findRescued(home, destination) : null
  if (!isApp && !exists && (await findUnrescued(home, destination)) !== null)
    fs.writeFileSync(mark, '')
  if (exists && rescued !== null)
    fs.renameSync(path, join(dirname(staging), `replaced-${basename(destination)}-${Date.now()}`))
  if (isApp && isOpen) fs.rmSync(mark, { force: true })
  if (exists && rescued === null) return false
  await seed(place, container, rescued)
  return true
}

/** A new volume appears complete or not at all. */
async function seed(
  { path, destination, staging }: Place,
  container: Container,
  rescued: string | null
): Promise<void> {
  try {
    stage(destination, staging, container)
    // Links take no space, but cannot lead to another mount.
    if (rescued !== null && !tryToLink(staging, rescued)) {
      stage(destination, staging, container)
      await requireRoomFor([rescued], staging)
      copyInto(staging, rescued)
    }
    fs.renameSync(staging, path)
  } finally {
    await removeDeep(staging)
  }
  syncPathSync(dirname(path))
  if (rescued !== null) await removeDeep(rescued)
}

/** An empty volume is filled in place, because another container may have it mounted. */
function reseed(
  { volume, destination, staging }: Record<'volume' | 'destination' | 'staging', string>,
  container: Container
): void {
  const { content, uid, gid, mode } = readSeed(destination, container)
  // Otherwise nothing is written, so that the container also starts from a full or read-only home.
  if (content !== null) {
    stage(destination, staging, container)
    for (const name of fs.readdirSync(staging, 'buffer')) {
      const at = (folder: string): Buffer => Buffer.concat([Buffer.from(`${folder}/`), name])
      fs.renameSync(at(staging), at(volume))
    }
    fs.rmdirSync(staging)
  }
  // Root has access anyway, and an entrypoint may have given the folder to the app's own user.
  if (uid === 0 && container.user.uid === 0) return
  const present = fs.statSync(volume)
  if (present.uid === uid && present.gid === gid && (present.mode & 0o7777) === mode) return
  fs.chownSync(volume, uid, gid)
  fs.chmodSync(volume, mode)
}

/** If the image has no such folder, the volume belongs to the container's user. */
function readSeed(destination: string, { root, user }: Container): Seed {
  const found = findInRoot(root, destination)
  if (found?.stats.isFile() === true) {
    throw new OtaError('BAD_TREE', `the volume ${destination} is a file in the image`)
  }
  const { uid, gid, mode } = found?.stats ?? { ...user, mode: 0o755 }
  const content = found === null || isEmpty(found.path) ? null : found.path
  return { content, uid, gid, mode: mode & 0o7777 }
}

/** Copies the image's folder. */
function stage(destination: string, staging: string, container: Container): void {
  fs.rmSync(staging, { recursive: true, force: true })
  const { content, uid, gid, mode } = readSeed(destination, container)
  if (content !== null) copyInto(staging, content)
  else {
    fs.mkdirSync(staging)
    fs.chownSync(staging, uid, gid)
    fs.chmodSync(staging, mode)
  }
}

function copyInto(folder: string, source: string): void {
  run('cp', [...copyFlags, source, folder])
  run('sync', ['-f', folder])
}

function tryToLink(folder: string, source: string): boolean {
  const args = [...copyFlags, '--link', source, folder]
  if (spawnSync('cp', args, { env: helperEnv, stdio: 'ignore' }).status !== 0) return false
  run('sync', ['-f', folder])
  return true
}

function isEmpty(path: string): boolean {
  const folder = fs.opendirSync(path)
  const first = folder.readSync()
  folder.closeSync()
  return first === null
}

/** The program's own message goes to the app's log. */
function run(program: string, args: readonly string[]): void {
  try {
    execFileSync(program, args, { env: helperEnv, stdio: ['ignore', 'ignore', 'inherit'] })
  } catch (cause) {
    throw new OtaError('INTERNAL', 'cannot copy files into a volume', { cause })
  }
}
