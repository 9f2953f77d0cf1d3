/** The manifest: the canonical file list of a release tree, whose digest identifies the tree. */
import { alloc, compareText, copy, equal, fromText, type Bytes } from '../base/bytes.ts'
import { OtaError, type Facts } from '../base/errors.ts'
import { fileBytesMax, manifestBytesMax, pathBytesMax, treeEntriesMax } from '../base/limits.ts'
import { memoize } from '../base/memoize.ts'
import { MIB } from '../base/units.ts'
import { hash } from '../trust/hash.ts'
import {
  ancestorFolders,
  badPath,
  checkPath,
  fileTooLarge,
  foldPathCase,
  pathFromBytes,
  Refusals
} from './path-rules.ts'
import { checkSymlinks } from './symlink-rules.ts'
import { ByteReader, ByteSink } from './byte-codec.ts'

export type TreeEntry =
  | {
      readonly tag: 'file'
      readonly path: string
      /** The owner-execute bit. No other mode bits are preserved. */
      readonly exec: boolean
      readonly size: number
      /** BLAKE2b-256 of the content. */
      readonly hash: Bytes
    }
  | { readonly tag: 'link'; readonly path: string; readonly target: string }
  | { readonly tag: 'folder'; readonly path: string }

export type FileEntry = Extract<TreeEntry, { tag: 'file' }>
export type LinkEntry = Extract<TreeEntry, { tag: 'link' }>

/** Entries sorted by the bytes of their full path. Folders are listed only if empty. */
export interface Manifest {
  readonly entries: readonly TreeEntry[]
}

const magic = fromText('OTAM')
const version = 1
const hashAlg = 1
const digestKey = fromText('upswell/tree-digest/v1')

/** A release or an update encodes and decodes the same large manifests several times. */
const encodings = new WeakMap<Manifest, Bytes>()
let lastDecoded: readonly WeakRef<Manifest>[] = []

/** Keyed BLAKE2b-256 of the encoded manifest. Independent of the network id. */
export function treeDigest(manifestBytes: Bytes): Bytes {
  return hash([manifestBytes], digestKey)
}

/** Sum of all file sizes. A release signs this as `bytes`. */
export function totalFileBytes(manifest: Manifest): number {
  let sum = 0
  for (const entry of manifest.entries) if (entry.tag === 'file') sum += entry.size
  return sum
}

/** Includes the folders that the entries imply. A folder comes before what it contains. */
export const entriesByPath = memoize(({ entries }: Manifest): ReadonlyMap<string, TreeEntry> => {
  const byPath = new Map<string, TreeEntry>()
  let lastFolder = ''
  for (const entry of entries) {
    const folder = entry.path.slice(0, entry.path.lastIndexOf('/') + 1)
    if (folder !== lastFolder)
      for (const path of ancestorFolders(entry.path)) byPath.set(path, { tag: 'folder', path })
    lastFolder = folder
    byPath.set(entry.path, entry)
  }
  return byPath
})

/** Whether two trees are identical apart from the entries at `paths`. */
export function manifestsEqualExcept(
  left: Manifest,
  right: Manifest,
  paths: readonly string[]
): boolean {
  const compared = ({ entries }: Manifest): readonly TreeEntry[] =>
    entries
      .filter(({ path }) => !paths.includes(path))
      .toSorted((a, b) => (a.path < b.path ? -1 : 1))
  return isSameList(compared(left), compared(right))
}

/** Whether two lists have the same entries in the same order. */
export function isSameList(a: readonly TreeEntry[], b: readonly TreeEntry[]): boolean {
  return (
    a.length === b.length &&
    a.every((entry, i) => entry.path === b[i]?.path && isSameEntry(entry, b[i]))
  )
}

/** Compares two entries of the same path. */
export function isSameEntry(a: TreeEntry, b: TreeEntry | undefined): boolean {
  if (a.tag === 'file') return b?.tag === 'file' && a.exec === b.exec && equal(a.hash, b.hash)
  if (a.tag === 'link') return b?.tag === 'link' && a.target === b.target
  return b?.tag === 'folder'
}

