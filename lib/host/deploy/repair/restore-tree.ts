import { join } from 'node:path'
import { hashFile } from '../../../core/artifact/scan.ts'
import { equal } from '../../../core/base/bytes.ts'
import type { Disk, Stat } from '../../../core/base/ports.ts'
import { setAside } from './set-aside.ts'

interface RestoreOptions {
  readonly home: string
  /** Leaves files that are not part of the release, which a running app may be using. */
  readonly keepAdded: boolean
  /** Paths to leave as they are. */
  readonly keep?: ReadonlySet<string>
}

/**
 * Makes `path` equal to the verified copy `source`, which it consumes. It works in place, so that a
 * running process keeps its working directory. Returns the paths that differed.
 */
export async function restoreTree(
  disk: Disk,
  source: string,
  path: string,
  options: RestoreOptions
): Promise<readonly string[]> {
  if (options.keep?.has(path) === true) return []
  const [wanted, found] = [await disk.stat(source), await disk.stat(path)]
  if (wanted === null && options.keepAdded) return []
  if (wanted?.type !== 'folder') {
    if (wanted !== null && found?.type === wanted.type && found.size === wanted.size) {
      // The mode comes first, because it may forbid reading.
      if (found.type === 'file' && found.mode !== wanted.mode) await disk.chmod(path, wanted.mode)
      if (await hasSameContent(disk, source, path, wanted)) return []
    }
    await setAside(disk, options.home, path)
    if (wanted !== null) await disk.rename(source, path)
    return [path]
  }
  if (found?.type !== 'folder') {
    await setAside(disk, options.home, path)
    await disk.makeFolder(path)
  }
  // Only root can move files into or out of a read-only folder.
  for (const folder of [source, path]) await disk.chmod(folder, 0o755)
  const changed: (readonly string[])[] = []
  for (const name of new Set([...(await disk.list(source)), ...(await disk.list(path))])) {
    changed.push(await restoreTree(disk, join(source, name), join(path, name), options))
  }
  await disk.chmod(path, 0o555)
  return changed.flat()
}

async function hasSameContent(
  disk: Disk,
  a: string,
  b: string,
  { type, size }: Stat
): Promise<boolean> {
  if (type === 'link') return (await disk.readLink(a)) === (await disk.readLink(b))
  return equal(await hashFile(disk, a, size), await hashFile(disk, b, size))
}

/** Makes a tree read-only and readable by all again, after a copy that changed its modes. */
export async function restoreModes(
  disk: Disk,
  path: string,
  keep?: ReadonlySet<string>
): Promise<void> {
  const found = await disk.stat(path)
  if (found === null || found.type === 'link' || keep?.has(path) === true) return
  const names = found.type === 'folder' ? await disk.list(path) : []
  for (const name of names) await restoreModes(disk, join(path, name), keep)
  await disk.chmod(path, (found.mode & 0o100) === 0 ? 0o444 : 0o555)
}
