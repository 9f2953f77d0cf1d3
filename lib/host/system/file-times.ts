/**
 * Keeps the modification time behind each path from going backwards when one tree replaces another.
 * Web servers answer 304 unless a file is newer than the browser's copy.
 */
import {
  lstatSync,
  lutimesSync,
  readdirSync,
  readlinkSync,
  statSync,
  type BigIntStats
} from 'node:fs'
import { setImmediate as yieldToLoop } from 'node:timers/promises'
import { SECOND } from '../../core/base/units.ts'
import { identityOf } from './file-stamp.ts'
import { isSystemError } from './system-errors.ts'

/** Blocking calls cost a fraction of the CPU time of asynchronous ones. */
const entriesPerTurn = 200

/**
 * Makes each read-only file newer than the one at its path in `replaced`, unless they are the same
 * file. Without `replaced`, all become new. Throws a system error.
 */
export async function advanceFileTimes(
  tree: string,
  replaced: string | null,
  signal?: AbortSignal
): Promise<void> {
  const paths = readdirSync(tree)
  for (let count = 1, path; (path = paths.pop()) !== undefined; count++) {
    if (count % entriesPerTurn === 0) await yieldToLoop()
    if (signal?.aborted === true) return
    const file = `${tree}/${path}`
    const stats = attempt(() => lstatSync(file, { bigint: true }))
    if (stats?.isDirectory() === true) {
      for (const name of attempt(() => readdirSync(file)) ?? []) paths.push(`${path}/${name}`)
      continue
    }
    const before = replaced === null ? null : `${replaced}/${path}`
    const old =
      before === null
        ? null
        : attempt(() => statSync(before, { bigint: true, throwIfNoEntry: false }))
    if (stats?.isFile() === true) advance(file, stats, old)
    // Behind a link that has moved, any unchanged file may replace another.
    else if (before !== null && old !== null && targetOf(before) !== targetOf(file))
      return await advanceFileTimes(tree, null, signal)
  }
}

function advance(file: string, stats: BigIntStats, old: BigIntStats | null): void {
  // The files of a release are read-only. Others belong to the app.
  if ((stats.mode & 0o200n) !== 0n) return
  if (old !== null && stats.nlink > 1n && identityOf(stats) === identityOf(old)) return
  const now = Date.now() / SECOND
  // HTTP dates have whole seconds.
  const earliest = old === null ? now : Math.floor(Number(old.mtimeMs) / SECOND) + 1
  if (Number(stats.mtimeMs) / SECOND >= earliest) return
  // A file of another user must not keep the rest from being updated.
  attempt(() => lutimesSync(file, stats.atime, Math.max(now, earliest)))
}

function targetOf(path: string): string | null {
  return attempt(() => readlinkSync(path))
}

/** Null if the path is missing or access is denied. */
function attempt<T>(action: () => T | undefined): T | null {
  try {
    return action() ?? null
  } catch (error) {
    if (!isSystemError(error) || error.code === 'EROFS' || error.code === 'EIO') throw error
    return null
  }
}
