/** Decodes a tree delta: the changes to the file list between two trees. */
import { compareText, concat, fromText, hashKey, type Bytes } from '../../base/bytes.ts'
import { fileBytesMax, pathBytesMax, treeEntriesMax } from '../../base/limits.ts'
import type { Manifest, TreeEntry, FileEntry } from '../manifest.ts'
import { pathFromBytes } from '../path-rules.ts'
import { ByteReader, badPatch, unzigzag } from '../byte-codec.ts'
import { DROP, EDIT, KEEP, PUT, deltaSources } from './tree-delta.ts'

/** An entry of the new tree. A target's hash is unknown until its content has been produced. */
type NewEntry =
  /** `source` is the path in the old tree that has a file's content. */
  | { readonly tag: 'known'; readonly entry: TreeEntry; readonly source?: string }
  | {
      readonly tag: 'target'
      readonly path: string
      readonly exec: boolean
      readonly target: number
    }

/** The new tree as described by a delta. */
export interface NewTree {
  readonly entries: readonly NewEntry[]
  /** Sizes of the contents to produce, in order. */
  readonly sizes: readonly number[]
  readonly sources: readonly FileEntry[]
}

/**
 * Decodes a delta against the old tree. All input must be consumed, paths must ascend and
 * references must resolve. Throws `PATCH_FAILED` or `BAD_TREE`. The path rules are checked later,
 * on the whole manifest.
 */
export function decodeDelta(bytes: Bytes, from: Manifest): NewTree {
  return new DeltaReader(bytes, from).read()
}

/** Builds the new manifest once the hash of every target is known. */
export function completeManifest({ entries, sizes }: NewTree, hashes: readonly Bytes[]): Manifest {
  return {
    entries: entries.map((item): TreeEntry => {
      if (item.tag === 'known') return item.entry
      const hash = hashes[item.target]
      const size = sizes[item.target]
      if (hash === undefined || size === undefined)
        throw badPatch('is missing the content of a file')
      return { tag: 'file', path: item.path, exec: item.exec, size, hash }
    })
  }
}

class DeltaReader {
  readonly #reader: ByteReader
  readonly #from: readonly TreeEntry[]
  readonly #entries: NewEntry[] = []
  readonly #sizes: number[] = []
  /** The old entries that were not kept. */
  readonly #replaced: TreeEntry[] = []
  #oldIndex = 0
  #lastPath = ''

  constructor(bytes: Bytes, from: Manifest) {
    this.#reader = new ByteReader(bytes, 'the tree delta')
    this.#from = from.entries
  }

  read(): NewTree {
    let lastOp: number | null = null
    while (this.#reader.remaining > 0) {
      const value = this.#reader.varint()
      const op = value % 4
      const count = Math.floor(value / 4)
      if ((op === KEEP || op === DROP) && (count < 1 || op === lastOp))
        throw badPatch('repeats an op')
      if ((op === EDIT || op === PUT) && count !== 0) throw badPatch('has an unexpected count')
      if (op === KEEP) this.#keep(count)
      else if (op === DROP) for (const entry of this.#take(count)) this.#replaced.push(entry)
      else if (op === EDIT) this.#edit()
      else this.#put()
      lastOp = op
    }
    if (this.#oldIndex !== this.#from.length)
      throw badPatch('does not cover all entries of the old tree')
    return {
      entries: this.#entries,
      sizes: this.#sizes,
      sources: this.#sources()
    }
  }

  /** The replaced contents that the new tree has nowhere. Few files need a key to be compared. */
  #sources(): readonly FileEntry[] {
    const starts = new Set(this.#replaced.map(startOf))
    const used = new Set<string>()
    for (const item of this.#entries) {
      if (item.tag === 'known' && item.entry.tag === 'file' && starts.has(startOf(item.entry)))
        used.add(hashKey(item.entry.hash))
    }
    return deltaSources(this.#replaced, used)
  }

  #keep(count: number): void {
    for (const entry of this.#take(count)) {
      this.#emit(entry.path, { tag: 'known', entry, source: entry.path })
    }
  }

  #take(count: number): readonly TreeEntry[] {
    if (count > this.#from.length - this.#oldIndex)
      throw badPatch('runs past the end of the old tree')
    const taken = this.#from.slice(this.#oldIndex, this.#oldIndex + count)
    this.#oldIndex += count
    return taken
  }

  #edit(): void {
    const [old] = this.#take(1)
    const size = (old?.tag === 'file' ? old.size : Number.NaN) + unzigzag(this.#reader.varint())
    if (old?.tag !== 'file') throw badPatch('edits an entry that is not a file')
    const { path, exec } = old
    this.#replaced.push(old)
    this.#emit(path, { tag: 'target', path, exec, target: this.#addTarget(size) })
  }

  #put(): void {
    const type = this.#reader.u8()
    const last = fromText(this.#lastPath)
    const shared = this.#reader.varint(last.byteLength)
    const rest = this.#reader.bytes(this.#reader.varint(pathBytesMax))
    const bytes = concat([last.subarray(0, shared), rest])
    if (bytes.byteLength > pathBytesMax) throw badPatch('has a path that is too long')
    const path = pathFromBytes(bytes)
    if (type === 3) this.#emit(path, { tag: 'known', entry: { tag: 'folder', path } })
    else if (type === 2) {
      const target = pathFromBytes(this.#reader.bytes(this.#reader.varint(pathBytesMax)))
      this.#emit(path, { tag: 'known', entry: { tag: 'link', path, target } })
    } else if (type < 2) this.#emit(path, this.#readFileEntry(path, type === 1))
    else throw badPatch(`has the unknown type ${type}`)
  }

  #readFileEntry(path: string, exec: boolean): NewEntry {
    const reference = this.#reader.varint()
    if (reference === 0) {
      return { tag: 'target', path, exec, target: this.#addTarget(this.#reader.varint()) }
    }
    const index = Math.floor((reference - 1) / 2)
    if (reference % 2 === 1) {
      if (index >= this.#sizes.length) throw badPatch('refers to content before introducing it')
      return { tag: 'target', path, exec, target: index }
    }
    const oldEntry = this.#from[index]
    if (oldEntry?.tag !== 'file') throw badPatch('copies an entry that is not a file')
    const { size, hash } = oldEntry
    return { tag: 'known', entry: { tag: 'file', path, exec, size, hash }, source: oldEntry.path }
  }

  #addTarget(size: number): number {
    if (!(size >= 0 && size <= fileBytesMax)) throw badPatch('has an invalid file size')
    this.#sizes.push(size)
    return this.#sizes.length - 1
  }

  #emit(path: string, entry: NewEntry): void {
    if (this.#entries.length > 0 && compareText(this.#lastPath, path) >= 0) {
      throw badPatch('lists paths out of order')
    }
    if (this.#entries.length >= treeEntriesMax) throw badPatch('has too many entries')
    this.#lastPath = path
    this.#entries.push(entry)
  }
}

/** The first two bytes of a file's hash. */
function startOf(entry: TreeEntry): number {
  return entry.tag === 'file' ? ((entry.hash[0] ?? 0) << 8) | (entry.hash[1] ?? 0) : -1
}
