import { readlink, rename, symlink, unlink } from 'node:fs/promises'
import { dirname, isAbsolute, resolve } from 'node:path'
import { nullIfMissing } from '../../host/system/disk.ts'
import { advanceFileTimes } from '../../host/system/file-times.ts'

/**
 * Points `link` at `target`, for other programs; the updater never reads it. Windows gets a
 * junction, which needs no privilege but cannot be replaced atomically. Throws a system error if
 * links are unsupported or `link` is something else.
 */
export async function updateLink(link: string, target: string): Promise<void> {
  const absolute = (path: string): string => resolve(dirname(link), path)
  const existing = await nullIfMissing(readlink(link))
  if (existing !== null && absolute(existing) === absolute(target)) return
  const temporary = `${link}.tmp`
  await nullIfMissing(unlink(temporary))
  await symlink(target, temporary, 'junction')
  if (process.platform === 'win32' && existing !== null) await unlink(link)
  await rename(temporary, link)
  // An absolute target is the app's own installation.
  if (existing !== null && !isAbsolute(target))
    await advanceFileTimes(absolute(target), absolute(existing))
}
