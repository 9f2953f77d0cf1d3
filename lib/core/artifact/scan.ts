/** Builds a manifest by walking a folder and hashing its files, and checks a folder against a signed tree. */
import { alloc, compareText, equal, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { fileBytesMax, pathDepthMax, treeEntriesMax } from '../base/limits.ts'
import type { Disk, Stat } from '../base/ports.ts'
import { MIB } from '../base/units.ts'
import type { Artifact } from '../records/authority/release.ts'
import { hash, Hasher } from '../trust/hash.ts'
import { readInto } from './content-sequence.ts'
import {
  checkTree,
  encodeManifest,
  tooManyEntries,
  totalFileBytes,
  treeDigest,
  type Manifest,
  type TreeEntry
} from './manifest.ts'
import { badPath, fileTooLarge, Refusals, tooDeep } from './path-rules.ts'
import type { WindowsScan } from './portable-attributes.ts'
import { persistTarget } from './symlink-rules.ts'
import { TaskPool } from './task-pool.ts'

/** Read buffer size, so that large files are never fully in memory. */
const bufferBytes = MIB
const setIdBits = 0o6000
const ownerExec = 0o100
const setIdHint = 'releases cannot have one: chmod u-s,g-s FILE'
const utf8Hint = 'convert such names: convmv -f latin1 -t utf8'

/** Spares a scan the reading of files. Paths are relative to the folder. */
export interface KnownHashes {
  get(path: string, stat: Stat): Bytes | null
  /** Receives the hash of a file that had this stamp before and after it was read. */
  add?(path: string, stamp: string, hash: Bytes): void
}

/** Takes a file to have the content of the entry with its path and size. */
export function hashesOfManifest({ entries }: Manifest): KnownHashes {
  const byPath = new Map(entries.map((entry) => [entry.path, entry]))
  return {
    get(path, { size }) {
      const entry = byPath.get(path)
      return entry?.tag === 'file' && entry.size === size ? entry.hash : null
    }
  }
}

/**
 * Returns the manifest of a folder. Throws `BAD_TREE` for a device, FIFO, socket, set-id file or
 * non-UTF-8 name, or if a tree limit is exceeded. The error then also covers the path and
 * link rules, which are otherwise left to `encodeManifest`. Links to persistent paths are left out.
 */
export async function scanTree(
  disk: Disk,
  folder: string,
  known: KnownHashes | null = null
): Promise<Manifest> {
  const root = await disk.stat(folder)
  if (root === null || root.type !== 'folder') throw badPath(folder, 'is not a folder')
  const windows =
    disk.isWindows === true
      ? await (await import('./portable-attributes.ts')).openWindowsScan(disk, folder)
      : null
  const [pool, refusals] = [new TaskPool(), new Refusals()]
  const walk: Walk = {
    disk,
    folder,
    known,
    windows,
    entries: [],
    pool,
    refusals,
    buffers: [],
    count: 0
  }
  try {
    await scanFolder(walk, '')
    await walk.pool.end()
  } finally {
    await walk.pool.settle()
  }
  const found = windows?.withLinks(walk.entries) ?? walk.entries
  // Manifest order is by the bytes of the full path: `a-b` comes before `a/b`.
  const entries = found.toSorted((a, b) => compareText(a.path, b.path))
  if (!refusals.isEmpty) checkTree(entries, '', refusals)
  return { entries }
}

interface Walk {
  readonly disk: Disk
  readonly folder: string
  readonly known: KnownHashes | null
  readonly windows: WindowsScan | null
  readonly entries: TreeEntry[]
  /** Hashes files concurrently, so entries are appended in completion order. */
  readonly pool: TaskPool
  /** Idle read buffers. Allocating one per file would take as long as reading the file. */
  readonly buffers: Bytes[]
  readonly refusals: Refusals
  /** Entries found so far, including those that are being hashed or were refused. */
  count: number
}

async function scanFolder(walk: Walk, path: string): Promise<void> {
  const prefix = path === '' ? '' : `${path}/`
  const names = await walk.disk.list(`${walk.folder}/${path}`)
  const countBefore = walk.count
  for (const name of names) {
    if (walk.windows?.isHidden(prefix + name) !== true) await scanEntry(walk, prefix + name)
  }
  if (walk.count > countBefore || path === '') return
  countEntry(walk)
  walk.entries.push({ tag: 'folder', path })
}

function countEntry(walk: Walk): void {
  walk.count += 1
  if (walk.count > treeEntriesMax) throw tooManyEntries(walk.count)
}

async function scanEntry(walk: Walk, path: string): Promise<void> {
  const { disk, entries, refusals } = walk
  const fullPath = `${walk.folder}/${path}`
  const stat = await disk.stat(fullPath)
  const target = stat?.type === 'link' ? await disk.readLink(fullPath) : ''
  if (target !== '' && target === persistTarget(path)) return
  if (stat?.type !== 'folder') countEntry(walk)
  // A name that is not UTF-8 no longer refers to the file once decoded.
  if (stat === null) return refusals.add(badPath(path, 'has a name that is not UTF-8', utf8Hint))
  switch (stat.type) {
    case 'file':
      if ((stat.mode & setIdBits) !== 0) refusals.add(badPath(path, 'has a set-id bit', setIdHint))
      if (stat.size > fileBytesMax) refusals.add(fileTooLarge(path))
      return await scanFile(walk, path, stat)
    case 'link':
      entries.push({ tag: 'link', path, target })
      return
    case 'folder':
      if (path.split('/').length < pathDepthMax) await scanFolder(walk, path)
      else refusals.add(tooDeep(path))
      return
    case 'other':
      refusals.add(badPath(path, 'is a device, fifo or socket', 'leave it out of the folder'))
  }
}

async function scanFile(walk: Walk, path: string, stat: Stat): Promise<void> {
  const { disk, known } = walk
  const { size, stamp } = stat
  const exec =
    stat.exec ??
    (walk.windows === null ? null : await walk.windows.isExecutable(path)) ??
    (stat.mode & ownerExec) !== 0
  // After a refusal, the rest is listed only to find the other refused paths.
  const knownHash = walk.refusals.isEmpty ? (known?.get(path, stat) ?? null) : alloc(32)
  if (knownHash !== null) {
    walk.entries.push({ tag: 'file', path, exec, size, hash: knownHash })
    return
  }
  await walk.pool.start(async () => {
    const file = `${walk.folder}/${path}`
    const buffer = walk.buffers.pop() ?? alloc(bufferBytes)
    const fileHash = await hashFile(disk, file, size, buffer)
    walk.buffers.push(buffer)
    walk.entries.push({ tag: 'file', path, exec, size, hash: fileHash })
    if (known?.add === undefined || stamp === undefined) return
    if ((await disk.stat(file))?.stamp === stamp) known.add(path, stamp, fileHash)
  })
}

/** BLAKE2b-256 of the first `size` bytes of a file, read through one buffer. */
export async function hashFile(
  disk: Disk,
  path: string,
  size: number,
  buffer = alloc(Math.min(bufferBytes, size))
): Promise<Bytes> {
  if (size > 0 && size <= buffer.byteLength) {
    // For a small file, the state of a hasher costs as much as hashing.
    const whole = buffer.subarray(0, size)
    await readInto(disk, path, 0, whole)
    return hash([whole])
  }
  const hasher = new Hasher()
  for (let offset = 0; offset < size; offset += buffer.byteLength) {
    const part = buffer.subarray(0, size - offset)
    await readInto(disk, path, offset, part)
    hasher.update(part)
  }
  return hasher.final()
}

/** The signed properties that a folder must match. */
export type ExpectedTree = Pick<Artifact, 'platform' | 'treeDigest' | 'entries' | 'bytes'>

/**
 * A faster way to find that a folder has exactly the entries of a manifest, with the same types or
 * the same content. After false, a scan decides and names the difference.
 */
export type QuickCheck = (
  folder: string,
  manifest: Manifest,
  compared: 'types' | 'content'
) => Promise<boolean>

/**
 * Rehashes a folder and compares its tree digest. Runs after unpacking and before execution. Throws
 * `BAD_TREE` for missing, extra or invalid entries and `HASH_MISMATCH` for different content. If
 * `manifest` is given, the error names the path. Returns the folder's manifest.
 */
export async function verifyTree(
  disk: Disk,
  folder: string,
  expected: ExpectedTree,
  manifest: Manifest | null = null
): Promise<Manifest> {
  const onDisk = await scanTree(disk, folder)
  if (manifest !== null) compareTrees(manifest, onDisk)
  if (onDisk.entries.length !== expected.entries || totalFileBytes(onDisk) !== expected.bytes) {
    const facts = { have: onDisk.entries.length, need: expected.entries }
    throw new OtaError('BAD_TREE', `the entries of "${folder}" differ from the signed tree`, {
      facts
    })
  }
  if (
    !equal(treeDigest(encodeManifest(manifest ?? onDisk, expected.platform)), expected.treeDigest)
  ) {
    throw new OtaError('HASH_MISMATCH', `"${folder}" does not have the signed tree digest`)
  }
  return onDisk
}

function compareTrees(expected: Manifest, actual: Manifest): void {
  const onDisk = new Map(actual.entries.map((entry) => [entry.path, entry]))
  for (const entry of expected.entries) {
    const diskEntry = onDisk.get(entry.path)
    if (diskEntry === undefined) throw badPath(entry.path, 'is in the manifest but missing on disk')
    compareEntries(entry, diskEntry)
    onDisk.delete(entry.path)
  }
  for (const path of onDisk.keys()) throw badPath(path, 'is on disk but not in the manifest')
}

function compareEntries(expected: TreeEntry, actual: TreeEntry): void {
  if (expected.tag === 'file' && actual.tag === 'file') {
    if (expected.exec !== actual.exec) throw badPath(expected.path, 'has the wrong executable bit')
    if (expected.size === actual.size && equal(expected.hash, actual.hash)) return
    const facts = { path: expected.path }
    const message = `the content of ${JSON.stringify(expected.path)} does not match the manifest`
    throw new OtaError('HASH_MISMATCH', message, { facts })
  }
  if (expected.tag !== actual.tag)
    throw badPath(expected.path, `is a ${actual.tag}, expected a ${expected.tag}`)
  if (expected.tag === 'link' && actual.tag === 'link' && expected.target !== actual.target) {
    throw badPath(expected.path, 'is a link with the wrong target')
  }
}
