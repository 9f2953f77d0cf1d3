import * as fs from 'node:fs/promises'
import { dirname, join } from 'node:path'
import {
  encodeManifest,
  treeDigest,
  decodeIfSigned,
  decodeManifest,
  type Manifest
} from '../../../core/artifact/manifest.ts'
import { ancestorFolders } from '../../../core/artifact/path-rules.ts'
import { hashFile, scanTree, verifyTree, type ExpectedTree } from '../../../core/artifact/scan.ts'
import { equal } from '../../../core/base/bytes.ts'
import { isOtaError, OtaError, orNull, attempt } from '../../../core/base/errors.ts'
import type { Disk, Log } from '../../../core/base/ports.ts'
import { isReleaseName } from '../../../core/records/current-pointer.ts'
import { HOUR, SECOND } from '../../../core/base/units.ts'
import { onDisk } from '../../system/system-errors.ts'
import { nullIfMissing } from '../../system/disk.ts'
import type { VerifiedTree } from '../../workers/tree-messages.ts'
import { stagedSuffix, type Home } from '../home/home.ts'
import type { RunnerSet } from '../runner/runner-set.ts'
import { moveWithJournal, walkState, whileWritable, type Owner } from '../home/walk.ts'
import {
  compareTree,
  type IntactFiles,
  type Hashing,
  type TreeChanges,
  type Baseline
} from '../../system/compare-tree.ts'
import { newRescuePath, removeEmptyFolders } from './rescue.ts'
import {
  checkWritable,
  readWritable,
  shippedPaths,
  withShippedFiles
} from '../../../core/artifact/shipped-files.ts'
import { readOtaJson } from '../spec/runspec.ts'
import {
  keepShippedFiles,
  openWritableFolders,
  removeWritableFolders
} from '../home/writable-folders.ts'

export interface InstalledTreesDeps {
  readonly disk: Disk
  readonly home: Home
  readonly log?: Log | undefined
  readonly runners: RunnerSet
  /** Null while the release's statement is missing. */
  readonly release: (name: string) => ExpectedTree | null
}

export type Inspection = TreeChanges & StoredManifest

/**
 * Verifies and removes release folders. An app that runs as root can write into its own, and
 * whatever it wrote there is kept: in place while the release is installed, then in `rescued/`.
 */
export class InstalledTrees {
  readonly manifests: ManifestStore
  readonly #deps: InstalledTreesDeps
  #intact: IntactFiles | null = null
  /** The releases whose files are all in `#intact`. */
  readonly #hashed = new Set<string>()
  /** The newest download. `isOnly` is false if others, such as the steps of a chain, preceded it. */
  #downloaded: (Omit<VerifiedTree, 'intact'> & { readonly isOnly: boolean }) | null = null

  constructor(deps: InstalledTreesDeps) {
    this.#deps = deps
    this.manifests = new ManifestStore(deps.disk, deps.home.path)
  }

  async list(): Promise<readonly string[]> {
    const { disk, home } = this.#deps
    return (await disk.list(join(home.path, 'versions'))).filter(isReleaseName)
  }

  /** Spares the files of a download from being hashed again while they are unchanged. */
  noteVerified({ intact, ...tree }: VerifiedTree): void {
    this.#downloaded = { ...tree, isOnly: this.#downloaded === null }
    for (const [file, entry] of intact) this.#intactFiles().set(file, entry)
  }

  /** Whether a start would probably read no file. The start checks every file's stamp in any case. */
  isHashed(release: string): boolean {
    return this.#hashed.has(release)
  }

