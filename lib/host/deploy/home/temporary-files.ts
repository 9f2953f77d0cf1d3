/** Cleans the app's `TMPDIR` by the rules that systemd-tmpfiles has for `/tmp`. */
import { constants, type Stats } from 'node:fs'
import * as fs from 'node:fs/promises'
import { uptime } from 'node:os'
import { join } from 'node:path'
import type { Clock } from '../../../core/base/ports.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { DAY, MINUTE, SECOND } from '../../../core/base/units.ts'
import { withFile } from '../../system/files.ts'
import { readProc } from '../../system/proc.ts'
import { isSystemError } from '../../system/system-errors.ts'
import { descriptorPath } from './walk.ts'

const keepMs = 10 * DAY
const firstCleaningMs = 15 * MINUTE
const folderFlags = constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW

const stickyBit = 0o1000

type IsUnused = (stats: Stats) => boolean

export class TemporaryFiles {
  readonly #clock: Clock
  readonly #folder: string
  readonly #closing = new AbortController()
  #cancel: () => void
  #cleaning: Promise<void> = Promise.resolve()

  /** Cleans after a quarter of an hour, and then daily. */
  constructor(clock: Clock, folder: string) {
    this.#clock = clock
    this.#folder = folder
    this.#cancel = this.#schedule(firstCleaningMs)
  }

  /** For when nothing runs that could use the folder. Also removes what is from before the boot. */
  async cleanUnused(uptimeMs = uptime() * SECOND): Promise<void> {
    const limitMs = this.#clock.wallMs() - Math.min(keepMs, uptimeMs)
    await this.#clean((stats) => lastUsedMs(stats) < limitMs)
  }

  /** Leaves sockets and pipes, and files that were unpacked with old times not long ago. */
  async clean(): Promise<void> {
    const limitMs = this.#clock.wallMs() - keepMs
    await this.#clean(
      (stats) =>
        !stats.isSocket() && !stats.isFIFO() && Math.max(lastUsedMs(stats), stats.ctimeMs) < limitMs
    )
  }

  async close(): Promise<void> {
    this.#cancel()
    this.#closing.abort()
    await this.#cleaning
  }

  #schedule(delayMs: number): () => void {
    return this.#clock.after(delayMs, () => {
      this.#cancel = this.#schedule(DAY)
      this.#cleaning = this.clean().catch(inBackground)
    })
  }

  async #clean(isUnused: IsUnused): Promise<void> {
    await unlessFailing(async () => await this.#cleanFolder(this.#folder, isUnused))
  }

  /** Reads through the open folder, because the app could replace any path with a link. */
  async #cleanFolder(path: string, isUnused: IsUnused): Promise<void> {
    await withFile(path, folderFlags, async (folder) => {
      const [base, { dev, ino }] = [await descriptorPath(folder.fd, path), await folder.stat()]
      const locked = lockedInodes()
      if (locked.has(ino)) return
      for (const name of await fs.readdir(base, 'buffer')) {
        if (this.#closing.signal.aborted) return
        await unlessFailing(async () => {
          const entry = Buffer.concat([Buffer.from(join(base, '/')), name])
          const stats = await fs.lstat(entry)
          const isKept = stats.isDirectory() ? stats.dev !== dev : (stats.mode & stickyBit) !== 0
          if (isKept || locked.has(stats.ino)) return
          if (stats.isDirectory()) await this.#cleanFolder(entry.toString(), isUnused)
          if (isUnused(stats)) await (stats.isDirectory() ? fs.rmdir(entry) : fs.unlink(entry))
        })
      }
    })
  }
}

/**
 * The inodes on which a process holds a lock; none outside Linux. Devices are not compared, because
 * on Btrfs and overlays the number in this list differs from that of `stat`.
 */
function lockedInodes(): ReadonlySet<number> {
  const matches = readProc('locks').matchAll(/ [\da-f]+:[\da-f]+:(\d+) /g)
  return new Set(Array.from(matches, ([, inode]) => Number(inode)))
}

/** Cleaning itself reads every folder. */
function lastUsedMs(stats: Stats): number {
  return stats.isDirectory() ? stats.mtimeMs : Math.max(stats.mtimeMs, stats.atimeMs)
}

/** An entry may be gone, not empty or protected. The next cleaning tries it again. */
async function unlessFailing(action: () => Promise<void>): Promise<void> {
  try {
    await action()
  } catch (error) {
    if (!isSystemError(error)) throw error
  }
}
