/**
 * Keeps the files that an app writes inside its release's folder (its tree) across upgrades. Each path under
 * `persist` in `ota.json` becomes a link into the shared folder `persist/`, and existing files move there. A
 * history of those paths lets a rollback find its data, although its `ota.json` does not list them.
 */

import { constants, symlinkSync, type Stats } from 'node:fs'
import * as fs from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { hashFile } from '../../../core/artifact/scan.ts'
import { readWritable } from '../../../core/artifact/shipped-files.ts'
import { persistFolder, persistTarget } from '../../../core/artifact/symlink-rules.ts'
import { equal, fromText, toText } from '../../../core/base/bytes.ts'
import { orNull, OtaError } from '../../../core/base/errors.ts'
import type { Disk, Log } from '../../../core/base/ports.ts'
import * as json from '../../../core/records/json-format.ts'
import { withSqliteFiles } from '../../../core/records/ota-json/state-sections.ts'
import { compareOrder } from '../../../core/trust/state/release-order.ts'
import { rescuedFolder } from '../../system/app-files.ts'
import { withFile } from '../../system/files.ts'
import { isSqliteDatabase } from '../../system/sqlite.ts'
import { errnoOf, onDisk } from '../../system/system-errors.ts'
import type { Home } from '../home/home.ts'
import {
  descriptorPath,
  firstNonFolder,
  isInAny,
  moveWithJournal,
  statOrNull,
  walkState,
  whileWritable,
  type Owner
} from '../home/walk.ts'
import { readOtaJson } from '../spec/runspec.ts'
import type { InstalledTrees } from './installed-trees.ts'
import { newRescuePath, removeEmptyFolders } from './rescue.ts'

const treeOrigin = json.struct({ channel: json.string, epoch: json.count, seq: json.count })
/** By path, the newest tree that has listed it. */
const historyFormat = json.record(treeOrigin)

/** The release in which a tree was first published. A rollback has the origin of its target. */
export type TreeOrigin = json.Infer<typeof treeOrigin>

export interface Declaration {
  readonly origin: TreeOrigin
  readonly paths: readonly string[]
}

/** Records the declarations, and returns the paths that a tree newer than `current` has listed. */
async function pathsPersistedSince(
  disk: Disk,
  home: string,
  current: TreeOrigin,
  declarations: readonly Declaration[]
): Promise<readonly string[]> {
  const file = join(home, 'daemon', 'persistent-paths.json')
  const bytes = await disk.read(file)
  const stored = bytes === null ? '{}' : toText(bytes)
  const history = new Map(Object.entries(json.parseOr(historyFormat, stored, () => null) ?? {}))
  for (const { origin, paths } of declarations) {
    for (const path of paths) if (!isNewer(history.get(path), origin)) history.set(path, origin)
  }
  const text = json.stringify(historyFormat, Object.fromEntries(history))
  if (text !== stored) {
    // A full disk must not keep the app from starting. The next start records them again.
    await orNull(async () => {
      await disk.makeFolder(dirname(file), 0o700)
      await disk.writeDurable(file, fromText(text))
    })
  }
  return [...history.keys()].filter((path) => isNewer(history.get(path), current)).toSorted()
}

function isNewer(origin: TreeOrigin | undefined, other: TreeOrigin): boolean {
  return origin?.channel === other.channel && compareOrder(origin, other) > 0
}

const { O_DIRECTORY, O_NOFOLLOW, O_RDONLY } = constants

/** Where files come from. */
interface Origin {
  /** Whether `file` is an unchanged file of a release, which has it at `path`. */
  readonly isShipped: (path: string, file: string) => Promise<boolean>
  /** The app replaced a link with these files, so they supersede older persistent ones. */
  readonly replaces: boolean
}

/**
 * The folder `persist/`. It belongs to the app's user, who could redirect a path in it, so it is
 * only entered through open folders and no link in it is followed.
 */
class PersistFolder {
  readonly path: string
  readonly #disk: Disk
  readonly #user: Owner | null

  constructor(disk: Disk, home: string, user: Owner | null) {
    this.path = join(home, persistFolder)
    this.#disk = disk
    this.#user = process.getuid?.() === 0 ? user : null
  }

