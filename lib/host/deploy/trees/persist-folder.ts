import { constants, type Stats } from 'node:fs'
import * as fs from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { persistFolder, persistTarget } from '../../../core/artifact/symlink-rules.ts'
import { hashFile } from '../../../core/artifact/scan.ts'
import { equal } from '../../../core/base/bytes.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { errnoOf } from '../../system/system-errors.ts'
import { withSqliteFiles } from '../../../core/records/ota-json/state-sections.ts'
import { descriptorPath, walkState, type Owner } from '../home/walk.ts'
import { moveWithJournal, statOrNull } from './rescue.ts'
import { isSqliteDatabase } from './sqlite.ts'

const { O_DIRECTORY, O_NOFOLLOW, O_RDONLY } = constants

/** Where files come from. */
export interface Origin {
  /** Whether `file` is an unchanged file of a release, which has it at `path`. */
  readonly isShipped: (path: string, file: string) => Promise<boolean>
  /** The app replaced a link with these files, so they supersede older persistent ones. */
  readonly replaces: boolean
}

/**
 * The folder `persist/`. It belongs to the app's user, who could redirect a path in it, so it is
 * only entered through open folders and no link in it is followed.
 */
export class PersistFolder {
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
    const folder = await fs.open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW)
    try {
      if (found === null && this.#user !== null) await folder.chown(this.#user.uid, this.#user.gid)
      await use(await descriptorPath(folder.fd, path))
    } finally {
      await folder.close()
    }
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
