/** Encodes the changes to the file list between two trees. */
import { compareText, fromText, hashKey, type Bytes } from '../../base/bytes.ts'
import { memoize } from '../../base/memoize.ts'
import {
  typeCode,
  isSameEntry,
  type Manifest,
  type TreeEntry,
  type FileEntry
} from '../manifest.ts'
import { ByteSink } from '../byte-codec.ts'

export const KEEP = 0
export const DROP = 1
export const EDIT = 2
export const PUT = 3

/** A delta contains no hashes. It is verified by the digest of the resulting tree. */
export interface TreeDelta {
  readonly bytes: Bytes
  /** Contents of the new tree that the old one lacks, in order of introduction. */
  readonly targets: readonly FileEntry[]
  /** Contents of the old tree that the new one lacks, in order of first appearance. */
  readonly sources: readonly FileEntry[]
  /** For each target, the old file at the same path, or null. */
  readonly partners: readonly (FileEntry | null)[]
}

/** Encodes the delta from `from` to `to`. `from` is empty for a solid stream. */
export function encodeDelta(from: Manifest, to: Manifest): TreeDelta {
  return new DeltaWriter(from, to).write()
}

class DeltaWriter {
  readonly #from: readonly TreeEntry[]
  readonly #to: readonly TreeEntry[]
  readonly #out = new ByteSink()
  readonly #targets: FileEntry[] = []
  readonly #partners: (FileEntry | null)[] = []
  /** Index of the first old entry with each content hash. */
  readonly #oldIndexByHash: ReadonlyMap<string, number>
  readonly #introduced = new Map<string, number>()
  readonly #newHashes: ReadonlyMap<string, number>
  #run: { op: number; count: number } | null = null
  #lastPath = ''

  constructor(from: Manifest, to: Manifest) {
    this.#from = from.entries
    this.#to = to.entries
    this.#newHashes = contentHashes(to)
    this.#oldIndexByHash = contentHashes(from)
  }

  write(): TreeDelta {
    let [a, b] = [0, 0]
    while (a < this.#from.length || b < this.#to.length) {
      const old = this.#from[a] ?? null
      const next = this.#to[b] ?? null
      const order = comparePaths(old, next)
      if (order < 0) this.#repeat(DROP)
      else if (order > 0) this.#put(next)
      else this.#diffEntry(old, next)
      if (order <= 0) a += 1
      if (order >= 0) b += 1
    }
    this.#flush()
    return {
      bytes: this.#out.toBytes(),
      targets: this.#targets,
      sources: deltaSources(this.#from, this.#newHashes),
      partners: this.#partners
    }
  }

  /** Handles a path present in both trees. */
  #diffEntry(old: TreeEntry | null, next: TreeEntry | null): void {
    if (old === null || next === null) return
    if (isSameEntry(old, next)) {
      this.#repeat(KEEP)
      this.#lastPath = next.path
      return
    }
    const isEdit =
      old.tag === 'file' && next.tag === 'file' && old.exec === next.exec && this.#isNew(next)
    if (!isEdit) {
      this.#repeat(DROP)
      this.#put(next)
      return
    }
    this.#flush()
    this.#out.varint(EDIT)
    this.#out.zigzag(next.size - old.size)
    this.#introduce(next, old)
    this.#lastPath = next.path
  }

  #put(entry: TreeEntry | null): void {
    if (entry === null) return
    this.#flush()
    const path = fromText(entry.path)
    const shared = commonPrefixLength(fromText(this.#lastPath), path)
    this.#out.varint(PUT)
    this.#out.u8(typeCode(entry))
    this.#out.varint(shared)
    this.#writeSized(path.subarray(shared))
    this.#lastPath = entry.path
    if (entry.tag === 'link') this.#writeSized(fromText(entry.target))
    if (entry.tag === 'file') this.#writeReference(entry)
  }

  #writeReference(entry: FileEntry): void {
    const key = hashKey(entry.hash)
    const target = this.#introduced.get(key)
    const oldIndex = this.#oldIndexByHash.get(key)
    if (target !== undefined) this.#out.varint(1 + 2 * target)
    else if (oldIndex !== undefined) {
      this.#out.varint(2 + 2 * oldIndex)
    } else {
      this.#out.varint(0)
      this.#out.varint(entry.size)
      this.#introduce(entry, null)
    }
  }

  #introduce(entry: FileEntry, old: FileEntry | null): void {
    this.#introduced.set(hashKey(entry.hash), this.#targets.length)
    this.#targets.push(entry)
    this.#partners.push(old)
  }

  #isNew({ hash }: FileEntry): boolean {
    const key = hashKey(hash)
    return !this.#introduced.has(key) && !this.#oldIndexByHash.has(key)
  }

  #writeSized(bytes: Bytes): void {
    this.#out.varint(bytes.byteLength)
    this.#out.bytes(bytes)
  }

  #repeat(op: number): void {
    if (this.#run?.op === op) this.#run.count += 1
    else {
      this.#flush()
      this.#run = { op, count: 1 }
    }
  }

  #flush(): void {
    if (this.#run !== null) this.#out.varint(this.#run.count * 4 + this.#run.op)
    this.#run = null
  }
}

/** The distinct contents of the old tree that are not in `used`. Shared by writer and reader. */
export function deltaSources(
  entries: readonly TreeEntry[],
  used: Pick<ReadonlySet<string>, 'has'>
): readonly FileEntry[] {
  const seen = new Set<string>()
  return entries.filter((entry): entry is FileEntry => {
    if (entry.tag !== 'file' || entry.size === 0) return false
    const key = hashKey(entry.hash)
    if (used.has(key) || seen.has(key)) return false
    seen.add(key)
    return true
  })
}

/** The index of the first entry with each content, by `hashKey`. */
export const contentHashes = memoize(({ entries }: Manifest): ReadonlyMap<string, number> => {
  const first = new Map<string, number>()
  for (const [index, entry] of entries.entries()) {
    if (entry.tag !== 'file') continue
    const key = hashKey(entry.hash)
    if (!first.has(key)) first.set(key, index)
  }
  return first
})

/** Negative if the path is only in the old tree, positive if only in the new one, 0 if in both. */
function comparePaths(old: TreeEntry | null, next: TreeEntry | null): number {
  if (old === null) return 1
  if (next === null) return -1
  return old.path === next.path ? 0 : compareText(old.path, next.path)
}

function commonPrefixLength(a: Bytes, b: Bytes): number {
  const max = Math.min(a.byteLength, b.byteLength)
  let shared = 0
  while (shared < max && a[shared] === b[shared]) shared += 1
  return shared
}
