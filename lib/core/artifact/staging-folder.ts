/** Prepares, fills and seals the folder into which a tree is unpacked. */
import { equal, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Disk } from '../base/ports.ts'
import { formatSize, MIB } from '../base/units.ts'
import type { Artifact } from '../records/authority/release.ts'
import { hashFile } from './scan.ts'
import { forEachConcurrent } from './task-pool.ts'
import { type TreeEntry, type LinkEntry } from './manifest.ts'
import { ancestorFolders, forbiddenOnWindows } from './path-rules.ts'
import {
  attributesFile,
  looksExecutable,
  magicBytes,
  planLinkCopies,
  writeAttributes
} from './portable-attributes.ts'
import { linkTarget } from './symlink-rules.ts'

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

/** Call after writing all files, so that no file is written through a link. */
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
  for (const { tag, path } of entries) {
    const folder = tag === 'folder' ? path : path.slice(0, Math.max(path.lastIndexOf('/'), 0))
    if (folder === '' || folders.has(folder)) continue
    for (const parent of ancestorFolders(folder)) folders.add(parent)
    folders.add(folder)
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
  const { size, hash } = content
  if (stat?.size === size && equal(await hashFile(disk, destination, size), hash)) return true
  await disk.remove(destination)
  return false
}

/** Throws `UNSUPPORTED` for a name that a tree packed for another platform may have. */
function checkWindowsNames(entries: readonly TreeEntry[]): void {
  for (const { path } of entries) {
    if (!forbiddenOnWindows.test(path) && path.toLowerCase() !== attributesFile) continue
    throw new OtaError('UNSUPPORTED', `${JSON.stringify(path)} cannot be stored on Windows`, {
      hint: 'publish a release in which it has another name',
      facts: { path }
    })
  }
}

/** Creates the links, or copies in their place, and records what a scan could not find out. */
async function finishWindowsTree(
  disk: Disk,
  into: string,
  entries: readonly TreeEntry[]
): Promise<void> {
  const links = entries.filter((entry) => entry.tag === 'link')
  const copied = (await tryLinks(disk, into, links)) ? [] : links
  for (const { path, original } of copied.length === 0 ? [] : planLinkCopies(entries)) {
    const folder = original.tag === 'folder' ? path : (ancestorFolders(path).at(-1) ?? '')
    await disk.makeFolder(`${into}/${folder}`)
    if (original.tag === 'folder') continue
    await disk.clone(`${into}/${path}`, `${into}/${original.path}`, 0o444)
  }
  const files = entries.filter((entry) => entry.tag === 'file')
  let isNeeded = copied.length > 0
  await forEachConcurrent(files, async ({ path, exec }) => {
    if (isNeeded) return
    const start = await disk.readAt(`${into}/${path}`, 0, magicBytes)
    if (looksExecutable(path, start) !== exec) isNeeded = true
  })
  if (!isNeeded) return
  await writeAttributes(disk, into, {
    executables: files.filter(({ exec }) => exec).map(({ path }) => path),
    copiedLinks: copied.map(({ path, target }) => [path, target])
  })
}

/** Returns false, having created none, if the user or the file system cannot create links. */
async function tryLinks(disk: Disk, into: string, links: readonly LinkEntry[]): Promise<boolean> {
  const byPath = new Map(links.map((link) => [link.path, link]))
  const hops = (link: LinkEntry | undefined): number =>
    link === undefined ? 0 : 1 + hops(byPath.get(linkTarget(link)))
  // A Windows link is for a file or for a folder, so its target must exist first.
  for (const [index, { path, target }] of links.toSorted((a, b) => hops(a) - hops(b)).entries()) {
    try {
      await disk.makeLink(`${into}/${path}`, target)
    } catch (error) {
      if (index > 0 || !(error instanceof OtaError) || error.code === 'NO_SPACE') throw error
      return false
    }
    // Wine reports success without creating anything.
    if (index === 0 && (await disk.stat(`${into}/${path}`)) === null) return false
  }
  return true
}
