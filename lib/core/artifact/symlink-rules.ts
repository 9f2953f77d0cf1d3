/**
 * Validates the symbolic links of a release tree, and rewrites their targets to the one form that a
 * tree may contain.
 */
import { fromText } from '../base/bytes.ts'
import { pathBytesMax } from '../base/limits.ts'
import type { Disk } from '../base/ports.ts'
import { ancestorFolders, badPath, type Refusals } from './path-rules.ts'

/** Maximum length of a chain of links. */
const maxHops = 8

/** The type of every path in a tree, including implied folders. */
export type PathTypes = ReadonlyMap<string, 'file' | 'link' | 'folder'>

interface Link {
  readonly path: string
  readonly target: string
}

/** Zero or more `../`, followed by names. */
const plainTarget = /^(?:\.\.\/)*(?!\.\.?(?:\/|$))[^/]+(?:\/(?!\.\.?(?:\/|$))[^/]+)*$/

/** The target of a link at `path` that leads to the top of the tree. */
function rootTarget(path: string): string {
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

/** Linux gives up after as many links in one path. */
const maxFollowedLinks = 40

/**
 * A disk on which links below `folder` name their destination directly: `./a`, `a/`, `b/../a`, a
 * path through another link and an absolute path into the folder all become `a`. A target that is
 * already valid, or that cannot be resolved, is returned as written.
 */
export function withPlainLinks(disk: Disk, folder: string): Disk {
  const readLink = async (path: string): Promise<string> => {
    const target = await disk.readLink(path)
    if (!path.startsWith(`${folder}/`)) return target
    const link = { path: path.slice(folder.length + 1), target }
    const parent = link.path.split('/').slice(0, -1)
    const found = await new Resolver(disk, folder).resolve(parent, target, false)
    if (found === null) return target
    if (found.length === 0) return rootTarget(link.path)
    if (plainTarget.test(target) && linkTarget(link) === found.join('/')) return target
    // A target must end in a name, also if it is one of the link's own parents.
    const shared = found.findIndex((name, i) => name !== parent[i] || i === found.length - 1)
    return '../'.repeat(parent.length - shared) + found.slice(shared).join('/')
  }
  return { ...disk, readLink }
}

/** Resolves a path as the kernel does, without looking outside the folder. */
class Resolver {
  readonly #disk: Disk
  readonly #folder: string
  #followed = 0

  constructor(disk: Disk, folder: string) {
    this.#disk = disk
    this.#folder = folder
  }

  /** Returns the names from the top of the folder, or null if the path leads nowhere in it. */
  async resolve(
    from: readonly string[],
    target: string,
    followLast: boolean
  ): Promise<readonly string[] | null> {
    const top = `${this.#disk.isWindows === true ? this.#folder.replaceAll('\\', '/') : this.#folder}/`
    const isAbsolute = /^(?:[a-z]:)?\//i.test(target)
    if (isAbsolute && !`${target}/`.startsWith(top)) return null
    const parts = (isAbsolute ? target.slice(top.length) : target).split('/')
    let names: readonly string[] | null = isAbsolute ? [] : from
    for (const [index, part] of parts.entries()) {
      if (names === null || (part === '..' && names.length === 0)) return null
      if (part === '..') names = names.slice(0, -1)
      else if (part === '' || part === '.') continue
      else if (index === parts.length - 1 && !followLast) names = [...names, part]
      else names = await this.#enter(names, part)
    }
    return names
  }

  async #enter(parent: readonly string[], name: string): Promise<readonly string[] | null> {
    const path = [this.#folder, ...parent, name].join('/')
    const type = (await this.#disk.stat(path))?.type
    if (type === 'folder') return [...parent, name]
    this.#followed += 1
    if (type !== 'link' || this.#followed > maxFollowedLinks) return null
    return await this.resolve(parent, await this.#disk.readLink(path), true)
  }
}
