import {
  chmodSync,
  lstatSync,
  readSync,
  rmdirSync,
  statSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  unlinkSync,
  type Dirent
} from 'node:fs'
import { setImmediate as yieldToLoop } from 'node:timers/promises'
import { alloc, plain, type Bytes } from '../../core/base/bytes.ts'
import type { Disk, Stat } from '../../core/base/ports.ts'
import { MIB, SECOND } from '../../core/base/units.ts'
import { FileCloner } from './file-cloner.ts'
import { sortBytewise, unadaptedDisk, openForReading, toStat } from './disk.ts'
import { FileStamps } from './file-stamp.ts'
import { bestEffort, diskError, errnoOf, onDisk } from './system-errors.ts'
import { forPlatform } from './windows-disk.ts'
import { withFileSync } from './files.ts'

/** Reads up to this size are synchronous, which keeps the data in this core's cache. */
const shortBytes = MIB
/** How often to yield to the event loop, so that a stop signal is handled. */
const yieldMs = 10

/** Far longer than a tick of the clock that dates files. */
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
  const cloner = new FileCloner({})
  const stamps = stampClock && new FileStamps(settleMs, stampClock)
  const turn = new Turn()

  async function run<T>(action: string, path: string, call: () => T | Promise<T>): Promise<T> {
    if (turn.isOver) await turn.end()
    try {
      return call()
    } catch (cause) {
      throw diskError(action, path, cause)
    }
  }

  function stat(path: string): Stat | null {
    if (stamps === undefined) return unlessMissing(() => toStat(lstatSync(path)))
    const found = unlessMissing(() => lstatSync(path, { bigint: true }))
    if (found === null) return null
    const { type, size, mode } = toStat(found)
    return { type, size, mode, stamp: type === 'file' ? stamps.of(path, found) : undefined }
  }

  /** Leaves whatever it cannot remove to `disk.remove`, which reports errors. */
  async function removeFiles(folder: string): Promise<void> {
    let entries: readonly Dirent[] = []
    bestEffort(() => {
      chmodSync(folder, 0o700)
      entries = readdirSync(folder, { withFileTypes: true })
    })
    for (const entry of entries) {
      const path = `${folder}/${entry.name}`
      if (entry.isDirectory()) await removeFiles(path)
      else bestEffort(() => unlinkSync(path))
      if (turn.isOver) await turn.end()
    }
    bestEffort(() => rmdirSync(folder))
  }

  const blocking: Disk = {
    ...disk,
    async read(path, bytesMax) {
      if (bytesMax !== undefined) return await disk.read(path, bytesMax)
      const bytes = await run('read', path, () => unlessMissing(() => readIfShort(path)))
      return bytes === 'long' ? await disk.read(path) : bytes
    },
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
    clone: (path, from, mode) =>
      run('copy', path, () =>
        cloner.linkNow(path, from, mode)
          ? undefined
          : onDisk('copy', path, () => cloner.clone(path, from, mode))
      )
  }
  return forPlatform(blocking, process.platform)
}

/** The time for which blocking calls may keep the event loop waiting. */
export class Turn {
  #startedMs = performance.now()

  get isOver(): boolean {
    return performance.now() - this.#startedMs > yieldMs
  }

  async end(): Promise<void> {
    await yieldToLoop()
    this.#startedMs = performance.now()
  }
}

function unlessMissing<T>(call: () => T): T | null {
  try {
    return call()
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(errnoOf(error) ?? '')) return null
    throw error
  }
}

/** `long` also for a pipe or a device, which may never end. */
function readIfShort(path: string): Bytes | null | 'long' {
  const found = statSync(path, { throwIfNoEntry: false })
  if (found === undefined) return null
  return found.isFile() && found.size <= shortBytes ? plain(readFileSync(path)) : 'long'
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
