/** What `/proc` shows of the files of one process of an app, together with its descendants. */
import { constants, existsSync, statfsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { listPidFiles, startedAt } from '../../launcher/process/pid-files.ts'
import { unlessUnreadable } from '../../system/files.ts'
import { readOpenFiles, readProc, readWrittenBytes, withDescendants } from '../../system/proc.ts'
import { findTagged } from '../../system/process-tag.ts'
import type { Home } from '../home/home.ts'
import type { DataPlaces } from './data-places.ts'

/** A lock that is held at each of these looks does not belong to one transaction. */
const lockLooks = { count: 10, everyMs: 30 }
/** ext4, XFS and Btrfs charge each write to its process. Other file systems, such as tmpfs, need not. */
const accountingFileSystems = new Set([0xef53, 0x58465342, 0x9123683e])

export interface ProcessFile {
  readonly path: string
  readonly isWritable: boolean
  readonly lock: 'shared' | 'exclusive' | null
}

export class ProcessFiles {
  /** When the process started, by the file system's clock; `Infinity` unless it runs. */
  readonly startedMs: number
  readonly #roots: readonly { readonly pid: number; readonly tag: number | undefined }[]
  readonly #places: DataPlaces
  #pids: readonly number[] | null = null
  #held: readonly ProcessFile[] | null = null

  /** `isOwn` picks its PID files: one for each instance, and for each version. */
  constructor(home: Home, places: DataPlaces, isOwn: (name: string, pid: number) => boolean) {
    const folder = join(home.run, 'pids')
    const own = listPidFiles(folder).flatMap(({ name, pid, stop }) =>
      pid !== null && isOwn(name, pid) ? [{ name, pid, tag: stop?.tag }] : []
    )
    this.#roots = own
    this.#places = places
    // An earlier version may have written what is older than the newest process.
    const starts = own.map(({ name }) => startedAt(folder, name))
    this.startedMs = own.length === 0 ? Infinity : Math.max(...starts)
  }

  get isRunning(): boolean {
    return this.#roots.length > 0
  }

  /** Those that it has open, and that may be data. */
  get held(): readonly ProcessFile[] {
    return (this.#held ??= this.#readHeld())
  }

  /** False only if it has run since that time, and has not written a byte to any disk. */
  mayHaveWritten(path: string, atMs: number): boolean {
    const type = unlessUnreadable(() => statfsSync(path).type) ?? 0
    if (atMs < this.startedMs || !accountingFileSystems.has(type)) return true
    return this.#listPids().some((pid) => readProc(`${pid}/io`) === '' || readWrittenBytes(pid) > 0)
  }

  /** Those of `files` that stay locked for a while. */
  async keepsLocked(files: readonly ProcessFile[]): Promise<readonly ProcessFile[]> {
    let kept = files
    for (let looks = 1; looks < lockLooks.count && kept.length > 0; looks++) {
      await sleep(lockLooks.everyMs)
      const now = this.#readHeld()
      kept = kept.filter(({ path, lock }) => now.some((to) => to.path === path && to.lock === lock))
    }
    return kept
  }

  #listPids(): readonly number[] {
    return (this.#pids ??= this.#roots.flatMap(({ pid, tag }) => [
      ...withDescendants(pid).union(new Set(tag === undefined ? [] : findTagged(tag)))
    ]))
  }

  #readHeld(): readonly ProcessFile[] {
    return this.#listPids()
      .flatMap(readOpenFiles)
      .flatMap(({ link, target, flags, lock }) => {
        const isWritable = (flags & (constants.O_WRONLY | constants.O_RDWR)) !== 0
        if (!isWritable && lock === null) return []
        // A deleted file has no path, and neither has one in a container's own layer.
        const path = this.#places.hostPaths(target).find((one) => isSameFile(one, link))
        return path !== undefined && this.#places.mayHoldData(path)
          ? [{ path, isWritable, lock }]
          : []
      })
  }
}

function isSameFile(path: string, link: string): boolean {
  if (!existsSync(path)) return false
  const [a, b] = [path, link].map((one) => unlessUnreadable(() => statSync(one, { bigint: true })))
  return Boolean(a && b && (a.isFile() || a.isDirectory()) && a.ino === b.ino && a.dev === b.dev)
}
