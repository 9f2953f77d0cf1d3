import { constants, type Stats } from 'node:fs'
import { errnoOf } from './system-errors.ts'
import { withFile } from './files.ts'
import { fs } from './release-files.ts'

/** The file system calls that can be replaced with synchronous ones. */
export interface LinkCalls {
  readonly lstat: (path: string) => Promise<Stats>
  readonly link: (from: string, path: string) => Promise<void>
}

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
  readonly #calls: LinkCalls
  /** Cached per device, because each failed attempt creates a file. */
  readonly #noReflink = new Set<number>()

  constructor({ links = true }: { readonly links?: boolean }, calls: LinkCalls = fs) {
    this.#links = links
    this.#calls = calls
  }

  async clone(path: string, from: string, mode: number): Promise<void> {
    const found = await this.#calls.lstat(from)
    if (!this.#noReflink.has(found.dev)) {
      if (await succeeds(fs.copyFile(from, path, COPYFILE_EXCL | COPYFILE_FICLONE_FORCE))) {
        await finish(path, mode)
        return
      }
      this.#noReflink.add(found.dev)
    }
    const isSame = found.isFile() && (found.mode & permissionBits) === mode
    if (
      this.#links &&
      isSame &&
      (mode & writeBits) === 0 &&
      (await succeeds(this.#calls.link(from, path)))
    ) {
      return
    }
    await fs.copyFile(from, path, COPYFILE_EXCL)
    await finish(path, mode)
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
