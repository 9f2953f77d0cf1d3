/** Applies the layers of an image to a file system in memory, so that no entry can leave the root. */
import { alloc, type Bytes } from '../../core/base/bytes.ts'
import { badImage, showPath } from './errors.ts'
import { hashBytes, type Layer } from './layers.ts'
import type { TarHeader } from './tar-reader.ts'

const whiteout = '.wh.'
const opaque = '.wh..wh..opq'
/** Linux gives up after as many links in one path. */
const maxFollowedLinks = 40
const maxDepth = 2_048

/** Hard links share one. */
export interface FileNode {
  header: TarHeader
  /** The file that holds the content. */
  readonly source: string
  readonly hash: Bytes
  /** Null unless it is a folder. */
  readonly children: Map<string, Child> | null
}

interface Child {
  readonly node: FileNode
  /** The last layer that wrote to it or below it. Whiteouts hide only what lower layers wrote. */
  layer: number
}

/** A path from the root, as the entries that it passes. */
type Trail = readonly (readonly [name: string, child: Child])[]

const impliedFolder: TarHeader = {
  type: 'folder',
  name: '',
  target: '',
  mode: 0o755,
  uid: 0,
  gid: 0,
  mtime: 0,
  size: 0,
  attributes: []
}

export class RootFileSystem {
  readonly #root = folderNode(impliedFolder)
  #layer = 0

  /** Throws `BAD_TREE` for an entry that a container runtime would refuse. */
  apply({ folder, entries, hashes }: Layer): void {
    this.#layer += 1
    for (const [index, header] of entries.entries()) {
      const hash = hashes.subarray(index * hashBytes, (index + 1) * hashBytes)
      this.#add(header, `${folder}/${index}`, hash)
    }
  }

  /** Every path in byte order, starting with the empty one of the root. */
  list(): readonly (readonly [string, FileNode])[] {
    const found: [string, FileNode][] = [['', this.#root]]
    for (const [path, { children }] of found) {
      for (const [name, { node }] of children ?? [])
        found.push([path === '' ? name : `${path}/${name}`, node])
    }
    return found.toSorted(([a], [b]) => (a < b ? -1 : 1))
  }

  #add(header: TarHeader, source: string, hash: Bytes): void {
    const parents = cleanParts(header.name)
    const name = parents.pop()
    if (name === undefined) {
      if (header.type !== 'folder') throw badImage('its root is not a folder')
      this.#root.header = header
      return
    }
    if (parents.some((part) => part.startsWith(whiteout))) return
    if (name.startsWith(whiteout)) return this.#hide(parents, name)
    const linked = header.type === 'hardlink' ? this.#linkTarget(header) : null
    const trail = this.#walk(parents, true)
    const siblings = trail && this.#last(trail).children
    if (trail === null || siblings === null) {
      throw badImage(`${showPath([...parents, name].join('/'))} is not inside a folder`)
    }
    for (const [, child] of trail) child.layer = this.#layer
    const old = siblings.get(name)?.node
    const children = header.type === 'folder' ? (old?.children ?? new Map<string, Child>()) : null
    siblings.set(name, { node: linked ?? { header, source, hash, children }, layer: this.#layer })
  }

  #hide(parents: readonly string[], name: string): void {
    const trail = this.#walk(parents, false)
    const children = trail && this.#last(trail).children
    if (children === null) return
    this.#prune(children, name === opaque ? [...children.keys()] : [name.slice(whiteout.length)])
  }

  #prune(children: Map<string, Child>, names: readonly string[]): void {
    for (const name of names) {
      const child = children.get(name)
      if (child === undefined || child.layer < this.#layer) children.delete(name)
      else if (child.node.children !== null)
        this.#prune(child.node.children, [...child.node.children.keys()])
    }
  }

  #linkTarget({ name, target }: TarHeader): FileNode {
    const parts = cleanParts(target)
    const trail = this.#walk(parts.slice(0, -1), false)
    const node = trail && this.#last(trail).children?.get(parts.at(-1) ?? '')?.node
    if (node?.children === null) return node
    const link = showPath(cleanParts(name).join('/'))
    throw badImage(
      `${link} is a hard link to ${showPath(parts.join('/'))}, which is not a file of the image`
    )
  }

  /** Null if the path leads nowhere. Links and `..` end at the root. */
  #walk(parts: readonly string[], createsFolders: boolean): Trail | null {
    let trail: [string, Child][] = []
    const pending = parts.toReversed()
    let followed = 0
    for (let name = pending.pop(); name !== undefined; name = pending.pop()) {
      const { children } = this.#last(trail)
      if (children === null || trail.length > maxDepth) return null
      if (name === '..') trail.pop()
      if (name === '' || name === '.' || name === '..') continue
      const child =
        children.get(name) ??
        (createsFolders ? { node: folderNode(impliedFolder), layer: this.#layer } : null)
      if (child === null) return null
      children.set(name, child)
      const { type, target } = child.node.header
      if (type !== 'symlink') {
        trail.push([name, child])
        continue
      }
      followed += 1
      if (followed > maxFollowedLinks) return null
      if (target.startsWith('/')) trail = []
      pending.push(...target.split('/').toReversed())
    }
    return trail
  }

  #last(trail: Trail): FileNode {
    return trail.at(-1)?.[1].node ?? this.#root
  }
}

function folderNode(header: TarHeader): FileNode {
  return { header, source: '', hash: alloc(0), children: new Map() }
}

/** As in container runtimes, a name is relative to the root however it starts. */
function cleanParts(name: string): string[] {
  const parts: string[] = []
  for (const part of name.split('/')) {
    if (part === '..') parts.pop()
    else if (part !== '' && part !== '.') parts.push(part)
  }
  return parts
}
