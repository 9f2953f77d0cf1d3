import {
  closeSync,
  linkSync,
  lstatSync,
  openSync,
  readSync,
  readdirSync,
  readlinkSync
} from 'node:fs'
import { alloc, type Bytes } from '../../base/bytes.ts'
import type { Disk } from '../../base/ports.ts'
import { MIB } from '../../base/units.ts'
import { FileCloner, type LinkCalls } from './file-cloner.ts'
import { nullIfMissing, sortBytewise, unadaptedDisk, openForReading, toStat } from './disk.ts'
import { onDisk } from './system-errors.ts'
import { forPlatform } from './windows-disk.ts'

/** Reads up to this size are synchronous, which keeps the data in this core's cache. */
const shortBytes = MIB
/** How often to yield to the event loop, so that a stop signal is handled. */
const yieldMs = 10

/**
 * A `Disk` for reading many files. Stats and small reads are synchronous, about six
 * times faster than through the thread pool. Writes behave as in `realDisk`.
 */
export function blockingDisk(): Disk {
  const disk = unadaptedDisk()
  const cloner = new FileCloner({}, names)
  let yieldedMs = performance.now()

  async function runBlocking<T>(action: string, path: string, run: () => Promise<T>): Promise<T> {
    if (performance.now() - yieldedMs > yieldMs) {
      await new Promise((resolve) => {
        setImmediate(resolve)
      })
      yieldedMs = performance.now()
    }
    return await onDisk(action, path, run)
  }

  const blocking: Disk = {
    ...disk,
    readAt: async (path, offset, size, into) =>
      size > shortBytes
        ? await disk.readAt(path, offset, size, into)
        : await runBlocking(
            'read',
            path,
            async () => await asPromise(() => readPart(path, offset, size, into))
          ),
    list: async (path) =>
      await runBlocking('list', path, async () => {
        return sortBytewise((await nullIfMissing(asPromise(() => readdirSync(path)))) ?? [])
      }),
    stat: async (path) =>
      await runBlocking('stat', path, async () => {
        const found = await nullIfMissing(names.lstat(path))
        return found === null ? null : toStat(found)
      }),
    readLink: async (path) =>
      await runBlocking(
        'read the link',
        path,
        async () => await asPromise(() => readlinkSync(path))
      ),
    clone: async (path, from, mode) =>
      await runBlocking('copy', path, async () => await cloner.clone(path, from, mode))
  }
  return forPlatform(blocking, process.platform)
}

const names: LinkCalls = {
  lstat: async (path) => await asPromise(() => lstatSync(path)),
  link: async (from, path) => await asPromise(() => linkSync(from, path))
}

/** Runs synchronously and turns a throw into a rejection. */
async function asPromise<T>(run: () => T): Promise<T> {
  return await Promise.resolve(run())
}

function readPart(path: string, offset: number, size: number, part = alloc(size)): Bytes {
  const file = openSync(path, openForReading)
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
