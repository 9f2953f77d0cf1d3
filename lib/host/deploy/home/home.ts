import * as fs from 'node:fs/promises'
import { lchown, readdir, statfs } from 'node:fs/promises'
import { join, dirname } from 'node:path'
import { shellQuote } from '../../../core/base/shell.ts'
import { replaceLink } from './replace-link.ts'
import { OtaError, attempt, isOtaError } from '../../../core/base/errors.ts'
import { diskMarginBytes } from '../../../core/base/limits.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { formatSize } from '../../../core/base/units.ts'
import {
  isReleaseName,
  tryDecodePointer,
  type Pointer,
  type ReleaseName
} from '../../../core/records/current-pointer.ts'
import { onDisk } from '../../system/system-errors.ts'
import { chownFolder } from '../../sandbox/privileges/safe-folders.ts'
import type { AppUser } from '../../sandbox/privileges/app-user.ts'
import { AppCommandRunner } from '../../sandbox/privileges/app-command-runner.ts'
import { runningNode } from '../../system/proc.ts'
import { bundledLibraries } from '../../sandbox/jail/node-mounts.ts'
import { outputAs } from '../../sandbox/privileges/home-access.ts'
import { Generations } from './generations.ts'
import { measureState } from './walk.ts'
import { syncPath } from '../../system/files.ts'

/** Ends the name of a manifest until its release first runs. */
export const stagedSuffix = '.staged'

/** The paths that placeholders in a start command can refer to. */
export interface AppPaths {
  readonly tree: string
  readonly state: string
  readonly config: string
  readonly tmp: string
  /** The file with the parameters in force. */
  readonly params: string
  /** Folder with a copy of the daemon's Node, if the app user cannot run the original. */
  readonly nodeFolder?: string
}

/** The disk space that an upgrade needs. */
export interface SpaceNeeded {
  /** The signed size of the new tree. */
  readonly bytes: number
  readonly entries?: number
  /** The size of the state to copy. */
  readonly state?: { readonly bytes: number; readonly entries: number }
}

/** Inodes reserved for the node's own files. */
const spareInodes = 64

/** Of `versions` in a home with private releases. */
export const closedMode = 0o710

/** Folder modes when the app runs as another user; the rest stay private. */
const sharedModes = new Map([
  ['', 0o711],
  ['versions', 0o711],
  ['state', 0o711],
  ['config', 0o755],
  ['tmp', 0o711]
])

/** The folder layout of a node's home, with installation and clean-up of versions. */
export class Home {
  readonly path: string
  readonly gens: Generations
  /** The app user, or null for the daemon's own. */
  readonly user: AppUser | null
  /** The folders in a state generation whose files keep the owners that a runner gives them. */
  readonly runnerFolders: readonly string[]
  /** Runs commands as the app user. */
  readonly commands: AppCommandRunner
  readonly #disk: Disk
  #nodeFolder: string | null = null

  constructor(
    disk: Disk,
    path: string,
    user: AppUser | null = null,
    runnerFolders: readonly string[] = []
  ) {
    this.#disk = disk
    this.path = path
    this.user = user
    this.runnerFolders = runnerFolders
    this.commands = new AppCommandRunner(user)
    this.gens = new Generations(disk, join(path, 'state'), user, runnerFolders)
  }

  get run(): string {
    return join(this.path, 'run')
  }

  /** The app's `TMPDIR`. */
  get appTemp(): string {
    return join(this.path, 'tmp', 'app')
  }

  tree(release: ReleaseName): string {
    return join(this.path, 'versions', release)
  }

  runSpec(release: ReleaseName): string {
    return join(this.path, 'versions', `${release}.run`)
  }

  /** The file with a release's effective parameters. */
  params(release: ReleaseName): string {
    return join(this.path, 'versions', `${release}.params`)
  }

  /** Where an op assembles its tree. */
  work(op: number): string {
    return join(this.path, 'tmp', String(op), 'tree')
  }

  /** Scratch folder for an op's state hooks. */
  stateWork(op: number): string {
    return join(this.path, 'tmp', `${op}-state`)
  }

  /** Copies of an upgrade that is being rehearsed. */
  snapshots(op: number): string {
    return join(this.path, 'snapshots', String(op))
  }

  /** The state that a pre-install check made. */
  rehearsed(op: number): string {
    return join(this.snapshots(op), 'made')
  }

