/** Decides how a flattened image is stored in a release tree. */
import { ancestorFolders, checkPath } from '../../core/artifact/path-rules.ts'
import { fromChars, toHex } from '../../core/base/bytes.ts'
import { isOtaError, attempt } from '../../core/base/errors.ts'
import { fileBytesMax } from '../../core/base/limits.ts'
import { GIB } from '../../core/base/units.ts'
import {
  imageIdMax,
  imageModeBits,
  imageRootFolder,
  imageTimeMax
} from '../../core/records/image/metadata.ts'
import type { ImageEntry } from '../../core/records/image/types.ts'
import { hash } from '../../core/trust/hash.ts'
import { badImage, showPath } from './errors.ts'
import type { FileNode } from './flatten.ts'

const [setIdBits, setGroupBit] = [0o6000, 0o2000]
const capabilities = 'security.capability'
/** They describe the machine that built the image. */
const hostAttribute = /^(?:security\.selinux|com\.apple\.|(?:trusted|user)\.(?:fuse)?overlay)/

/** The paths that lose something, by what it is. */
export type Losses = Record<'setId' | 'devices' | 'capabilities' | 'attributes', string[]>

export interface TreePlan {
  readonly entries: readonly ImageEntry[]
  /** The path of each file in the release. */
  readonly files: ReadonlyMap<FileNode, string>
  readonly losses: Losses
}

/**
 * `nodes` are sorted. The result depends only on the arguments, so that signers get the same tree.
 * Nodes that cannot isolate containers reject a folder with the setgid bit.
 */
export function planTree(
  nodes: readonly (readonly [string, FileNode])[],
  isIsolated = false
): TreePlan {
  const entries: ImageEntry[] = []
  const files = new Map<FileNode, string>()
  const firstPaths = new Map<FileNode, string>()
  const losses: Losses = { setId: [], devices: [], capabilities: [], attributes: [] }
  const names = new StoredNames(
    new Set(nodes.flatMap(([path]) => (path.startsWith('%') ? [path] : [])))
  )
  for (const [name, node] of nodes) {
    const { type, target, uid, gid, size } = node.header
    const modeBits = imageModeBits | (isIsolated && type === 'folder' ? setGroupBit : 0)
    for (const loss of lossesOf(node, modeBits)) losses[loss].push(name)
    if (type === 'special') continue
    if ([uid, gid].some((id) => id < 0 || id > imageIdMax))
      throw badImage(`${showPath(name)} has an invalid owner`)
    const path = fromChars(name)
    const inode = { path, uid, gid, mtime: Math.min(Math.max(node.header.mtime, 0), imageTimeMax) }
    const mode = node.header.mode & modeBits
    const first = firstPaths.get(node)
    if (type === 'folder') entries.push({ tag: 'folder', ...inode, mode })
    else if (type === 'symlink')
      entries.push({ tag: 'symlink', ...inode, target: fromChars(target) })
    else if (first !== undefined) entries.push({ tag: 'hardlink', path, target: fromChars(first) })
    else {
      if (size > fileBytesMax) {
        throw badImage(
          `${showPath(name)} is larger than ${fileBytesMax / GIB} GiB`,
          'divide it, or remove it from the image'
        )
      }
      const storedAs = names.assign(name)
      firstPaths.set(node, name)
      files.set(node, `${imageRootFolder}/${storedAs ?? name}`)
      entries.push({ tag: 'file', ...inode, mode, storedAs })
    }
  }
  return { entries, files, losses }
}

function lossesOf(
  { header: { type, mode, attributes } }: FileNode,
  modeBits: number
): readonly (keyof Losses)[] {
  if (type === 'special') return ['devices']
  const found: (keyof Losses)[] = []
  if (type !== 'symlink' && (mode & setIdBits & ~modeBits) !== 0) found.push('setId')
  if (attributes.includes(capabilities)) found.push('capabilities')
  if (attributes.some((name) => name !== capabilities && !hostAttribute.test(name)))
    found.push('attributes')
  return found
}

/** Gives other names to the files whose paths some system, or a release tree, cannot hold. */
class StoredNames {
  readonly #taken: Set<string>
  /** The first spelling of each path, by its lower case. */
  readonly #spellings = new Map<string, string>()

  constructor(taken: Set<string>) {
    this.#taken = taken
  }

  /** Null if the file stays at its path. */
  assign(path: string): string | null {
    const paths = [...ancestorFolders(path), path]
    const isFree = (item: string): boolean =>
      (this.#spellings.get(item.toLowerCase()) ?? item) === item
    if (isPortable(path) && paths.every(isFree)) {
      for (const item of paths) this.#spellings.set(item.toLowerCase(), item)
      return null
    }
    // The end of the name keeps the file recognisable, and the hash keeps it in place between releases.
    const end = path
      .slice(path.lastIndexOf('/') + 1)
      .slice(-64)
      .replaceAll(/[^\w.+-]|\.$/g, '_')
    for (let seed = path; ; seed += '/') {
      const name = `%${toHex(hash([fromChars(seed)])).slice(0, 16)}-${end}`
      if (this.#taken.size < this.#taken.add(name).size) return name
    }
  }
}

/** Only ASCII is, because the rules for other names depend on the version of Unicode. */
function isPortable(path: string): boolean {
  if (path.startsWith('%') || /[^ -~]/.test(path)) return false
  return !isOtaError(attempt(() => checkPath(`${imageRootFolder}/${path}`, 'win32'), 'BAD_TREE'))
}
