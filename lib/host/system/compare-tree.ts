/** Compares a release folder with its signed manifest. */
import { lstatSync, readdirSync, readlinkSync, type BigIntStats, type Dirent } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as yieldToEvents } from 'node:timers/promises'
import {
  entriesByPath,
  type FileEntry,
  type Manifest,
  type TreeEntry
} from '../../core/artifact/manifest.ts'
import { hashFile } from '../../core/artifact/scan.ts'
import { persistTarget } from '../../core/artifact/symlink-rules.ts'
import { alloc, equal, toChars, type Bytes } from '../../core/base/bytes.ts'
import type { Disk } from '../../core/base/ports.ts'
import { MIB } from '../../core/base/units.ts'
import { hash } from '../../core/trust/hash.ts'
import { FileStamps } from './file-stamp.ts'
import { errnoOf, onDisk } from './system-errors.ts'
import { isSqliteDatabase } from './sqlite.ts'
import { shippedPaths } from '../../core/artifact/shipped-files.ts'
import { isWithin } from '../../core/records/build-recipe.ts'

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
  /** The comparison updates it. */
  readonly intact?: IntactFiles
  /** Folders that the app may change. The copy of their shipped content is compared instead. */
  readonly writable?: readonly string[]
}

/**
 * By inode number and path in the tree, a signed hash and the stamp with which the file
 * had it. Releases that share a file through hard links therefore share its entry.
 */
export type IntactFiles = Map<string, string>

/**
 * `changed` hashes the files that are not known to be `intact`, and gives the result of `all`.
 * `recent` also skips those dated before the install. A program can set that date, so it must not
 * decide whether a file is run or deleted. `none` compares only the names and types of entries.
 */
export type Hashing = 'all' | 'changed' | 'recent' | 'none'

const cacheFolder = /(?:^|\/)(?:__pycache__|node_modules\/\.cache|\.next\/cache|tmp\/cache)(?:\/|$)/
/** Inside an unsigned folder, such as uploads, this name may be anyone's choice. */
const genericCacheFolder = /(?:^|\/)\.cache(?:\/|$)/
const pidFile = /^(?:(?:tmp|var)\/)?(?:(?:pids|run)\/)?[^/]+\.pid$/
/** A larger file has more than a process id and an address, whatever its name. */
const pidFileBytesMax = 256
const entriesPerTurn = 500
/** Longer than a tick of the clock with which the kernel dates files. */
export const fileClockTickMs = 20
/** Holds a value of `IntactFiles` while it is made. Its key has the inode, and the hash implies the size. */
const entryWords = new BigInt64Array(7)
const entryBytes = new Uint8Array(entryWords.buffer)

export async function compareTree(
  disk: Disk,
  folder: string,
  baseline: Baseline,
  hashing: Hashing
): Promise<TreeChanges> {
  const comparison = new Comparison(disk, folder, baseline, hashing)
  return await onDisk('walk', folder, async () => await comparison.run())
}

/** Whether the folder has exactly the signed entries. */
export async function isUnchanged(
  disk: Disk,
  folder: string,
  baseline: Baseline,
  hashing: Hashing
): Promise<boolean> {
  const comparison = new Comparison(disk, folder, baseline, hashing)
  return await onDisk('walk', folder, async () => await comparison.isExact())
}

