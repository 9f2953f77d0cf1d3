/** Undoes what macOS adds to an archive, so that it gives the tree of its folder. */
import { join } from 'node:path'
import { badPath } from '../../../core/artifact/path-rules.ts'
import { toHex } from '../../../core/base/bytes.ts'
import type { Disk } from '../../../core/base/ports.ts'

const appleDoubleMagic = '00051607'

/** Deletes extended attributes (`._NAME`, `__MACOSX`), and composes the accents in names. */
export async function removeMacosTraces(disk: Disk, folder: string): Promise<void> {
  await disk.remove(join(folder, '__MACOSX'))
  await visit(disk, folder)
}

async function visit(disk: Disk, folder: string): Promise<void> {
  // An archive may hold read-only folders.
  await disk.chmod(folder, 0o755)
  const listed = await disk.list(folder)
  const names = new Set(listed)
  for (const name of listed) {
    const path = join(folder, name)
    const type = (await disk.stat(path))?.type
    const isAttributes =
      type === 'file' &&
      name.startsWith('._') &&
      toHex(await disk.readAt(path, 0, 4)) === appleDoubleMagic
    if (isAttributes) {
      await disk.remove(path)
      continue
    }
    if (type === 'folder') await visit(disk, path)
    if (type === 'link') await composeTarget(disk, path)
    const composed = name.normalize('NFC')
    if (composed === name || type === undefined) continue
    if (names.has(composed)) {
      throw badPath(composed, 'is in the archive in two Unicode forms', 'remove one of them')
    }
    names.add(composed)
    await disk.rename(path, join(folder, composed))
  }
}

async function composeTarget(disk: Disk, link: string): Promise<void> {
  const target = await disk.readLink(link)
  if (target === target.normalize('NFC')) return
  await disk.remove(link)
  await disk.makeLink(link, target.normalize('NFC'))
}
