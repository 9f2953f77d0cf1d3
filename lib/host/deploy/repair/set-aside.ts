import { join, relative } from 'node:path'
import type { Disk } from '../../../core/base/ports.ts'
import { unusedPath } from '../trees/rescue.ts'

/** An unused path below `damaged/` that mirrors `path`, with its folder created. */
export async function damagedPath(disk: Disk, home: string, path: string): Promise<string> {
  return await unusedPath(disk, join(home, 'damaged', relative(home, path)))
}

/** Moves a file or folder of a home to `damaged/`, if it exists. A repair deletes nothing. */
export async function setAside(disk: Disk, home: string, path: string): Promise<void> {
  const found = await disk.stat(path)
  if (found === null) return
  // A read-only folder cannot be moved.
  if (found.type === 'folder') await disk.chmod(path, 0o700)
  await disk.rename(path, await damagedPath(disk, home, path))
}
