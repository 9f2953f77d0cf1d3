/** Validates the symbolic links of a release tree. */
import { fromText } from '../base/bytes.ts'
import { pathBytesMax } from '../base/limits.ts'
import { badPath, ancestorFolders } from './path-rules.ts'
import type { Refusals } from './refusals.ts'

/** Maximum length of a chain of links. */
const maxHops = 8

/** The type of every path in a tree, including implied folders. */
export type PathTypes = ReadonlyMap<string, 'file' | 'link' | 'folder'>

interface Link {
  readonly path: string
  readonly target: string
}

/** Zero or more `../`, followed by names. */
export const plainTarget = /^(?:\.\.\/)*(?!\.\.?(?:\/|$))[^/]+(?:\/(?!\.\.?(?:\/|$))[^/]+)*$/

/** The target of a link at `path` that leads to the top of the tree. */
export function rootTarget(path: string): string {
  return (
    ancestorFolders(path)
      .map(() => '..')
      .join('/') || '.'
  )
}

/** The folder of a node's home that holds the `persist` paths of its releases. */
export const persistFolder = 'persist'

/** The target of the link that a node puts at a persistent path. No signed link leaves its tree. */
export function persistTarget(path: string): string {
  return `${'../'.repeat(path.split('/').length + 1)}${persistFolder}/${path}`
}

/** The path that a relative link names, if no other link lies on the way. */
export function linkTarget({ path, target }: Link): string {
  const parts = path.split('/').slice(0, -1)
  for (const part of target.split('/')) {
    if (part === '..' && parts.length > 0 && parts.at(-1) !== '..') parts.pop()
    else if (part !== '' && part !== '.') parts.push(part)
  }
  return parts.join('/')
}

/**
 * Resolves a link to a path relative to the tree root. Throws `BAD_TREE` unless the target is the
 * root, or is plain and refers to an existing path below the root (see tar-fs CVE-2024-12905
 * and node-tar CVE-2026-24842).
 */
function resolveLink({ path, target }: Link, pathTypes: PathTypes): string {
  if (target === '' || fromText(target).byteLength > pathBytesMax) {
    throw badPath(path, `is a link whose target is empty or longer than ${pathBytesMax} bytes`)
  }
  if (target === rootTarget(path)) return ''
  const refuse = (reason: string, hint: string): never => {
    throw badPath(path, `is a link to ${JSON.stringify(target)}, ${reason}`, hint)
  }
  const resolved = linkTarget({ path, target })
  if (/^(?:[a-z]:)?\//i.test(target) || /^\.\.(?:\/|$)/.test(resolved)) {
    refuse('out of the tree', escapeHint(path))
  }
  // Reject intermediate links: the kernel does not resolve `link/..` lexically.
  const through = ancestorFolders(resolved).find((folder) => pathTypes.get(folder) === 'link')
  if (through !== undefined) refuse(`through the link ${JSON.stringify(through)}`, brokenHint)
  if (!pathTypes.has(resolved)) refuse('which is not in the tree', brokenHint)
  if (!plainTarget.test(target)) refuse('which is not a normalised relative path', brokenHint)
  return resolved
}

const brokenHint = 'delete a broken link, or exclude it together with its target'

function escapeHint(path: string): string {
  if (/(?:^|\/)node_modules\//.test(path)) {
    return 'pack the root of the workspace, or copy the packages in with "npm install --install-links" or "pnpm deploy"'
  }
  return /(?:^|\/)bin\/python[\d.]*$/.test(path)
    ? 'a virtual environment cannot be moved: exclude it, and use "pip install --target vendor"'
    : 'include the target in the release, or pass its path as a setting'
}

/** Refuses invalid links, and chains of more than eight. */
export function checkSymlinks(
  links: readonly Link[],
  pathTypes: PathTypes,
  refusals: Refusals
): void {
  const targets = new Map<string, string>()
  for (const link of links) {
    const target = refusals.attempt(() => resolveLink(link, pathTypes))
    if (target !== null) targets.set(link.path, target)
  }
  for (const path of targets.keys()) {
    let next = targets.get(path)
    for (let hops = 0; next !== undefined && hops < maxHops; hops += 1) next = targets.get(next)
    if (next === undefined) continue
    const hint = 'point it at the file or folder itself'
    refusals.add(badPath(path, `is a loop or a chain of more than ${maxHops} links`, hint))
  }
}
