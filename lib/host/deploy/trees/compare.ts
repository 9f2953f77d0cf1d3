/** Compares a release folder with its signed manifest. */
import { lstatSync, readdirSync, readlinkSync, type Dirent } from 'node:fs'
import { dirname, join } from 'node:path'
import { setImmediate as yieldToEvents } from 'node:timers/promises'
import type { Manifest, TreeEntry } from '../../../core/artifact/manifest.ts'
import { ancestorFolders } from '../../../core/artifact/path-rules.ts'
import { hashFile } from '../../../core/artifact/scan.ts'
import { persistTarget } from '../../../core/artifact/symlink-rules.ts'
import { alloc, equal, type Bytes } from '../../../core/base/bytes.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { MIB } from '../../../core/base/units.ts'
import { onDisk } from '../../system/system-errors.ts'
import { isSqliteDatabase } from './sqlite.ts'

/** Paths are relative to the folder. */
export interface TreeChanges {
  /** Unsigned files, and the topmost unsigned folders that contain any. */
  readonly added: string[]
  /** Signed SQLite databases that were written to. */
  readonly databases: string[]
  /** Other signed files that were written to. */
  readonly modified: string[]
  /** Signed entries that are missing, or differ in another way. */
  readonly damaged: string[]
  /** Unsigned files and folders that a runtime can recreate. */
  readonly caches: string[]
  /** PID files, sockets and pipes, which mean nothing once the process has gone. */
  readonly transient: string[]
  /** Links to persistent paths. They replace whatever was signed there. */
  readonly links: string[]
}

export interface Baseline {
  readonly manifest: Manifest
  /** Files with a later modification time were written after the install. */
  readonly installedMs: number
  /** The change time at which each file was last found intact. The comparison updates it. */
  readonly intact?: Map<string, number>
}

/**
 * `recent` hashes only the files that were written after the install, and `changed` those that are
 * not known to be `intact`. No program can set a change time.
 */
export type Hashing = 'all' | 'changed' | 'recent'

const cacheFolder = /(?:^|\/)(?:__pycache__|node_modules\/\.cache|\.next\/cache|tmp\/cache)(?:\/|$)/
/** Inside an unsigned folder, such as uploads, this name may be anyone's choice. */
const genericCacheFolder = /(?:^|\/)\.cache(?:\/|$)/
const entriesPerTurn = 500

export async function compareTree(
  disk: Disk,
  folder: string,
  baseline: Baseline,
  hashing: Hashing
): Promise<TreeChanges> {
  const comparison = new Comparison(disk, folder, baseline, hashing)
  return await onDisk('walk', folder, async () => await comparison.run())
}

