/** Keeps what an app has written into the folder of a version that is about to be deleted. */
import { dirname, join } from 'node:path'
import { attributesFile } from '../../core/artifact/windows-attributes.ts'
import type { Disk } from '../../core/base/ports.ts'

const ownerWrite = 0o200

/**
 * Moves the writable files of `folder` to `into`, since those of a release are read-only. If all are
 * writable, a copy or the file system has lost the modes, and none is moved.
 */
export async function rescueWritten(disk: Disk, folder: string, into: string): Promise<void> {
  const written: string[] = []
  let hasReadOnly = false
  const folders = (await disk.stat(folder))?.type === 'folder' ? [''] : []
  for (const parent of folders) {
    const read = async (name: string) => {
      const path = join(parent, name)
      return { path, found: await disk.stat(join(folder, path)) }
    }
    const entries = await Promise.all((await disk.list(join(folder, parent))).map(read))
    for (const { path, found } of entries) {
      if (found?.type === 'folder') folders.push(path)
      else if (found?.type !== 'file' || path === attributesFile) continue
      else if ((found.mode & ownerWrite) === 0) hasReadOnly = true
      else written.push(path)
    }
  }
  for (const path of hasReadOnly ? written : []) {
    await disk.makeFolder(dirname(join(into, path)), 0o700)
    await disk.rename(join(folder, path), join(into, path))
  }
}
