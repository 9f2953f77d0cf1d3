/** The folder `rescued/`, which keeps what an app wrote into a release that is removed or repaired. */
import { chmodSync, lstatSync, readdirSync, renameSync, rmdirSync, type Stats } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Disk } from '../../../core/base/ports.ts'
import { bestEffort } from '../../system/system-errors.ts'
import { withSqliteFiles } from '../../../core/records/ota-json/state-sections.ts'

export const rescuedFolder = 'rescued'

/** An unused path for files of `release`. They keep their relative paths below it. */
export async function newRescuePath(disk: Disk, home: string, release: string): Promise<string> {
  return await unusedPath(disk, join(home, rescuedFolder, release.slice(0, 8)))
}

/** Creates the folder of `wanted`, and adds a number if the name is taken. */
export async function unusedPath(disk: Disk, wanted: string): Promise<string> {
  await disk.makeFolder(dirname(wanted), 0o700)
  let free = wanted
  for (let copy = 2; (await disk.stat(free)) !== null; copy++) free = `${wanted}.${copy}`
  return free
}

export function statOrNull(path: string): Stats | null {
  return lstatSync(path, { throwIfNoEntry: false }) ?? null
}

/**
 * Moves a file or folder, and a database's journal before it. Synchronous, so that a running app
 * sees the intermediate states for only microseconds.
 */
export function moveWithJournal(from: string, to: string): void {
  const found = lstatSync(from)
  // Only root can move a read-only folder.
  if (found.isDirectory()) chmodSync(from, found.mode | 0o700)
  for (const suffix of found.isFile() ? withSqliteFiles('').toReversed() : ['']) {
    if (statOrNull(`${from}${suffix}`) !== null) renameSync(`${from}${suffix}`, `${to}${suffix}`)
  }
}

/** Changes the entries of a folder that may be read-only. */
export function whileWritable(folder: string, change: () => void): void {
  const { mode } = lstatSync(folder)
  chmodSync(folder, mode | 0o700)
  try {
    change()
  } finally {
    chmodSync(folder, mode)
  }
}

/** Removes `folder` and those below it, unless they contain a file. */
export function removeEmptyFolders(folder: string): void {
  bestEffort(() => {
    for (const entry of readdirSync(folder, { withFileTypes: true })) {
      if (entry.isDirectory()) removeEmptyFolders(join(folder, entry.name))
    }
    rmdirSync(folder)
  })
}
