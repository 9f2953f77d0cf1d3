import { symlinkSync } from 'node:fs'
import * as fs from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { persistTarget } from '../../../core/artifact/symlink-rules.ts'
import { isOtaError, OtaError } from '../../../core/base/errors.ts'
import type { Disk, Log } from '../../../core/base/ports.ts'
import { onDisk } from '../../system/system-errors.ts'
import { readOtaJson } from '../spec/runspec.ts'
import type { Home } from '../home/home.ts'
import type { Owner } from '../home/walk.ts'
import type { InstalledTrees } from './installed-trees.ts'
import { PersistFolder, type Origin } from './persist-folder.ts'
import {
  moveWithJournal,
  newRescuePath,
  removeEmptyFolders,
  rescuedFolder,
  statOrNull,
  whileWritable
} from './rescue.ts'

export interface PersistentPathsDeps {
  readonly disk: Disk
  readonly home: Home
  readonly trees: InstalledTrees
  readonly user?: Owner | null | undefined
  readonly log?: Log | undefined
}

const rescuedOrigin: Origin = { isShipped: async () => false, replaces: false }

/** Links the `persist` paths of releases to `persist/`, and moves existing files there. */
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
    if (!linkIfFree(tree, path)) return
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
    const none = { folders: [], files: [] }
    try {
      return (await readOtaJson(disk, home.tree(release))).persist ?? none
    } catch (error) {
      if (isOtaError(error, 'BAD_TREE')) return none
      throw error
    }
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

/** The shortest prefix of `path` that is not a real folder below `root`; null if there is none. */
function firstNonFolder(root: string, path: string): string | null {
  const names = ['.', ...path.split('/')]
  const prefixes = names.map((_, index) => join(...names.slice(0, index + 1)))
  return prefixes.find((prefix) => statOrNull(join(root, prefix))?.isDirectory() !== true) ?? null
}

function otherDiskError(source: string, target: string): OtaError {
  return new OtaError(
    'NO_PERMISSION',
    `"${source}" is in use and cannot move to another file system: stop the node and move it to "${target}"`
  )
}
