/** The link `data` in a home, through which other programs read a data release. */
import { dirname, join } from 'node:path'
import { replaceLink } from '../../home/replace-link.ts'
import { OtaError } from '../../../../core/base/errors.ts'
import type { Disk } from '../../../../core/base/ports.ts'
import { isReleaseName, type ReleaseName } from '../../../../core/records/current-pointer.ts'
import { closedMode } from '../../home/home.ts'
import { realpath } from 'node:fs/promises'

const prefix = 'versions/'
/** The permission of the group and of other users to pass through a folder. */
const passable = 0o011

export interface DataView {
  /** The absolute path of the link. */
  readonly path: string
  /** The release that it points at. */
  readonly release: ReleaseName
  /** A folder on the way that other users may not enter, or null. */
  readonly closedFolder: string | null
}

function linkPath(home: string): string {
  return join(home, 'data')
}

/** Null if there is no link, or something that the node did not create. */
export async function linkedRelease(disk: Disk, home: string): Promise<ReleaseName | null> {
  if ((await disk.stat(linkPath(home)))?.type !== 'link') return null
  const target = await disk.readLink(linkPath(home))
  const release = target.slice(prefix.length)
  return target.startsWith(prefix) && isReleaseName(release) ? release : null
}

/** Throws `NO_PERMISSION` if writing the link would replace a file of the operator. */
export async function checkLinkIsFree(disk: Disk, home: string): Promise<void> {
  const path = linkPath(home)
  if ((await disk.stat(path)) === null || (await linkedRelease(disk, home)) !== null) return
  throw new OtaError('NO_PERMISSION', `"${path}" is in the way of the data release: move it`)
}

/** Points the link at `release` in one step, or removes it. */
export async function setLink(
  disk: Disk,
  home: string,
  release: ReleaseName | null
): Promise<void> {
  if (release !== null) await allowReaders(disk, home)
  if ((await linkedRelease(disk, home)) === release) return
  const path = linkPath(home)
  if (release === null) await disk.remove(path)
  else {
    await checkLinkIsFree(disk, home)
    await replaceLink(disk, path, `${prefix}${release}`, join(home, 'tmp', 'data-link'))
  }
  await disk.syncFolder(home)
}

/** Lets other users reach the trees. Files that only the home's mode protected become private. */
async function allowReaders(disk: Disk, home: string): Promise<void> {
  for (const folder of [home, join(home, 'versions')]) {
    const { mode = passable } = (await disk.stat(folder)) ?? {}
    const added = passable & ~mode
    if (added === 0 || (folder !== home && mode === closedMode)) continue
    for (const name of folder === home ? await disk.list(home) : []) {
      const found = await disk.stat(join(home, name))
      const exposed = (found?.mode ?? 0) & (added * 0o7)
      if (found === null || found.type === 'link' || name === 'versions' || exposed === 0) continue
      await disk.chmod(join(home, name), found.mode & ~exposed)
    }
    await disk.chmod(folder, mode | passable)
  }
}

/** Null if the home has no data release in use. */
export async function readDataView(disk: Disk, home: string): Promise<DataView | null> {
  const release = await linkedRelease(disk, home)
  if (release === null) return null
  let closedFolder: string | null = null
  const versions = join(await realpath(home), 'versions')
  for (let folder = versions; folder !== dirname(folder); folder = dirname(folder)) {
    if ((((await disk.stat(folder))?.mode ?? 0) & 0o001) === 0) closedFolder = folder
  }
  return { path: linkPath(home), release, closedFolder }
}
