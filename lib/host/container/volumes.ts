/** Creates, seeds and mounts a container's volumes. */
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'
import { MINUTE } from '../../core/base/units.ts'
import { errnoOf } from '../system/system-errors.ts'
import { helperEnv } from './helper.ts'
import { findInRoot } from './image-root.ts'
import { containerPaths, runtimeFolder, volumesFolder } from './job.ts'
import type { BindMount, ContainerJob } from './job.ts'
import { findRescued } from './rescue.ts'
import { bindMount } from './syscalls.ts'
import type { ContainerUser } from './user.ts'
import { waitForLock } from '../system/file-lock.ts'
import { syncPathSync } from '../system/files.ts'

const { O_DIRECTORY, O_NOFOLLOW, O_RDONLY } = fs.constants
const seedTimeoutMs = 10 * MINUTE

interface Container {
  readonly bundle: string
  /** The image's mounted root. */
  readonly root: string
  readonly user: ContainerUser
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
  const findFiles = async (path: string) => (isApp ? await findRescued(home, path) : null)
  const rescued = await Promise.all(image.volumes.map(findFiles))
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
    const staging = join(restrictToRoot(descend(top, containerPaths.node)), 'seed')
    return [...image.volumes, containerPaths.state].map((destination, index) => {
      const parent = descend(top, dirname(destination))
      const isNew = !fs.lstatSync(join(parent, basename(destination)), { throwIfNoEntry: false })
      if (isNew) seed({ parent, destination, staging }, container, rescued[index] ?? null)
      const volume = enter(parent, basename(destination))
      if (!isNew && isEmpty(volume)) reseed({ volume, destination, staging }, container)
      const source = join(container.bundle, 'volumes', String(index))
      fs.mkdirSync(source, { recursive: true })
      bindMount(volume, source)
      return { source, destination, isWritable: isStateReadOnly !== true }
    })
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

/** A new volume appears complete or not at all. It takes over what was `rescued` from its path. */
function seed(
  { parent, destination, staging }: Record<'parent' | 'destination' | 'staging', string>,
  container: Container,
  rescued: string | null
): void {
  stage(destination, staging, container)
  if (rescued !== null) copyInto(staging, rescued)
  fs.renameSync(staging, join(parent, basename(destination)))
  syncPathSync(parent)
  if (rescued !== null) run('rm', ['-rf', '--', rescued])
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
  run('cp', ['-a', '--no-preserve=xattr,context', '--remove-destination', '-T', source, folder])
  run('sync', ['-f', folder])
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
