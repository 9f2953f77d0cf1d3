import * as fs from 'node:fs'
import { dirname } from 'node:path'
import pLimit from 'p-limit'
import type { Bytes } from '../../core/base/bytes.ts'
import type { Disk } from '../../core/base/ports.ts'
import { blockingDisk, Turn } from './blocking-disk.ts'
import { onDisk } from './system-errors.ts'
import { outputOf } from './run-bounded.ts'
import { withFileSync, syncPath } from './files.ts'

const { O_APPEND, O_CREAT, O_EXCL, O_NOFOLLOW, O_WRONLY } = fs.constants
/** For fewer files, it is not worth also flushing what other programs have written. */
const minPathsForSyncfs = 256
/** Concurrent syncs share commits of the file system's journal. */
const syncsAtOnce = 4

/** A `Disk` whose new files and folders are durable only after `flush`. */
export interface BatchDisk extends Disk {
  /** Syncs what was written, all of which must be on one file system. */
  flush(): Promise<void>
}

/**
 * A `blockingDisk` for writing many files. Syncing each file by itself, through the thread pool,
 * costs several times more than writing it. On Windows, every write is synced at once.
 */
export function batchDisk(syncFileSystem = syncfs): BatchDisk {
  const disk = blockingDisk()
  if (disk.isWindows === true) return { ...disk, flush: () => Promise.resolve() }
  const unsynced = new Set<string>()
  const turn = new Turn()
  async function run(action: string, path: string, task: () => unknown): Promise<void> {
    await onDisk(action, path, async () => await Promise.resolve(task()))
    if (turn.isOver) await turn.end()
  }
  return {
    ...disk,
    async create(path, bytes, mode) {
      unsynced.add(path)
      await run('create', path, () => write(path, O_EXCL, bytes, mode))
    },
    async append(path, bytes) {
      unsynced.add(path).add(dirname(path))
      await run('append to', path, () => write(path, O_APPEND, bytes, null))
    },
    makeFolder: (path, mode = 0o700) =>
      run('make folder', path, () => fs.mkdirSync(path, { recursive: true, mode })),
    chmod: (path, mode) => run('change the mode of', path, () => fs.chmodSync(path, mode)),
    syncFolder: (path) => run('sync', path, () => unsynced.add(path)),
    async flush() {
      const paths = [...unsynced]
      unsynced.clear()
      const [first] = paths
      if (first === undefined) return
      if (paths.length >= minPathsForSyncfs && (await syncFileSystem(first))) return
      await pLimit(syncsAtOnce).map(paths, (path) => onDisk('sync', path, () => syncPath(path)))
    }
  }
}

/** Runs `build`, which fills `folder`, and then syncs its files. Removes them if that fails. */
export async function buildFolder(
  folder: string,
  build: (disk: Disk) => Promise<unknown>
): Promise<void> {
  const disk = batchDisk()
  await build(disk)
  try {
    await disk.flush()
  } catch (error) {
    await disk.remove(folder)
    throw error
  }
}

function write(path: string, flag: number, bytes: Bytes, mode: number | null): void {
  withFileSync(path, O_WRONLY | O_CREAT | O_NOFOLLOW | flag, (file) => {
    fs.writeFileSync(file, bytes)
    if (mode !== null) fs.fchmodSync(file, mode)
  })
}

/**
 * Syncs the file system that holds `path`, for which Node has no call. Returns false if that is
 * unavailable or fails; syncing each file then reports any error.
 */
async function syncfs(path: string): Promise<boolean> {
  // Elsewhere, `sync` ignores its arguments and may return early.
  if (process.platform !== 'linux') return false
  // Node's permission model may forbid child processes.
  return (await outputOf(['/bin/sync', '-f', '--', path]).catch(() => null)) !== null
}
