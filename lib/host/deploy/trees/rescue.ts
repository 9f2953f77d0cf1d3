/** The folder `rescued/`, which keeps what an app wrote into a release that is removed or repaired. */
import { readdirSync, rmdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Disk } from '../../../core/base/ports.ts'
import { rescuedFolder } from '../../system/app-files.ts'
import { bestEffort } from '../../system/system-errors.ts'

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

/** Removes `folder` and those below it, unless they contain a file. */
export function removeEmptyFolders(folder: string): void {
  bestEffort(() => {
    for (const entry of readdirSync(folder, { withFileTypes: true })) {
      if (entry.isDirectory()) removeEmptyFolders(join(folder, entry.name))
    }
    rmdirSync(folder)
  })
}
