import { constants, linkSync, lstatSync, type Stats } from 'node:fs'
import { errnoOf } from './system-errors.ts'
import { withFile } from './files.ts'
import { fs } from './release-files.ts'

const { COPYFILE_EXCL, COPYFILE_FICLONE_FORCE, O_NOFOLLOW, O_RDONLY, O_RDWR } = constants
const permissionBits = 0o7777
const writeBits = 0o222

/** Errors that a plain copy would hit too. */
const fatalErrnos = ['EEXIST', 'ENOENT', 'ENOSPC', 'EDQUOT']

/**
 * Duplicates a verified file by reflink, hard link or copy, whichever works first. A hard link
 * shares the inode, so it is used only for a read-only file that has the wanted mode.
 */
export class FileCloner {
  readonly #links: boolean
  /** Cached per device, because each failed attempt creates a file. */
  readonly #noReflink = new Set<number>()

  constructor({ links = true }: { readonly links?: boolean }) {
    this.#links = links
  }

  async clone(path: string, from: string, mode: number): Promise<void> {
    const found = await fs.lstat(from)
    if (!this.#noReflink.has(found.dev)) {
      if (await succeeds(fs.copyFile(from, path, COPYFILE_EXCL | COPYFILE_FICLONE_FORCE))) {
        await finish(path, mode)
        return
      }
      this.#noReflink.add(found.dev)
    }
    if (this.#mayLink(found, mode) && (await succeeds(fs.link(from, path)))) return
    await fs.copyFile(from, path, COPYFILE_EXCL)
    await finish(path, mode)
  }

  /** Does at once what `clone` would do, if that is known to be a hard link. Otherwise false. */
  linkNow(path: string, from: string, mode: number): boolean {
    try {
      const found = lstatSync(from)
      if (!this.#noReflink.has(found.dev) || !this.#mayLink(found, mode)) return false
      linkSync(from, path)
      return true
    } catch {
      return false
    }
  }

  #mayLink(found: Stats, mode: number): boolean {
    const isSame = found.isFile() && (found.mode & permissionBits) === mode
    return this.#links && isSame && (mode & writeBits) === 0
  }
}

/** Returns false if the file system does not support the operation. */
async function succeeds(operation: Promise<void>): Promise<boolean> {
  try {
    await operation
    return true
  } catch (error) {
    if (fatalErrnos.includes(errnoOf(error) ?? '')) throw error
    return false
  }
}

async function finish(path: string, mode: number): Promise<void> {
  // Windows flushes only a file that is open for writing, and the copy may be read-only.
  const isWindows = process.platform === 'win32'
  if (isWindows) await fs.chmod(path, 0o600)
  await withFile(path, isWindows ? O_RDWR : O_RDONLY | O_NOFOLLOW, async (file) => {
    await file.chmod(mode)
    await file.sync()
  })
}
