/** Validates the symbolic links of a release tree. */
import { fromText } from '../base/bytes.ts'
import { pathBytesMax } from '../base/limits.ts'
import { badPath, ancestorFolders } from './path-rules.ts'

/** Maximum length of a chain of links. */
const maxHops = 8

/** The type of every path in a tree, including implied folders. */
export type PathTypes = ReadonlyMap<string, 'file' | 'link' | 'folder'>

/**
 * Resolves a link to a path relative to the tree root. Throws `BAD_TREE` unless the target is zero
 * or more `../` followed by plain components and refers to an existing path below the root (S33;
 * see tar-fs CVE-2024-12905 and node-tar CVE-2026-24842).
 */
function resolveLink(path: string, target: string, pathTypes: PathTypes): string {
  if (target === '' || fromText(target).byteLength > pathBytesMax) {
    throw badPath(path, `is a link whose target is empty or longer than ${pathBytesMax} bytes`)
  }
  if (/^(?:[a-z]:)?\//i.test(target))
    throw badPath(path, `${linkTo(target)}, out of the tree`, escapeHint)
  const folder = path.split('/').slice(0, -1)
  const parts = target.split('/')
  while (parts[0] === '..') {
    parts.shift()
    if (folder.pop() === undefined)
      throw badPath(path, `${linkTo(target)}, out of the tree`, escapeHint)
  }
  if (parts.length === 0 || parts.some((part) => part === '' || part === '.' || part === '..')) {
    throw badPath(path, `${linkTo(target)}, which is not a normalised relative path`)
  }
  const resolved = [...folder, ...parts].join('/')
  if (!pathTypes.has(resolved)) {
    throw badPath(path, `${linkTo(target)}, which is not in the tree`)
  }
  // Reject intermediate links: the kernel does not resolve `link/..` lexically.
  for (const ancestor of ancestorFolders(resolved)) {
    if (pathTypes.get(ancestor) === 'link')
      throw badPath(path, `is a link through the link "${ancestor}"`)
  }
  return resolved
}

const escapeHint = 'include the target in the release, or pass its path as a setting'

function linkTo(target: string): string {
  return `is a link to ${JSON.stringify(target)}`
}

/** Throws `BAD_TREE` if a link is invalid or a chain is longer than eight hops. */
export function checkSymlinks(links: ReadonlyMap<string, string>, pathTypes: PathTypes): void {
  const targets = new Map<string, string>()
  for (const [path, target] of links) targets.set(path, resolveLink(path, target, pathTypes))
  for (const path of links.keys()) {
    let current = path
    let hops = 0
    for (let next = targets.get(current); next !== undefined; next = targets.get(current)) {
      hops += 1
      if (hops > maxHops) throw badPath(path, `is a chain of more than ${maxHops} links`)
      current = next
    }
  }
}