/**
 * Returns the canonical encoding, with entries sorted. Throws `BAD_TREE` for invalid paths or
 * links. `platform` (`platform-arch`) enables the Windows name restrictions.
 */
export function encodeManifest(manifest: Manifest, platform = ''): Bytes {
  const known = encodings.get(manifest)
  if (known !== undefined && !platform.startsWith('win32')) return copy(known)
  const entries = manifest.entries.toSorted((a, b) => compareText(a.path, b.path))
  checkTree(entries, platform)
  return encodeChecked(manifest, entries)
}

/** Like `encodeManifest`, for entries that are in order and whose paths `checkTree` has accepted. */
export function encodeChecked(manifest: Manifest, entries = manifest.entries): Bytes {
  const out = new ByteSink()
  out.bytes(Uint8Array.of(...magic, version, hashAlg))
  out.varint(entries.length)
  for (const entry of entries) {
    out.u8(typeCode(entry))
    out.text(entry.path)
    if (entry.tag === 'link') out.text(entry.target)
    if (entry.tag !== 'file') continue
    out.varint(entry.size)
    out.bytes(entry.hash)
  }
  const bytes = out.toBytes()
  if (bytes.byteLength > manifestBytesMax) {
    throw treeTooLarge(`a file list of more than ${manifestBytesMax / MIB} MiB`)
  }
  encodings.set(manifest, bytes)
  return copy(bytes)
}

export function typeCode(entry: TreeEntry): number {
  if (entry.tag === 'file') return entry.exec ? 1 : 0
  return entry.tag === 'link' ? 2 : 3
}

/**
 * Decodes a manifest, accepting only the canonical encoding. Throws `UNSUPPORTED` for an unknown
 * version or hash algorithm and `BAD_TREE` for any other problem.
 */
export function decodeManifest(bytes: Bytes, platform = ''): Manifest {
  const known = platform.startsWith('win32') ? null : findDecoded(bytes)
  if (known !== null) return known
  const manifest = readManifest(bytes)
  checkTree(manifest.entries, platform)
  return remember(manifest)
}

function findDecoded(bytes: Bytes): Manifest | null {
  for (const kept of lastDecoded) {
    const known = kept.deref()
    if (known !== undefined && equal(encodings.get(known) ?? alloc(0), bytes)) return known
  }
  return null
}

function remember(manifest: Manifest): Manifest {
  lastDecoded = [new WeakRef(manifest), ...lastDecoded.slice(0, 3)]
  return manifest
}

/** The hashes are views of one copy of the bytes, which halves the memory of an entry. */
function readManifest(input: Bytes): Manifest {
  const bytes = copy(input)
  const reader = new ByteReader(bytes, 'the manifest')
  if (bytes.byteLength > manifestBytesMax) throw reader.error('is too long')
  if (!equal(reader.bytes(4), magic)) throw reader.error('does not begin with "OTAM"')
  const [foundVersion, foundAlg] = [reader.u8(), reader.u8()]
  if (foundVersion !== version || foundAlg !== hashAlg) {
    const message = `the manifest has version ${foundVersion} and hash ${foundAlg}, not 1 and 1`
    throw new OtaError('UNSUPPORTED', message)
  }
  const count = reader.varint(treeEntriesMax)
  const entries: TreeEntry[] = []
  let previous: string | null = null
  for (let i = 0; i < count; i += 1) {
    const type = reader.u8()
    const path = pathFromBytes(reader.bytes(reader.varint(pathBytesMax)))
    if (previous !== null && compareText(previous, path) >= 0) {
      throw badPath(path, 'is listed twice or out of order')
    }
    previous = path
    entries.push(decodeEntry(reader, type, path))
  }
  reader.end()
  const manifest = { entries }
  encodings.set(manifest, bytes)
  return manifest
}