  /**
   * Verifies a downloaded tree, unless the thread that unpacked it has. The tree is about to replace
   * any folder of the release.
   */
  async admit(release: string, folder: string, expected: ExpectedTree): Promise<void> {
    const { disk } = this.#deps
    const download = this.#downloaded?.folder === folder ? this.#downloaded : null
    this.#downloaded = null
    const known = download && decodeIfSigned({ ...expected, manifestBytes: download.manifestBytes })
    const manifest = known ?? (await verifyTree(disk, folder, expected))
    // Creating or deleting a hard link changes the stamp of a file in every tree that shares it.
    if (known !== null && download?.isOnly === true) this.#hashed.add(release)
    else this.#hashed.clear()
    await this.#remove(release)
    await disk.remove(shippedPaths(this.#deps.home.tree(release)).root)
    await this.manifests.save(release, { manifest, hasRun: false })
  }

  /** Returns the release's manifest, which it derives from the folder if none is stored. */
  async recordManifest(release: string): Promise<StoredManifest | null> {
    const expected = this.#deps.release(release)
    const stored = await this.manifests.load(release, expected)
    return stored ?? (expected === null ? null : await this.#recoverManifest(release, expected))
  }

  /** Null if the folder differs from the signed tree in an unknown way. */
  async inspect(release: string, hashing: Hashing): Promise<Inspection | null> {
    const { disk, home } = this.#deps
    const stored = await this.recordManifest(release)
    if (stored === null) return null
    const writable = await readWritable(disk, home.tree(release))
    const baseline = { ...stored, writable, intact: this.#intactFiles() }
    if (hashing === 'changed') this.#hashed.add(release)
    return {
      ...stored,
      writable,
      ...(await compareTree(disk, home.tree(release), baseline, hashing))
    }
  }

  /** Kept for an hour, which covers a handover and its rollback. A disk can damage files silently. */
  #intactFiles(): IntactFiles {
    const forget = (): void => {
      this.#intact = null
      this.#hashed.clear()
    }
    if (this.#intact === null) setTimeout(forget, HOUR).unref()
    return (this.#intact ??= new Map())
  }

  /**
   * Throws `HASH_MISMATCH` or `BAD_TREE` unless the release may run. Empties its caches; one that
   * is older than `startedMs` fails, because the running process may have loaded it.
   */
  async verify(release: string, startedMs = 0): Promise<void> {
    const { disk, home, log } = this.#deps
    const tree = home.tree(release)
    const found = await this.inspect(release, 'changed')
    if (found === null || !isComplete(found)) {
      throw new OtaError('HASH_MISMATCH', `"${tree}" does not have the signed tree digest`)
    }
    if (!found.hasRun && found.added.length + found.transient.length > 0) {
      throw new OtaError('BAD_TREE', `the entries of "${tree}" differ from the signed tree`)
    }
    const caches = found.caches.map((path) => join(tree, path))
    await emptyCaches(disk, caches, { startedMs, log })
  }

  /** Caches can hold unsigned code, so they are deleted before a start. */
  async removeCaches(release: string): Promise<void> {
    const { disk, home, log } = this.#deps
    const { caches = [] } = (await this.inspect(release, 'recent')) ?? {}
    const paths = caches.map((path) => join(home.tree(release), path))
    for (const path of paths) await disk.remove(path)
    const [path] = paths
    if (path !== undefined) log?.('runtime-cache-removed', { path, count: paths.length })
  }

  /** Creates the `writable` folders of a verified release. Those in use stay as they are. */
  async openWritable(release: string, user: Owner | null): Promise<void> {
    const { disk, home } = this.#deps
    const tree = home.tree(release)
    if ((await readWritable(disk, tree)).length === 0) await this.#keepShipped(release, tree)
    await openWritableFolders(disk, tree, user)
  }

  async #keepShipped(release: string, folder: string): Promise<void> {
    const { disk, home } = this.#deps
    const { writable = [] } = (await orNull(() => readOtaJson(disk, folder), 'BAD_TREE')) ?? {}
    const stored = writable.length === 0 ? null : await this.recordManifest(release)
    if (stored === null) return
    checkWritable(stored.manifest, writable)
    await keepShippedFiles(disk, home.tree(release), { ...stored, folder, writable })
  }

  /** Whether `file` has the content that the release ships at `path`. */
  async isShipped(release: string, path: string, file: string): Promise<boolean> {
    const { disk } = this.#deps
    const stored = await this.manifests.load(release, this.#deps.release(release))
    const entry = stored?.manifest.entries.find((item) => item.path === path)
    const found = await disk.stat(file)
    if (entry?.tag !== 'file' || found?.type !== 'file' || found.size !== entry.size) return false
    return equal(await hashFile(disk, file, entry.size), entry.hash)
  }

  /**
   * Prepares a repair from the verified `copy`: rescues the files that the app changed. Returns what
   * the repair must leave alone.
   */
  async prepareRepair(release: string, copy: string): Promise<Inspection | null> {
    const { disk, home, log } = this.#deps
    if ((await this.manifests.load(release, this.#deps.release(release))) === null) {
      await this.#record(release, await scanTree(disk, copy), 0)
    }
    await this.#keepShipped(release, copy)
    const found = await this.inspect(release, 'all')
    if (found?.hasRun !== true || found.modified.length === 0) return found
    const into = await newRescuePath(disk, home.path, release)
    for (const path of found.modified) {
      const [from, to] = [join(home.tree(release), path), join(into, path)]
      if ((await disk.stat(from)) === null) continue
      await disk.makeFolder(dirname(to))
      await onDisk('move', from, async () =>
        whileWritable(dirname(from), () => moveWithJournal(from, to))
      )
    }
    log?.('files-rescued', { release, path: into })
    return found
  }

  /** Removes all other releases. Returns those that remain, including any that could not be emptied. */
  async keepOnly(keep: readonly string[]): Promise<readonly string[]> {
    const remaining = [...keep]
    for (const release of await this.list()) {
      if (keep.includes(release)) continue
      const error = await attempt(() => this.#remove(release))
      if (!isOtaError(error)) continue
      this.#deps.log?.('version-not-removed', { release, message: error.message })
      remaining.push(release)
    }
    await this.manifests.keepOnly(remaining)
    return remaining
  }

  /** Deletes only what is known to be replaceable, and rescues the rest. */
  async #remove(release: string): Promise<void> {
    const { disk, home, log } = this.#deps
    const tree = home.tree(release)
    if ((await disk.stat(tree))?.type !== 'folder') return await disk.remove(tree)
    const hasRun = await this.manifests.hasRun(release)
    const found = await this.inspect(release, hasRun ? 'changed' : 'recent')
    this.#hashed.clear()
    await removeWritableFolders(disk, tree)
    if (found === null) {
      const isUnknown = this.#deps.release(release) === null
      if (isUnknown && !(await hasWritableFile(disk, tree))) return await disk.remove(tree)
    } else {
      // Until it has run, a file can have changed only through a hard link to another release.
      const changed = hasRun ? [...found.modified, ...found.databases, ...found.damaged] : []
      if (changed.length + found.added.length === 0) return await disk.remove(tree)
      await this.#deleteReplaceable(tree, found, new Set([...changed, ...found.added]))
      if ((await disk.stat(tree)) === null) return
    }
    const path = await newRescuePath(disk, home.path, release)
    await disk.chmod(tree, 0o700)
    await disk.rename(tree, path)
    log?.('files-rescued', { release, path })
  }

  async #deleteReplaceable(tree: string, found: Inspection, kept: ReadonlySet<string>) {
    const { disk } = this.#deps
    const { manifest, caches, transient, links } = found
    const replaced = new Set([...kept, ...links])
    const signed = manifest.entries
      .filter(({ tag }) => tag !== 'folder')
      .map(({ path }) => path)
      .filter((path) => ![path, ...ancestorFolders(path)].some((part) => replaced.has(part)))
    await onDisk('change the mode of', tree, async () => await makeFoldersWritable(tree))
    for (const path of [...signed, ...caches, ...transient, ...links]) {
      await disk.remove(join(tree, path))
    }
    removeEmptyFolders(tree)
  }

  /** Without a stored manifest, signed entries are recognised by being read-only. */
  async #recoverManifest(release: string, expected: ExpectedTree): Promise<StoredManifest | null> {
    const tree = this.#deps.home.tree(release)
    const disk = await withShippedFiles(this.#deps.disk, [tree])
    const list = async (folder: string): Promise<readonly string[]> => {
      const names: string[] = []
      for (const name of await disk.list(folder)) {
        const found = await disk.stat(join(folder, name))
        if (found?.type === 'link' || (found !== null && (found.mode & 0o200) === 0))
          names.push(name)
      }
      return names
    }
    for (const view of [{ ...disk, list }, disk]) {
      const manifest = await scanIfSigned(view, tree, expected)
      if (manifest !== null) return await this.#record(release, manifest, Date.now())
    }
    return null
  }

  /** A full disk must not keep the app from starting, so the manifest need not be stored. */
  async #record(release: string, manifest: Manifest, installedMs: number): Promise<StoredManifest> {
    const { log, runners } = this.#deps
    const hasRun =
      (await this.manifests.hasRun(release)) && (await runners.writesToTree(this.#deps, release))
    const stored = { manifest, hasRun, installedMs }
    const error = await attempt(() => this.manifests.save(release, stored))
    if (isOtaError(error)) log?.('manifest-not-saved', { release, message: error.message })
    return stored
  }
}

/** Whether every signed file is in place. A database that the app has used stays as it is. */
export function isComplete({ damaged, modified, databases, hasRun }: Inspection): boolean {
  return damaged.length + modified.length + (hasRun ? 0 : databases.length) === 0
}

async function scanIfSigned(
  disk: Disk,
  tree: string,
  expected: ExpectedTree
): Promise<Manifest | null> {
  try {
    const manifest = await scanTree(disk, tree)
    return equal(treeDigest(encodeManifest(manifest)), expected.treeDigest) ? manifest : null
  } catch (error) {
    if (isOtaError(error, 'BAD_TREE') || isOtaError(error, 'HASH_MISMATCH')) return null
    throw error
  }
}

/** The node's own placeholder for the packaged daemon consists of a writable `ota.json`. */
async function hasWritableFile(disk: Disk, folder: string): Promise<boolean> {
  for (const name of await disk.list(folder)) {
    const path = join(folder, name)
    const found = await disk.stat(path)
    if (found === null) return true
    if (found.type === 'file' && (found.mode & 0o200) !== 0 && name !== 'ota.json') return true
    if (found.type === 'folder' && (await hasWritableFile(disk, path))) return true
  }
  return false
}

async function makeFoldersWritable(folder: string): Promise<void> {
  await fs.chmod(folder, (await fs.lstat(folder)).mode | 0o700)
  for (const entry of await fs.readdir(folder, { withFileTypes: true })) {
    const isNamed = !entry.name.includes('\uFFFD')
    if (entry.isDirectory() && isNamed) await makeFoldersWritable(join(folder, entry.name))
  }
}

interface StoredManifest extends Baseline {
  /** Whether the release has run here, and so may have written into its folder. */
  readonly hasRun: boolean
}

const decodedMs = 20 * SECOND

/**
 * The signed manifests of installed releases, in `manifests/`. They tell a release's own files from
 * those that the app wrote. A file's name has a suffix until the release first runs.
 */
class ManifestStore {
  readonly #disk: Disk
  readonly #folder: string

  constructor(disk: Disk, home: string) {
    this.#disk = disk
    this.#folder = join(home, 'manifests')
  }

  async save(
    release: string,
    stored: Pick<StoredManifest, 'manifest' | 'hasRun'> & Partial<Baseline>
  ): Promise<void> {
    const { manifest, hasRun, installedMs } = stored
    const path = this.#path(release, hasRun)
    await this.#disk.makeFolder(this.#folder)
    await this.#disk.remove(this.#path(release, !hasRun))
    await this.#disk.writeDurable(path, encodeManifest(manifest))
    if (installedMs === undefined) return
    const time = new Date(installedMs)
    await onDisk('date', path, async () => await fs.utimes(path, time, time))
  }

  /** Null if it is missing or not the one that `expected` names. */
  async load(release: string, expected: ExpectedTree | null): Promise<StoredManifest | null> {
    const hasRun = await this.hasRun(release)
    const path = this.#path(release, hasRun)
    const bytes = await this.#disk.read(path)
    if (bytes === null) return null
    const manifest = orNull(() =>
      expected === null
        ? decodeManifest(bytes)
        : decodeIfSigned({ ...expected, manifestBytes: bytes })
    )
    // While it is referenced, the next step of an update need not decode it again.
    setTimeout(() => manifest, decodedMs).unref()
    const { mtimeMs } = await onDisk('stat', path, async () => await fs.lstat(path))
    return manifest === null ? null : { manifest, hasRun, installedMs: mtimeMs }
  }

  /** True as well for a release without a manifest, which an older version installed. */
  async hasRun(release: string): Promise<boolean> {
    return (await this.#disk.stat(this.#path(release, false))) === null
  }

  async markRun(release: string): Promise<void> {
    if (await this.hasRun(release)) return
    await this.#disk.rename(this.#path(release, false), this.#path(release, true))
    await this.#disk.syncFolder(this.#folder)
  }

  async keepOnly(releases: readonly string[]): Promise<void> {
    for (const name of await this.#disk.list(this.#folder)) {
      if (!releases.includes(name.replace(stagedSuffix, ''))) {
        await this.#disk.remove(join(this.#folder, name))
      }
    }
  }

  #path(release: string, hasRun: boolean): string {
    return join(this.#folder, hasRun ? release : `${release}${stagedSuffix}`)
  }
}

/** The launcher records a start just after the process begins to run. */
const startSlackMs = 500

/**
 * Deletes the files of caches but keeps their folders, which a running app may expect. Throws
 * `BAD_TREE` for a file older than `startedMs`: the process did not write it and may have loaded it.
 */
async function emptyCaches(
  disk: Disk,
  caches: readonly string[],
  { startedMs, log }: { readonly startedMs: number; readonly log: Log | undefined }
): Promise<void> {
  const removed: string[] = []
  const remove = async (path: string, at = path): Promise<void> => {
    const stats = await nullIfMissing(fs.lstat(at))
    if (stats === null) return
    if (stats.ctimeMs < startedMs - startSlackMs) {
      throw new OtaError('BAD_TREE', `the app started with the unsigned file "${path}"`)
    }
    await disk.remove(at)
    removed.push(path)
  }
  for (const cache of caches) {
    if ((await disk.stat(cache))?.type === 'folder') {
      await walkState(cache, async ({ path, at, stats }) => {
        if (!stats.isDirectory()) await remove(join(cache, path), at)
      })
      // Python recreates it on demand, and patches apply only to an exact tree.
      if (cache.endsWith('/__pycache__')) await disk.remove(cache)
    } else await remove(cache)
  }
  const [path] = removed
  if (path !== undefined) log?.('runtime-cache-removed', { path, count: removed.length })
}
