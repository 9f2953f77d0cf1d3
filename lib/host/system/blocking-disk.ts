import {
  chmodSync,
  linkSync,
  lstatSync,
  readSync,
  readdirSync,
  readlinkSync,
  unlinkSync,
  type Dirent,
  type Stats
} from 'node:fs'
import { setImmediate as yieldToLoop } from 'node:timers/promises'
import { alloc, type Bytes } from '../../core/base/bytes.ts'
import type { Disk, Stat } from '../../core/base/ports.ts'
import { MIB, SECOND } from '../../core/base/units.ts'
import { FileCloner, type LinkCalls } from './file-cloner.ts'
import { sortBytewise, unadaptedDisk, openForReading, toStat } from './disk.ts'
import { bestEffort, diskError, errnoOf, onDisk } from './system-errors.ts'
import { forPlatform } from './windows-disk.ts'
import { withFileSync } from './files.ts'

/** Reads up to this size are synchronous, which keeps the data in this core's cache. */
const shortBytes = MIB
/** How often to yield to the event loop, so that a stop signal is handled. */
const yieldMs = 10

/** Longer than a tick of any file system clock that has fractions of a second. */
const settleMs = SECOND

export interface BlockingDiskOptions {
  /** Gives files a `stamp`. Returns the time of the clock that dates them. */
  readonly stampClock?: () => number
}

/**
 * A `Disk` for reading many files. Stats and small reads are synchronous, about six
 * times faster than through the thread pool. Writes behave as in `realDisk`.
 */
export function blockingDisk({ stampClock }: BlockingDiskOptions = {}): Disk {
  const disk = unadaptedDisk()
  const cloner = new FileCloner({}, names)
  let yieldedMs = performance.now()

  async function run<T>(action: string, path: string, call: () => T): Promise<T> {
    if (performance.now() - yieldedMs > yieldMs) {
      await yieldToLoop()
      yieldedMs = performance.now()
    }
    try {
      return call()
    } catch (cause) {
      throw diskError(action, path, cause)
    }
  }

  function stat(path: string): Stat | null {
    const found = unlessMissing(() => lstatSync(path))
    if (found === null) return null
    const { type, size, mode } = toStat(found)
    return stampClock === undefined
      ? { type, size, mode }
      : { type, size, mode, stamp: stampOf(found, stampClock()) }
  }

  /** Leaves the folders, and whatever it cannot remove, to `disk.remove`, which reports errors. */
  async function removeFiles(folder: string): Promise<void> {
    let entries: readonly Dirent[] = []
    bestEffort(() => {
      chmodSync(folder, 0o700)
      entries = readdirSync(folder, { withFileTypes: true })
    })
    for (const entry of entries) {
      const path = `${folder}/${entry.name}`
      if (entry.isDirectory()) await removeFiles(path)
      else await run('remove', path, () => bestEffort(() => unlinkSync(path)))
    }
  }

  const blocking: Disk = {
    ...disk,
    readAt: (path, offset, size, into) =>
      size > shortBytes
        ? disk.readAt(path, offset, size, into)
        : run('read', path, () => readPart(path, offset, size, into)),
    list: (path) =>
      run('list', path, () => sortBytewise(unlessMissing(() => readdirSync(path)) ?? [])),
    stat: (path) => run('stat', path, () => stat(path)),
    readLink: (path) => run('read the link', path, () => readlinkSync(path)),
    async remove(path) {
      if ((await run('remove', path, () => stat(path)))?.type === 'folder') await removeFiles(path)
      await disk.remove(path)
    },
    clone: async (path, from, mode) =>
      await run('copy', path, () => onDisk('copy', path, () => cloner.clone(path, from, mode)))
  }
  return forPlatform(blocking, process.platform)
}

/**
 * As in git's index, the change time reveals any write, because no program can set it back. It does
 * not while a second write could still fall into the same tick. Whole seconds mean a coarse clock, or
 * a file system that reports the modification time or a fixed one instead.
 */
export function stampOf(
  { dev, ino, size, mtimeMs, ctimeMs }: Pick<Stats, 'dev' | 'ino' | 'size' | 'mtimeMs' | 'ctimeMs'>,
  nowMs: number
): string | undefined {
  if (ctimeMs % SECOND === 0 || ctimeMs > nowMs - settleMs) return undefined
  return `${dev} ${ino} ${size} ${mtimeMs} ${ctimeMs}`
}

const names: LinkCalls = {
  lstat: async (path) => lstatSync(path),
  link: async (from, path) => linkSync(from, path)
}

function unlessMissing<T>(call: () => T): T | null {
  try {
    return call()
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(errnoOf(error) ?? '')) return null
    throw error
  }
}

function readPart(path: string, offset: number, size: number, part = alloc(size)): Bytes {
  return withFileSync(path, openForReading, (file) => {
    let got = 0
    while (got < size) {
      const more = readSync(file, part, got, size - got, offset + got)
      if (more === 0) break
      got += more
    }
    return part.subarray(0, got)
  })
}