class Comparison {
  readonly #disk: Disk
  readonly #folder: string
  readonly #installedMs: number
  readonly #hashing: Hashing
  readonly #intact: IntactFiles
  readonly #writable: readonly string[]
  readonly #stamps = new FileStamps(fileClockTickMs)
  readonly #signed: ReadonlyMap<string, TreeEntry>
  readonly #found: TreeEntry[] = []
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
    const { manifest, installedMs, intact = new Map<string, string>() } = baseline
    this.#intact = intact
    this.#writable = baseline.writable ?? []
    this.#disk = disk
    this.#folder = folder
    this.#installedMs = installedMs
    this.#hashing = hashing
    this.#signed = entriesByPath(manifest)
  }

  async run(): Promise<TreeChanges> {
    const changes = this.#changes
    if ((await this.#disk.stat(this.#folder))?.type === 'folder') await this.#visitSigned('')
    for (const entry of this.#writable.flatMap((path) => this.#signed.get(path) ?? [])) {
      this.#found.push(entry)
      await this.#visitSigned(entry.path)
    }
    if (this.#found.length === this.#signed.size) return changes
    const found = new Set(this.#found)
    const isLinked = (path: string) => changes.links.some((link) => path.startsWith(`${link}/`))
    for (const [path, entry] of this.#signed) {
      if (!found.has(entry) && !isLinked(path)) changes.damaged.push(path)
    }
    return changes
  }

  /** An unsigned empty folder is no change, so the entries are counted too. */
  async isExact(): Promise<boolean> {
    const changes = Object.values({ ...(await this.run()) }).flat()
    return changes.length === 0 && this.#visited === this.#signed.size
  }

  /** Awaits nothing for a file that need not be read, since that costs as much as the `lstat`. */
  async #visitSigned(folder: string): Promise<void> {
    for (const found of this.#list(folder)) {
      if (++this.#visited % entriesPerTurn === 0) await yieldToEvents()
      const path = folder === '' ? found.name : `${folder}/${found.name}`
      if (this.#writable.includes(path)) continue
      const entry = this.#signed.get(path)
      if (entry !== undefined) this.#found.push(entry)
      if (entry?.tag === 'file' && found.isFile()) {
        if (this.#hashing === 'none') continue
        const stats = lstatSync(this.#locate(path), { bigint: true })
        const isSame =
          Number(stats.size) === entry.size &&
          (this.#isKnown(entry, stats) || (await this.#hasContent(entry, stats)))
        if (!isSame) await this.#addDifferent(entry, stats)
        else if ((Number(stats.mode) & 0o6100) !== (entry.exec ? 0o100 : 0))
          this.#changes.damaged.push(path)
      } else if (this.#isPersistLink(path, found)) this.#changes.links.push(path)
      else if (entry?.tag === 'folder' && found.isDirectory()) await this.#visitSigned(path)
      else if (entry !== undefined) await this.#compareOther(entry, found)
      else if (found.isDirectory() && this.#hasWritable(path)) await this.#visitSigned(path)
      else if (genericCacheFolder.test(path)) this.#changes.caches.push(path)
      else if (await this.#hasData(path, found)) this.#changes.added.push(path)
    }
  }

  #hasWritable(folder: string): boolean {
    return this.#writable.some((path) => isWithin(path, folder))
  }

  #locate(path: string): string {
    const isCopied = this.#writable.some((folder) => isWithin(path, folder))
    return `${isCopied ? shippedPaths(this.#folder).files : this.#folder}/${path}`
  }

  #isKnown(entry: FileEntry, stats: BigIntStats): boolean {
    if (this.#hashing === 'all') return false
    if (this.#hashing === 'recent' && this.#isOld(stats)) return true
    const known = this.#intact.get(intactKey(entry, stats))
    return known !== undefined && known === this.#intactEntry(entry, stats)
  }

  #isOld({ mtimeNs }: BigIntStats): boolean {
    return Number(mtimeNs / 1_000n) / 1_000 < this.#installedMs
  }

  #intactEntry(entry: FileEntry, stats: BigIntStats): string | null {
    if (!this.#stamps.isCertain(this.#locate(entry.path), stats)) return null
    entryWords[0] = stats.dev
    entryWords[1] = stats.mtimeNs
    entryWords[2] = stats.ctimeNs
    entryBytes.set(entry.hash, 24)
    return toChars(entryBytes)
  }

  async #hasContent(entry: FileEntry, stats: BigIntStats): Promise<boolean> {
    const intact = this.#intactEntry(entry, stats)
    const file = this.#locate(entry.path)
    const { size } = entry
    const buffer = (this.#buffer ??= alloc(MIB))
    // For a small file, each further asynchronous call costs a tenth of the work.
    const found =
      size > 0 && size <= buffer.length
        ? hash([await this.#disk.readAt(file, 0, size, buffer.subarray(0, size))])
        : await hashFile(this.#disk, file, size, buffer)
    const isSame = equal(found, entry.hash)
    if (isSame && intact !== null) this.#intact.set(intactKey(entry, stats), intact)
    else this.#intact.delete(intactKey(entry, stats))
    return isSame
  }

  async #addDifferent({ path, exec }: FileEntry, stats: BigIntStats): Promise<void> {
    const { databases, modified, damaged } = this.#changes
    if (this.#isOld(stats)) damaged.push(path)
    else if (!exec && (await isSqliteDatabase(this.#disk, this.#locate(path)))) databases.push(path)
    else modified.push(path)
  }

  async #compareOther(entry: TreeEntry, found: Dirent): Promise<void> {
    const { path } = entry
    const isSameLink =
      entry.tag === 'link' &&
      found.isSymbolicLink() &&
      readlinkSync(this.#locate(path)) === entry.target
    if (isSameLink) return
    this.#changes.damaged.push(path)
    if (await this.#hasData(path, found)) this.#changes.added.push(path)
  }

  /** Sorts out what need not be kept in an unsigned entry, and tells whether anything remains. */
  async #hasData(path: string, found: Dirent): Promise<boolean> {
    if (++this.#visited % entriesPerTurn === 0) await yieldToEvents()
    const { caches, transient } = this.#changes
    if (cacheFolder.test(path)) caches.push(path)
    else if (found.isSocket() || found.isFIFO() || (found.isFile() && this.#isPidFile(path))) {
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

  #isPidFile(path: string): boolean {
    if (!pidFile.test(path)) return false
    return (lstatSync(this.#locate(path), { throwIfNoEntry: false })?.size ?? 0) <= pidFileBytesMax
  }

  #isPersistLink(path: string, found: Dirent): boolean {
    if (!found.isSymbolicLink() || path.includes('\uFFFD')) return false
    return readlinkSync(this.#locate(path)) === persistTarget(path)
  }

  /** Empty if a running app has just removed the folder. */
  #list(path: string): readonly Dirent[] {
    try {
      return readdirSync(this.#locate(path), { withFileTypes: true })
    } catch (error) {
      if (errnoOf(error) === 'ENOENT') return []
      throw error
    }
  }
}

function intactKey({ path }: FileEntry, { ino }: BigIntStats): string {
  return `${ino}/${path}`
}
