/** Prepares, fills and seals the folder into which a tree is unpacked. */
import { equal, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Disk } from '../base/ports.ts'
import { formatSize, MIB } from '../base/units.ts'
import type { Artifact } from '../records/authority/release.ts'
import { Hasher } from '../trust/hash.ts'
import { forEachConcurrent } from './task-pool.ts'
import type { TreeEntry } from './manifest.ts'
import { ancestorFolders } from './path-rules.ts'
import { readExactly } from './content-sequence.ts'
import { checkWindowsNames, finishWindowsTree } from './windows-tree.ts'

/** Maximum bytes that each task buffers before writing. */
export const writeBufferBytes = 4 * MIB
const fileMode = { false: 0o444, true: 0o555 } as const

/** The final, read-only mode of an installed file. */
export function installedFileMode(entry: { readonly exec: boolean }): number {
  return fileMode[`${entry.exec}`]
}

/**
 * Checks the destination and creates its parents. Throws `USAGE` if it is not empty and `NO_SPACE`
 * if the tree would take more than half of the free space.
 */
export async function prepareStagingFolder(
  disk: Disk,
  into: string,
  artifact: Artifact
): Promise<void> {
  if ((await disk.list(into)).length > 0) {
    throw new OtaError('USAGE', `"${into}" is not empty`, {
      hint: 'name a folder that does not exist yet'
    })
  }
  const parent = parentFolder(disk, into)
  await disk.makeFolder(parent)
  const free = await disk.freeBytes(parent)
  if (artifact.bytes * 2 > free) {
    const facts = { have: free, need: artifact.bytes * 2 }
    throw new OtaError(
      'NO_SPACE',
      `the tree needs ${formatSize(facts.need)} of free disk, but ${formatSize(free)} is available`,
      { facts }
    )
  }
}

/** Keeps the separator of a root, such as `/` or `C:\`. */
function parentFolder({ isWindows = false }: Disk, path: string): string {
  const slash = Math.max(path.lastIndexOf('/'), isWindows ? path.lastIndexOf('\\') : -1)
  if (slash === -1) return '.'
  const isRoot = slash === 0 || (isWindows && path[slash - 1] === ':')
  return path.slice(0, isRoot ? slash + 1 : slash)
}

export async function makeFolders(
  disk: Disk,
  into: string,
  entries: readonly TreeEntry[]
): Promise<void> {
  if (disk.isWindows === true) checkWindowsNames(entries)
  await disk.makeFolder(into, 0o700)
  for (const folder of allFolders(entries)) await disk.makeFolder(`${into}/${folder}`, 0o700)
}

/** Call after writing all files, so that no file is written through a link (S33). */
export async function makeLinks(
  disk: Disk,
  into: string,
  entries: readonly TreeEntry[]
): Promise<void> {
  if (disk.isWindows === true) return await finishWindowsTree(disk, into, entries)
  for (const entry of entries) {
    if (entry.tag === 'link') await disk.makeLink(`${into}/${entry.path}`, entry.target)
  }
}

/** Every folder of a tree, parents first. */
function allFolders(entries: readonly TreeEntry[]): string[] {
  const folders = new Set<string>()
  for (const entry of entries) {
    for (const folder of ancestorFolders(entry.path)) folders.add(folder)
    if (entry.tag === 'folder') folders.add(entry.path)
  }
  return [...folders]
}

/** Syncs every folder and makes it read-only. The root stays writable so it can be renamed. */
export async function sealStagingFolder(
  disk: Disk,
  into: string,
  entries: readonly TreeEntry[]
): Promise<void> {
  await forEachConcurrent(allFolders(entries), async (folder) => {
    await disk.syncFolder(`${into}/${folder}`)
    await disk.chmod(`${into}/${folder}`, 0o555)
  })
  await disk.syncFolder(into)
}

/** Copies a file and hashes the copy. On a mismatch, removes the copy and returns false. */
export async function copyVerified(
  disk: Disk,
  destination: string,
  from: string,
  content: { readonly size: number; readonly hash: Bytes; readonly mode: number }
): Promise<boolean> {
  await disk.clone(destination, from, content.mode)
  const stat = await disk.stat(destination)
  if (stat?.size === content.size) {
    const hasher = new Hasher()
    for (let offset = 0; offset < content.size; offset += writeBufferBytes) {
      const size = Math.min(writeBufferBytes, content.size - offset)
      hasher.update(await readExactly(disk, destination, offset, size))
    }
    if (equal(hasher.final(), content.hash)) return true
  }
  await disk.remove(destination)
  return false
}
