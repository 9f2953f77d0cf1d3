/** The steps of unpacking that differ on Windows. */
import { OtaError } from '../base/errors.ts'
import type { Disk } from '../base/ports.ts'
import { looksExecutable, magicBytes } from './executables.ts'
import { planLinkCopies } from './link-copies.ts'
import type { TreeEntry } from './manifest.ts'
import { ancestorFolders, forbiddenOnWindows } from './path-rules.ts'
import { linkTarget } from './symlink-rules.ts'
import { forEachConcurrent } from './task-pool.ts'
import { attributesFile, writeAttributes } from './windows-attributes.ts'

type Link = Extract<TreeEntry, { readonly tag: 'link' }>

/** Throws `UNSUPPORTED` for a name that a tree packed for another platform may have. */
export function checkWindowsNames(entries: readonly TreeEntry[]): void {
  for (const { path } of entries) {
    if (!forbiddenOnWindows.test(path) && path.toLowerCase() !== attributesFile) continue
    throw new OtaError('UNSUPPORTED', `${JSON.stringify(path)} cannot be stored on Windows`, {
      hint: 'publish a release in which it has another name',
      facts: { path }
    })
  }
}

/** Creates the links, or copies in their place, and records what a scan could not find out. */
export async function finishWindowsTree(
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
async function tryLinks(disk: Disk, into: string, links: readonly Link[]): Promise<boolean> {
  const byPath = new Map(links.map((link) => [link.path, link]))
  const hops = (link: Link | undefined): number =>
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
