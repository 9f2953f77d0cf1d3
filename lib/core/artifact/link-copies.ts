/** Where symbolic links cannot be created, a copy of the target takes the place of a link. */
import { equal } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { pathDepthMax, treeEntriesMax } from '../base/limits.ts'
import type { TreeEntry, LinkEntry } from './manifest.ts'
import { ancestorFolders } from './path-rules.ts'
import { linkTarget } from './symlink-rules.ts'

/** A file or empty folder at `path` that duplicates `original`. */
export interface LinkCopy {
  readonly path: string
  readonly original: Exclude<TreeEntry, LinkEntry>
}

/** Lists the copies that replace all links. Throws `UNSUPPORTED` for a cycle or too many. */
export function planLinkCopies(entries: readonly TreeEntry[]): readonly LinkCopy[] {
  const atOrBelow = new Map<string, TreeEntry[]>()
  for (const entry of entries) {
    for (const path of [...ancestorFolders(entry.path), entry.path]) {
      const list = atOrBelow.get(path) ?? []
      list.push(entry)
      atOrBelow.set(path, list)
    }
  }
  const copies: LinkCopy[] = []
  const expand = (link: LinkEntry, at: string, depth: number): void => {
    const target = linkTarget(link)
    if (target === '') throw cannotCopy(link)
    for (const entry of atOrBelow.get(target) ?? []) {
      if (depth > pathDepthMax || copies.length >= treeEntriesMax) throw cannotCopy(link)
      const path = at + entry.path.slice(target.length)
      if (entry.tag === 'link') expand(entry, path, depth + 1)
      else copies.push({ path, original: entry })
    }
  }
  for (const entry of entries) if (entry.tag === 'link') expand(entry, entry.path, 0)
  return copies
}

/**
 * Turns the copies in a scanned folder back into `links` (targets by path). Returns `scanned`
 * itself if a copy differs from its original, so that the change shows in the tree digest.
 */
export function restoreLinks(
  scanned: readonly TreeEntry[],
  links: ReadonlyMap<string, string>
): readonly TreeEntry[] {
  const found = new Map<string, TreeEntry>()
  const entries: TreeEntry[] = [...links].map(([path, target]) => ({ tag: 'link', path, target }))
  for (const entry of scanned) {
    const isCopy = [...ancestorFolders(entry.path), entry.path].some((path) => links.has(path))
    if (isCopy) found.set(entry.path, entry)
    else entries.push(entry)
  }
  const copies = planLinkCopies(entries)
  const isIntact =
    copies.length === found.size &&
    copies.every(({ path, original }) => hasSameContent(original, found.get(path)))
  return isIntact ? entries : scanned
}

function hasSameContent(original: LinkCopy['original'], copy: TreeEntry | undefined): boolean {
  if (original.tag === 'folder') return copy?.tag === 'folder'
  return copy?.tag === 'file' && equal(original.hash, copy.hash)
}

function cannotCopy({ path }: LinkEntry): OtaError {
  const text = `the link ${JSON.stringify(path)} is circular or too large to be replaced by a copy`
  return new OtaError('UNSUPPORTED', text, {
    hint: 'turn on Developer Mode in Windows, which allows symbolic links',
    facts: { path }
  })
}
