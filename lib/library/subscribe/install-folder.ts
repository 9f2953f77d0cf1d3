/** Builds a tree next to its destination and moves it into place. */
import { access, constants, realpath, stat } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import native from 'fs-native-extensions'
import { OtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { forEachConcurrent } from '../../core/artifact/task-pool.ts'
import { nullIfMissing } from '../../host/system/disk.ts'
import { onDisk } from '../../host/system/system-errors.ts'

/** The absolute path of `folder`, through any symbolic links. Throws `USAGE` for a file. */
export async function resolveDestination(disk: Disk, folder: string): Promise<string> {
  if (typeof folder !== 'string' || folder === '') {
    throw new OtaError('USAGE', 'fetch needs a folder')
  }
  const path =
    (await onDisk('resolve', folder, () => nullIfMissing(realpath(folder)))) ?? resolve(folder)
  const found = await disk.stat(path)
  if (found === null || found.type === 'folder') return path
  throw new OtaError('USAGE', `"${folder}" exists and is not a folder`)
}

/** The staging folder for `path`. Its name is fixed, so that a retry removes what a kill left. */
export function stagingPath(path: string, owner: string): string {
  return join(dirname(path), `.${basename(path)}.${owner}.partial`)
}

/** Replaces `path` with the tree that `build` writes. After an error, `path` is unchanged. */
export async function installFolder(
  disk: Disk,
  { path, staging }: { readonly path: string; readonly staging: string },
  build: (into: string) => Promise<void>
): Promise<void> {
  const existing = await disk.stat(path)
  const isEmpty = existing !== null && (await disk.list(path)).length === 0
  if (isEmpty && !(await canRename(path))) {
    try {
      await build(path)
    } catch (error) {
      for (const name of await disk.list(path)) await disk.remove(join(path, name))
      throw error
    }
    return await applyModes(disk, path, existing.mode)
  }
  await disk.makeFolder(staging, 0o777)
  try {
    // A new folder shows the umask, which cannot be read safely in a process with threads.
    const mode = ((await disk.stat(staging))?.mode ?? 0) | 0o700
    const tree = join(staging, 'new')
    await build(tree)
    await applyModes(disk, tree, mode)
    if (existing === null) await disk.rename(tree, path)
    else {
      await disk.chmod(tree, existing.mode)
      await exchange(disk, tree, path)
    }
    await disk.syncFolder(dirname(path))
  } finally {
    await disk.remove(staging)
  }
}

/** False for a mount point, the working directory, or a folder whose parent is read-only. */
async function canRename(path: string): Promise<boolean> {
  try {
    await access(dirname(path), constants.W_OK)
    return path !== process.cwd() && (await stat(path)).dev === (await stat(dirname(path))).dev
  } catch {
    return false
  }
}

/** Where the file system has no atomic exchange, `path` is absent between two renames. */
async function exchange(disk: Disk, tree: string, path: string): Promise<void> {
  try {
    if (process.platform !== 'win32') return await native.swap(tree, path)
  } catch {
    // Any cause other than missing support makes the renames fail too.
  }
  const old = `${tree}.old`
  await disk.rename(path, old)
  try {
    await disk.rename(tree, path)
  } catch (error) {
    await disk.rename(old, path)
    throw error
  }
}

/** Files stay read-only, because releases share them through hard links. */
async function applyModes(disk: Disk, folder: string, mode: number): Promise<void> {
  if ((await disk.stat(folder))?.mode !== mode) await disk.chmod(folder, mode)
  const folders: string[] = []
  await forEachConcurrent(await disk.list(folder), async (name) => {
    const path = join(folder, name)
    const found = await disk.stat(path)
    if (found?.type === 'folder') folders.push(path)
    else if (found?.type === 'file' && (found.mode & ~mode) !== 0) {
      await disk.chmod(path, found.mode & mode)
    }
  })
  for (const path of folders) await applyModes(disk, path, mode)
}
