import {
  closeSync,
  linkSync,
  lstatSync,
  openSync,
  readSync,
  readdirSync,
  readlinkSync
} from 'node:fs'
import { alloc, type Bytes } from '../base/bytes.ts'
import type { Disk } from '../base/ports.ts'
import { MIB } from '../base/units.ts'
import { Cloner, type Names } from './clone.ts'
import { absent, inOrder, realDisk, toRead, toStat } from './disk.ts'
import { onDisk } from './failure.ts'

/**
 * A window of a file at most: read here, it lies in the cache of the core that hashes it. What is
 * longer takes so long that handing it over does not matter.
 */
const shortBytes = MIB
/** After so long the loop gets a turn: a signal to stop must be heard. */
const turnMs = 10

/**
 * The machine's file system for a thread, or a process, that has nothing else to do. To look at a
 * file and to read a short one takes microseconds, and six times that where it is handed to a pool
 * of threads and waited for: with a tree of small files that is most of the work. What is written
 * is synced, several files at a time, as by `realDisk`.
 */
export function aloneDisk(): Disk {
  const disk = realDisk()
  const cloner = new Cloner({}, names)
  let turnedMs = performance.now()

  async function now<T>(deed: string, path: string, run: () => Promise<T>): Promise<T> {
    if (performance.now() - turnedMs > turnMs) {
      await new Promise((resolve) => {
        setImmediate(resolve)
      })
      turnedMs = performance.now()
    }
    return await onDisk(deed, path, run)
  }

  return {
    ...disk,
    readAt: async (path, offset, size, into) =>
      size > shortBytes
        ? await disk.readAt(path, offset, size, into)
        : await now('read', path, async () => await done(() => readPart(path, offset, size, into))),
    list: async (path) =>
      await now('list', path, async () => {
        return inOrder((await absent(done(() => readdirSync(path)))) ?? [])
      }),
    stat: async (path) =>
      await now('look at', path, async () => {
        const found = await absent(names.lstat(path))
        return found === null ? null : toStat(found)
      }),
    readLink: async (path) =>
      await now('read the link', path, async () => await done(() => readlinkSync(path))),
    clone: async (path, from, mode) =>
      await now('copy', path, async () => await cloner.clone(path, from, mode))
  }
}

const names: Names = {
  lstat: async (path) => await done(() => lstatSync(path)),
  link: async (from, path) => await done(() => linkSync(from, path))
}

/** Runs it at once; what it throws comes as of a promise. */
async function done<T>(run: () => T): Promise<T> {
  return await Promise.resolve(run())
}

function readPart(path: string, offset: number, size: number, part = alloc(size)): Bytes {
  const file = openSync(path, toRead)
  try {
    let got = 0
    while (got < size) {
      const more = readSync(file, part, got, size - got, offset + got)
      if (more === 0) break
      got += more
    }
    return part.subarray(0, got)
  } finally {
    closeSync(file)
  }
}