  places(release: ReleaseName, gen: string): AppPaths {
    const { path } = this
    return {
      tree: this.tree(release),
      state: this.gens.path(gen),
      config: join(path, 'config'),
      tmp: this.appTemp,
      params: this.params(release),
      ...(this.#nodeFolder === null ? {} : { nodeFolder: this.#nodeFolder })
    }
  }

  /** Creates missing folders. Throws `NO_PERMISSION` if other users can write to the home. */
  async prepare(): Promise<void> {
    const found = await this.#disk.stat(this.path)
    if (found !== null && found.type !== 'folder') {
      throw new OtaError(
        'NO_PERMISSION',
        `the home "${this.path}" is a ${found.type}, not a folder`
      )
    }
    if (found !== null && (found.mode & 0o022) !== 0) {
      throw new OtaError('NO_PERMISSION', `the home "${this.path}" is writable by others`, {
        hint: `run: chmod -R go-w ${shellQuote(this.path)}`
      })
    }
    const { user } = this
    for (const name of ['', 'versions', 'state', 'config', 'tmp', 'tmp/app', 'run']) {
      const path = join(this.path, name)
      await this.#disk.makeFolder(path, 0o700)
      const isClosed = name === 'versions' && (await this.#disk.stat(path))?.mode === closedMode
      // The app user must be able to traverse these folders.
      if (isClosed) await this.closeVersions()
      else if (user !== null && sharedModes.has(name))
        await this.#disk.chmod(path, sharedModes.get(name) ?? 0o711)
    }
    if (user !== null) await chownFolder(this.appTemp, user)
    await this.gens.check()
    await this.provideNode()
  }

  /** Call it before `places`, unless `prepare` has run. */
  async provideNode(): Promise<void> {
    if (this.user !== null) this.#nodeFolder = await provideNode(this.path, this.user)
  }

  /** Closes the releases to all but the app's group and those whom an ACL admits, for good. */
  async closeVersions(): Promise<void> {
    const path = join(this.path, 'versions')
    const { user } = this
    if (user !== null) await onDisk('change the owner of', path, () => lchown(path, -1, user.gid))
    await this.#disk.chmod(path, closedMode)
  }

  /** Points the link `release` at a release. A file of the operator with that name stays. */
  async linkRelease(release: ReleaseName): Promise<void> {
    const [disk, path, target] = [this.#disk, join(this.path, 'release'), `versions/${release}`]
    const found = await disk.stat(path)
    const current = found?.type === 'link' ? await disk.readLink(path) : ''
    if (found !== null && (current === target || !current.startsWith('versions/'))) return
    await replaceLink(disk, path, target, join(this.path, 'tmp', 'release-link'))
  }

  /**
   * Requires space for twice the artifact (tree and tree core), 1.2 times the copied state, and 64
   * MiB, and enough inodes. Throws `NO_SPACE`.
   */
  async preflight({
    bytes,
    entries = 0,
    state = { bytes: 0, entries: 0 }
  }: SpaceNeeded): Promise<void> {
    const need = 2 * bytes + Math.ceil(1.2 * state.bytes) + diskMarginBytes
    const have = await this.#disk.freeBytes(this.path)
    if (have < need) {
      throw new OtaError(
        'NO_SPACE',
        `the install needs ${formatSize(need)} of free disk, "${this.path}" has ${formatSize(have)}`,
        { facts: { missing: need - have } }
      )
    }
    const files = entries + Math.ceil(1.2 * state.entries) + spareInodes
    const { ffree, files: all } = await onDisk('measure', this.path, () => statfs(this.path))
    // Some file systems allocate inodes on demand and report no total.
    if (all > 0 && ffree < files) {
      throw new OtaError('NO_SPACE', `the install needs ${files} files, the disk has ${ffree} left`)
    }
  }

  async stateSize(gen: string): Promise<NonNullable<SpaceNeeded['state']>> {
    return await measureState(this.gens.path(gen))
  }

  /** The stored manifest of an installed release, unchecked; null if missing or unreadable. */
  async manifestBytes(release: ReleaseName): Promise<Uint8Array | null> {
    const path = join(this.path, 'manifests', release)
    const read = (file: string) => this.#disk.read(file).catch(() => null)
    return (await read(`${path}${stagedSuffix}`)) ?? (await read(path))
  }

  /** The content of `current`; null if missing or unreadable. */
  async pointer(): Promise<Pointer | null> {
    return tryDecodePointer(await this.#disk.read(join(this.path, 'current')))
  }

  /** Frees the reserve and tries again if the disk is full, so that a rollback can be written. */
  async withReserve(action: () => Promise<void>): Promise<void> {
    if (!isOtaError(await attempt(action, 'NO_SPACE'))) return
    await this.#disk.remove(join(this.path, 'reserve'))
    await action()
  }

  /** Turns `tmp/<op>` into the read-only, durable version folder. Idempotent. */
  async place(op: number, release: ReleaseName): Promise<void> {
    const tree = this.tree(release)
    const work = this.work(op)
    if ((await this.#disk.stat(work)) !== null) {
      await this.#disk.remove(tree)
      await this.#seal(work)
      await this.#disk.rename(work, tree)
    }
    // Done last, because a read-only folder cannot be moved.
    await this.#disk.chmod(tree, 0o555)
    await this.#disk.syncFolder(tree)
    await this.#disk.syncFolder(join(this.path, 'versions'))
    await this.discard(op)
  }

  async discard(op: number): Promise<void> {
    await this.#disk.remove(join(this.path, 'tmp', String(op)))
    await this.discardGens(op)
  }

  /** Removes the unreferenced generations that an op created. */
  async discardGens(op: number): Promise<void> {
    await this.gens.discard(op, await this.pointer())
  }

  /** Removes the leftovers of finished ops. */
  async sweep(op: number | null): Promise<void> {
    for (const name of await this.#disk.list(join(this.path, 'tmp'))) {
      const stays = name === 'app' || name === String(op)
      if (!stays) await this.#disk.remove(join(this.path, 'tmp', name))
    }
    await this.#disk.remove(join(this.path, 'current.tmp'))
    await this.gens.sweep(await this.pointer())
  }

  /** Removes all versions not in `keep`, and the state that only they used. */
  async gc(keep: readonly ReleaseName[]): Promise<void> {
    const folder = join(this.path, 'versions')
    for (const name of await this.#disk.list(folder)) {
      // Any other name is the operator's.
      const release = name.replace(/\.(run|params|shipped|tmp|run\.tmp|params\.tmp)$/, '')
      if (isReleaseName(release) && !keep.includes(release))
        await this.#disk.remove(join(folder, name))
    }
    const pointer = await this.pointer()
    if (pointer?.phase !== 'committed') return
    const { gen, prev } = pointer
    const isKept = prev !== null && keep.includes(prev.release)
    await this.gens.gc(isKept ? [gen, prev.gen] : [gen])
  }

  async #seal(folder: string, isTop = true): Promise<void> {
    // Unpacking has done this already, unless the tree came another way.
    if (!isTop && (await this.#disk.stat(folder))?.mode === 0o555) return
    // Listing with types saves a system call for each file.
    const entries = await onDisk('list', folder, () => readdir(folder, { withFileTypes: true }))
    for (const entry of entries) {
      if (entry.isDirectory()) await this.#seal(join(folder, entry.name), false)
    }
    await this.#disk.syncFolder(folder)
    if (!isTop) await this.#disk.chmod(folder, 0o555)
  }
}

/**
 * Makes the daemon's Node available to the app user, who would otherwise silently get the next
 * `node` on the PATH. Returns the folder of a copy in the home, or null if none is needed.
 */
async function provideNode(home: string, user: AppUser): Promise<string | null> {
  const runs = async (node: string): Promise<boolean> =>
    (await outputAs(user, ['env', node, '--version']))?.endsWith(process.version) === true
  if (await runs(process.execPath)) return null
  const prefix = join(home, 'runtime')
  const copy = join(prefix, 'bin', 'node')
  if (await runs(copy)) return dirname(copy)
  await onDisk('copy Node to', copy, async () => {
    const temporary = join(home, 'tmp', 'node')
    await makeFolder(prefix)
    for (const { path, at } of await bundledLibraries(process.execPath)) {
      await install(path, join(prefix, at), temporary)
    }
    await install(runningNode(), copy, temporary)
  })
  if (await runs(copy)) return dirname(copy)
  const text = `[app] user "${user.name}" can run neither ${process.execPath} nor its copy ${copy}`
  throw new OtaError('CONFIG_INVALID', text, {
    hint: 'start ota-node with a Node that every user can run, for example one in /usr/local'
  })
}

/** Replaces `to` atomically with a copy that every user can run and only root can change. */
async function install(from: string, to: string, temporary: string): Promise<void> {
  await makeFolder(dirname(to))
  await fs.copyFile(from, temporary, fs.constants.COPYFILE_FICLONE)
  // copyFile keeps the owner of the original, who might be the app user.
  await fs.chown(temporary, 0, 0)
  await fs.chmod(temporary, 0o555)
  await syncPath(temporary)
  await fs.rename(temporary, to)
}

async function makeFolder(path: string): Promise<void> {
  await fs.mkdir(path, { recursive: true, mode: 0o700 })
  await fs.chmod(path, 0o755)
}