/** A tree's digest, and what is stored as its encoded manifest. */
export interface StoredTree {
  readonly treeDigest: Bytes
  readonly manifestBytes?: Bytes | null
}

/**
 * Null unless the manifest has the digest. It must be one that was stored when its tree passed
 * `checkTree`, which is not repeated.
 */
export function decodeIfSigned({ treeDigest: digest, manifestBytes }: StoredTree): Manifest | null {
  return manifestBytes && equal(treeDigest(manifestBytes), digest)
    ? (findDecoded(manifestBytes) ?? remember(readManifest(manifestBytes)))
    : null
}

function decodeEntry(reader: ByteReader, type: number, path: string): TreeEntry {
  switch (type) {
    case 0:
    case 1: {
      const size = reader.varint(fileBytesMax)
      return { tag: 'file', path, exec: type === 1, size, hash: reader.bytes(32) }
    }
    case 2:
      return { tag: 'link', path, target: pathFromBytes(reader.bytes(reader.varint(pathBytesMax))) }
    case 3:
      return { tag: 'folder', path }
    default:
      throw badPath(path, `has the unknown type ${type}`)
  }
}

/** The error for a tree that has `excess`. */
export function treeTooLarge(excess: string, facts: Facts = {}): OtaError {
  return new OtaError('BAD_TREE', `the tree has ${excess}`, {
    hint: 'list what nodes do not need in .otaignore, remove development dependencies, or bundle the app',
    facts
  })
}

/** `have` is a lower bound if counting stopped at the limit. */
export function tooManyEntries(have: number): OtaError {
  const max = String(treeEntriesMax).replace(/\d{3}$/, ',$&')
  return treeTooLarge(`more than ${max} entries (files, links and empty folders)`, {
    have,
    max: treeEntriesMax
  })
}

/**
 * Checks paths, name collisions, parents and links, and throws for all refused entries together
 * with those already in `refusals`. Entries must be sorted and unique.
 */
export function checkTree(
  entries: readonly TreeEntry[],
  platform: string,
  refusals = new Refusals()
): void {
  if (entries.length === 0 && refusals.isEmpty) throw new OtaError('BAD_TREE', 'the tree is empty')
  if (entries.length > treeEntriesMax) throw tooManyEntries(entries.length)
  const names = new Map<string, 'file' | 'link' | 'folder'>()
  const folded = new Map<string, string>()
  const impliedFolders = new Set<string>()
  let lastFolder = ''
  for (const entry of entries) {
    const folder = entry.path.slice(0, entry.path.lastIndexOf('/') + 1)
    if (folder !== lastFolder)
      for (const parent of ancestorFolders(entry.path)) addImpliedFolder(parent)
    lastFolder = folder
    registerPath(entry.path)
    names.set(entry.path, entry.tag)
    if (entry.tag === 'file' && !(entry.size >= 0 && entry.size <= fileBytesMax)) {
      refusals.add(fileTooLarge(entry.path))
    }
  }
  // Listed folders are known to be empty here: a child is refused in `addImpliedFolder`.
  const links = entries.filter((entry) => entry.tag === 'link')
  checkSymlinks(links, names, refusals)
  refusals.throwIfAny()

  /** Records a path. Refuses it if it is invalid, or equals another one after case folding. */
  function registerPath(path: string): void {
    refusals.attempt(() => checkPath(path, platform))
    const key = foldPathCase(path)
    const collision = folded.get(key)
    if (collision === undefined) folded.set(key, path)
    else {
      const message = `and ${JSON.stringify(collision)} are the same name on some file systems`
      refusals.add(badPath(path, message, 'rename one of them'))
    }
  }

  function addImpliedFolder(folder: string): void {
    // An absolute path is refused under its own name.
    if (folder === '') return
    if (!names.has(folder)) {
      registerPath(folder)
      names.set(folder, 'folder')
      impliedFolders.add(folder)
    } else if (!impliedFolders.has(folder)) {
      refusals.add(badPath(folder, 'is an entry and has entries below it'))
    }
  }
}