  /** Creates a folder, and calls `use` with a safe path to it. Does nothing if it is not a folder. */
  async enter(path: string, use?: (folder: string) => Promise<void>): Promise<void> {
    if (statOrNull(this.path) === null) await fs.mkdir(this.path, { mode: 0o700 })
    // The operator may have linked it to another disk.
    const root = await fs.realpath(this.path)
    if (this.#user !== null) await fs.chown(root, this.#user.uid, this.#user.gid)
    const descend = async (folder: string, [name, ...rest]: readonly string[]): Promise<void> =>
      name === undefined
        ? await use?.(folder)
        : await this.#open(join(folder, name), async (below) => await descend(below, rest))
    await descend(root, path === '.' ? [] : path.split('/'))
  }

  /** Moves `source` to `path`, merging folders. What would overwrite other data stays behind. */
  async merge(source: string, path: string, origin: Origin): Promise<void> {
    await this.enter(dirname(path), async (folder) => {
      await this.#merge(source, join(folder, basename(path)), path, origin)
    })
  }

  /** Makes files writable by the app's user. Call it before they are moved here. */
  async grant(source: string, path: string, origin: Origin): Promise<void> {
    const grantEntry = async (at: string, name: string, stats: Stats): Promise<void> => {
      // Releases share unchanged files by hard link. A database may be open, and must keep its inode.
      const isShared = stats.isFile() && stats.nlink > 1 && (await origin.isShipped(name, at))
      if (isShared && !(await isSqliteDatabase(this.#disk, at))) await unshare(at)
      const isReadOnly = !stats.isSymbolicLink() && (stats.mode & 0o200) === 0
      if (isReadOnly) await fs.chmod(at, stats.mode | 0o200)
      if (this.#user === null) return
      const chown = stats.isDirectory() ? fs.chown : fs.lchown
      await chown(at, this.#user.uid, this.#user.gid)
    }
    if (statOrNull(source)?.isDirectory() === true) {
      await walkState(source, (entry) => grantEntry(entry.at, join(path, entry.path), entry.stats))
      return
    }
    for (const suffix of withSqliteFiles('')) {
      const stats = statOrNull(`${source}${suffix}`)
      if (stats !== null) await grantEntry(`${source}${suffix}`, `${path}${suffix}`, stats)
    }
  }

  async #merge(source: string, target: string, path: string, origin: Origin): Promise<void> {
    const [from, to] = [statOrNull(source), statOrNull(target)]
    if (from === null) return
    if (from.isSymbolicLink() && (await fs.readlink(source)) === persistTarget(path)) {
      await fs.unlink(source)
    } else if (to === null) await this.#move(source, target, path, origin)
    else if (from.isDirectory() && to.isDirectory()) {
      await fs.chmod(source, from.mode | 0o700)
      const names = await fs.readdir(source)
      const journals = new Set(names.flatMap((name) => withSqliteFiles(name).slice(1)))
      await this.#open(target, async (folder) => {
        for (const name of names.filter((item) => !journals.has(item))) {
          await this.#merge(join(source, name), join(folder, name), join(path, name), origin)
        }
      })
    } else if (from.isFile() && to.isFile() && !hasJournal(source)) {
      if ((await origin.isShipped(path, source)) || (await this.#isSame(source, target))) {
        await fs.unlink(source)
      } else if (origin.replaces && from.mtimeMs > to.mtimeMs && !hasJournal(target)) {
        // An app that could not reach its file may have begun a new one.
        if (to.size > 2 * from.size && to.dev === from.dev)
          await fs.rename(target, `${source}.earlier`)
        await this.#move(source, target, path, origin)
      }
    }
  }

  /** Files on another file system stay behind. */
  async #move(source: string, target: string, path: string, origin: Origin): Promise<void> {
    await this.grant(source, path, origin)
    try {
      moveWithJournal(source, target)
    } catch (error) {
      if (errnoOf(error) !== 'EXDEV') throw error
    }
  }

  async #isSame(a: string, b: string): Promise<boolean> {
    const [{ size }, other] = [await fs.lstat(a), await fs.lstat(b)]
    if (size !== other.size) return false
    return equal(await hashFile(this.#disk, a, size), await hashFile(this.#disk, b, size))
  }

  async #open(path: string, use: (folder: string) => Promise<void>): Promise<void> {
    const found = statOrNull(path)
    if (found === null) await fs.mkdir(path)
    else if (!found.isDirectory()) return
    await withFile(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW, async (folder) => {
      if (found === null && this.#user !== null) await folder.chown(this.#user.uid, this.#user.gid)
      await use(await descriptorPath(folder.fd, path))
    })
  }
}

function hasJournal(file: string): boolean {
  return withSqliteFiles(file).some((name) => name !== file && statOrNull(name) !== null)
}

/** Replaces a hard link with a copy. */
async function unshare(file: string): Promise<void> {
  const copy = `${file}.upswell-copy`
  await fs.chmod(dirname(file), (await fs.stat(dirname(file))).mode | 0o200)
  await fs.copyFile(file, copy)
  await fs.rename(copy, file)
}

export interface PersistentPathsDeps {
  readonly disk: Disk
  readonly home: Home
  readonly trees: InstalledTrees
  readonly release: (name: string) => { readonly origin?: TreeOrigin } | null
  readonly user?: Owner | null | undefined
  readonly log?: Log | undefined
}

const rescuedOrigin: Origin = { isShipped: async () => false, replaces: false }

export class PersistentPaths {
  readonly #deps: PersistentPathsDeps
  readonly #folder: PersistFolder

  constructor(deps: PersistentPathsDeps) {
    this.#deps = deps
    this.#folder = new PersistFolder(deps.disk, deps.home.path, deps.user ?? null)
  }

  /** The persistent folders and files of a release; none if its `ota.json` is damaged. */
  async declaredBy(release: string): Promise<readonly string[]> {
    const { folders, files } = await this.#read(release)
    return [...folders, ...files]
  }

  /** Whether the release lists a path, or is a rollback to a tree before one was listed. */
  async isUsedBy(release: string): Promise<boolean> {
    if ((await this.declaredBy(release)).length > 0) return true
    const { disk, home, release: factsOf } = this.#deps
    const origin = factsOf(release)?.origin
    return (
      origin !== undefined && (await pathsPersistedSince(disk, home.path, origin, [])).length > 0
    )
  }

  /** Adds the links to a staged release, for its shadow. Moves no data. */
  async link(release: string): Promise<void> {
    const tree = this.#deps.home.tree(release)
    for (const path of await this.declaredBy(release)) {
      await onDisk('link', join(tree, path), async () => linkIfFree(tree, path))
    }
  }

  /**
   * Prepares a release to run. An upgrade also links the other installed releases, so that the old
   * version shares the files during the handover and after a rollback.
   */
  async adopt(release: string, { isUpgrade }: { readonly isUpgrade: boolean }): Promise<void> {
    await this.#linkLaterPaths(release)
    const { folders, files } = await this.#read(release)
    if (folders.length + files.length === 0) return
    const others = await this.#othersThatRan(release)
    for (const path of [...folders, ...files]) {
      await onDisk('persist', join(this.#folder.path, path), async () => {
        for (const other of others) {
          const isDeclared = (await this.declaredBy(other)).includes(path)
          if (isUpgrade || isDeclared) await this.#adoptFromTree(other, path, isDeclared)
        }
        if (isUpgrade) await this.#adoptRescued(path)
        await this.#adoptFromTree(release, path, true)
        await this.#folder.enter(folders.includes(path) ? path : dirname(path))
      })
    }
  }

  /**
   * A rollback installs an earlier tree again, whose `ota.json` may lack a path that `persist` has
   * moved since. That version expects its data there all the same.
   */
  async #linkLaterPaths(release: string): Promise<void> {
    const { disk, home, trees, release: factsOf } = this.#deps
    const current = factsOf(release)?.origin
    const own = await this.declaredBy(release)
    if (current === undefined || (own.length === 0 && statOrNull(this.#folder.path) === null))
      return
    const declarations = new Map<string, Declaration>([[release, { origin: current, paths: own }]])
    for (const other of await this.#othersThatRan(release)) {
      const origin = factsOf(other)?.origin
      if (origin) declarations.set(other, { origin, paths: await this.declaredBy(other) })
    }
    const later = await pathsPersistedSince(disk, home.path, current, [...declarations.values()])
    // Files that the release has written in the meantime are in use, and stay.
    const hasRun = await trees.manifests.hasRun(release)
    for (const path of later.filter((one) => !isInAny(own, one))) {
      const target = join(this.#folder.path, path)
      await onDisk('persist', target, async () => {
        for (const [other, { paths }] of declarations) {
          if (paths.includes(path)) await this.#adoptFromTree(other, path, true)
        }
        if ((await disk.stat(target)) === null) return
        if (hasRun && (await disk.stat(join(home.tree(release), path))) !== null) return
        await this.#adoptFromTree(release, path, false)
      })
    }
  }

  /** The running release comes first, because its files win a conflict. */
  async #othersThatRan(release: string): Promise<readonly string[]> {
    const { home, trees } = this.#deps
    const pointer = await home.pointer()
    const installed = await trees.list()
    const others: string[] = []
    for (const name of new Set([pointer?.release, pointer?.prev?.release, ...installed])) {
      if (name === undefined || name === release || !installed.includes(name)) continue
      if (!(await trees.manifests.hasRun(name))) continue
      // Without a stored manifest, the folder could not be verified once files have moved out.
      await trees.recordManifest(name)
      others.push(name)
    }
    return others
  }

  async #adoptFromTree(release: string, path: string, isDeclared: boolean): Promise<void> {
    const { disk, home, trees, log } = this.#deps
    const tree = home.tree(release)
    const source = join(tree, path)
    // A writable folder holds the caches of its own build.
    if (isInAny(await readWritable(disk, tree), path) || !linkIfFree(tree, path)) return
    const origin: Origin = {
      isShipped: async (name, file) => await trees.isShipped(release, name, file),
      replaces: isDeclared
    }
    const replaceWithLink = (to: string): void =>
      whileWritable(dirname(source), () => {
        moveWithJournal(source, to)
        symlinkSync(persistTarget(path), source)
      })
    await this.#folder.enter(dirname(path), async (folder) => {
      const target = join(folder, basename(path))
      const isSameDisk =
        (statOrNull(target) ?? (await fs.stat(folder))).dev === statOrNull(source)?.dev
      if (!isSameDisk && (await trees.manifests.hasRun(release))) {
        throw otherDiskError(source, join(this.#folder.path, path))
      }
      if (!isSameDisk || statOrNull(target) !== null) return
      await this.#folder.grant(source, path, origin)
      replaceWithLink(target)
    })
    if (statOrNull(source)?.isSymbolicLink() !== true) {
      const rescue = await newRescuePath(disk, home.path, release)
      await disk.makeFolder(dirname(join(rescue, path)))
      replaceWithLink(join(rescue, path))
      await this.#folder.merge(join(rescue, path), path, origin)
      removeEmptyFolders(rescue)
    }
    log?.('files-adopted', { release, path })
  }

  /** The most recently rescued files come first. */
  async #adoptRescued(path: string): Promise<void> {
    const { disk, home } = this.#deps
    const root = join(home.path, rescuedFolder)
    const folders = (await disk.list(root))
      .map((name) => join(root, name))
      .filter((folder) => firstNonFolder(folder, dirname(path)) === null)
      .map((folder) => ({ folder, ms: statOrNull(join(folder, path))?.mtimeMs ?? null }))
      .filter(({ ms }) => ms !== null)
      .toSorted((a, b) => Number(b.ms) - Number(a.ms))
    for (const { folder } of folders) {
      await this.#folder.merge(join(folder, path), path, rescuedOrigin)
      removeEmptyFolders(folder)
    }
  }

  async #read(release: string): Promise<{ folders: readonly string[]; files: readonly string[] }> {
    const { disk, home } = this.#deps
    const ota = await orNull(() => readOtaJson(disk, home.tree(release)), 'BAD_TREE')
    return ota?.persist ?? { folders: [], files: [] }
  }
}

/**
 * Links `path`, or its topmost missing parent, so that the tree gains no folder. Returns true if a
 * file or folder is at `path` instead.
 */
function linkIfFree(tree: string, path: string): boolean {
  const end = firstNonFolder(tree, path)
  if (end === null) return true
  const at = join(tree, end)
  const found = statOrNull(at)
  if (found === null) whileWritable(dirname(at), () => symlinkSync(persistTarget(end), at))
  return end === path && found?.isFile() === true
}

function otherDiskError(source: string, target: string): OtaError {
  return new OtaError(
    'NO_PERMISSION',
    `"${source}" is in use and cannot move to another file system: stop the node and move it to "${target}"`
  )
}