class Comparison {
  readonly #disk: Disk
  readonly #folder: string
  readonly #installedMs: number
  readonly #hashing: Hashing
  readonly #intact: Map<string, number>
  /** Signed entries that have not been found yet, including implied folders. */
  readonly #missing = new Map<string, TreeEntry>()
  readonly #changes: TreeChanges = {
    added: [],
    databases: [],
    modified: [],
    damaged: [],
    caches: [],
    transient: [],
    links: []
  }
  #buffer: Bytes | null = null
  #visited = 0

  constructor(disk: Disk, folder: string, baseline: Baseline, hashing: Hashing) {
    const { manifest, installedMs, intact = new Map<string, number>() } = baseline
    this.#intact = intact
    this.#disk = disk
    this.#folder = folder
    this.#installedMs = installedMs
    this.#hashing = hashing
    for (const entry of manifest.entries) {
      this.#missing.set(entry.path, entry)
      if (this.#missing.has(dirname(entry.path))) continue
      for (const path of ancestorFolders(entry.path))
        this.#missing.set(path, { tag: 'folder', path })
    }
  }

  async run(): Promise<TreeChanges> {
    const changes = this.#changes
    if ((await this.#disk.stat(this.#folder))?.type === 'folder') await this.#visitSigned('')
    const isLinked = (path: string) => changes.links.some((link) => path.startsWith(`${link}/`))
    for (const path of this.#missing.keys()) if (!isLinked(path)) changes.damaged.push(path)
    return changes
  }

  async #visitSigned(folder: string): Promise<void> {
    for (const found of this.#list(folder)) {
      if (++this.#visited % entriesPerTurn === 0) await yieldToEvents()
      const path = folder === '' ? found.name : `${folder}/${found.name}`
      const entry = this.#missing.get(path)
      this.#missing.delete(path)
      if (this.#isPersistLink(path, found)) this.#changes.links.push(path)
      else if (entry !== undefined) await this.#compare(entry, found)
      else if (genericCacheFolder.test(path)) this.#changes.caches.push(path)
      else if (await this.#hasData(path, found)) this.#changes.added.push(path)
    }
  }

  async #compare(entry: TreeEntry, found: Dirent): Promise<void> {
    const { path } = entry
    if (entry.tag === 'folder' && found.isDirectory()) return await this.#visitSigned(path)
    if (entry.tag === 'file' && found.isFile()) return await this.#compareFile(entry)
    const isSameLink =
      entry.tag === 'link' &&
      found.isSymbolicLink() &&
      readlinkSync(join(this.#folder, path)) === entry.target
    if (isSameLink) return
    this.#changes.damaged.push(path)
    if (await this.#hasData(path, found)) this.#changes.added.push(path)
  }

  async #compareFile({ path, size, hash, exec }: TreeEntry & { tag: 'file' }): Promise<void> {
    const file = `${this.#folder}/${path}`
    const stats = lstatSync(file)
    const isRecent = stats.mtimeMs >= this.#installedMs
    const isKnown =
      this.#hashing === 'changed'
        ? this.#intact.get(path) === stats.ctimeMs
        : this.#hashing === 'recent' && !isRecent
    const isSame =
      stats.size === size &&
      (isKnown ||
        equal(hash, await hashFile(this.#disk, file, size, (this.#buffer ??= alloc(MIB)))))
    if (!isSame) this.#intact.delete(path)
    else if (!isKnown) this.#intact.set(path, stats.ctimeMs)
    const { databases, modified, damaged } = this.#changes
    if (isSame) {
      if ((stats.mode & 0o6100) !== (exec ? 0o100 : 0)) damaged.push(path)
    } else if (!isRecent) damaged.push(path)
    else if (!exec && (await isSqliteDatabase(this.#disk, file))) databases.push(path)
    else modified.push(path)
  }

  /** Sorts out what need not be kept in an unsigned entry, and tells whether anything remains. */
  async #hasData(path: string, found: Dirent): Promise<boolean> {
    if (++this.#visited % entriesPerTurn === 0) await yieldToEvents()
    const { caches, transient } = this.#changes
    if (cacheFolder.test(path)) caches.push(path)
    else if (found.isSocket() || found.isFIFO() || (found.isFile() && isPidFile(path))) {
      transient.push(path)
    } else if (found.isDirectory()) {
      // A name that is not UTF-8 no longer refers to the folder once decoded.
      let hasData = path.includes('\uFFFD')
      for (const child of this.#list(path)) {
        const below = join(path, child.name)
        if (this.#isPersistLink(below, child)) this.#changes.links.push(below)
        else if (await this.#hasData(below, child)) hasData = true
      }
      return hasData
    } else return true
    return false
  }

  #isPersistLink(path: string, found: Dirent): boolean {
    if (!found.isSymbolicLink() || path.includes('\uFFFD')) return false
    return readlinkSync(join(this.#folder, path)) === persistTarget(path)
  }

  /** Empty if a running app has just removed the folder. */
  #list(path: string): readonly Dirent[] {
    const folder = join(this.#folder, path)
    const exists = lstatSync(folder, { throwIfNoEntry: false }) !== undefined
    return exists ? readdirSync(folder, { withFileTypes: true }) : []
  }
}

function isPidFile(path: string): boolean {
  return /^(?:(?:tmp|var)\/)?(?:(?:pids|run)\/)?[^/]+\.pid$/.test(path)
}
