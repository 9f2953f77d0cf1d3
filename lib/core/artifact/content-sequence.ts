/**
 * The content sequence is the concatenation of a tree's distinct file contents, in manifest order.
 * This module builds, reads and chunks it.
 */
import { assert } from '../base/assert.ts'
import { alloc, equal, hashKey, type Bytes } from '../base/bytes.ts'
import { lowerBound } from '../base/collections.ts'
import { OtaError } from '../base/errors.ts'
import { chunkBytesMax } from '../base/limits.ts'
import { memoize } from '../base/memoize.ts'
import type { Disk } from '../base/ports.ts'
import { KIB, MIB } from '../base/units.ts'
import { hash, Hasher } from '../trust/hash.ts'
import type { Manifest } from './manifest.ts'

// Content-defined chunking (FastCDC with a gear hash, normalisation level 2). These rules are part
// of encoder 1: different boundaries would produce a different core key.

const chunkBytesMin = 16 * KIB
/** Beyond this size the looser mask applies, which makes a boundary more likely. */
const chunkBytesNormal = 64 * KIB
const strictMask = 0xffffc000
const looseMask = 0xfffc0000

/** Files below this size are grouped into shared chunks; larger ones are chunked individually. */
const groupedBelow = 64 * KIB
const groupBytesMax = 128 * KIB

/** Stored as signed integers, which are faster to add. */
const gear = new Int32Array(gearTable())

/** Generates the 256-entry gear hash table. */
export function gearTable(): Uint32Array {
  const table = new Uint32Array(256)
  let x = 0x9e3779b9
  for (let i = 0; i < 256; i += 1) {
    x = (x + 0x9e3779b9) >>> 0
    let q = x
    q = Math.imul(q ^ (q >>> 16), 0x85ebca6b)
    q = Math.imul(q ^ (q >>> 13), 0xc2b2ae35)
    table[i] = q ^ (q >>> 16)
  }
  return table
}

/**
 * Returns the size of the chunk that starts at `from`. `bytes` must extend at least `chunkBytesMax`
 * further, or to the end of the content.
 */
export function nextChunkSize(bytes: Bytes, from: number): number {
  const end = Math.min(bytes.byteLength, from + chunkBytesMax)
  const normal = Math.min(end, from + chunkBytesNormal)
  const first = from + chunkBytesMin
  const earlyBoundary = findBoundary(bytes, { first, start: first, end: normal }, strictMask)
  if (earlyBoundary !== null) return earlyBoundary - from
  if (normal === end) return end - from
  return (findBoundary(bytes, { first, start: normal, end }, looseMask) ?? end) - from
}

interface Range {
  /** First byte that contributes to the hash. Earlier bytes are never read. */
  readonly first: number
  readonly start: number
  readonly end: number
}

/** Returns the offset after the first byte where `hash & mask` is zero, or null. */
function findBoundary(bytes: Bytes, { first, start, end }: Range, mask: number): number | null {
  let offset = skipToBoundary(bytes, { start, end }, mask, hashAt(bytes, first, start))
  for (let h = hashAt(bytes, first, offset); offset < end; offset += 1) {
    h = ((h << 1) + (gear[bytes[offset] as number] as number)) | 0
    if ((h & mask) === 0) return offset + 1
  }
  return null
}

/** The rolling hash just before `offset`. Only the last 32 bytes affect it. */
function hashAt(bytes: Bytes, first: number, offset: number): number {
  let h = 0
  for (let i = Math.max(first, offset - 32); i < offset; i += 1)
    h = ((h << 1) + (gear[bytes[i] as number] as number)) | 0
  return h
}

/**
 * Advances four bytes at a time until it nears a boundary and returns that offset. This is the
 * hottest loop in packing, and 32-bit reads double its speed. It leaves the exact boundary to the
 * caller, because V8 deoptimises on reaching a branch it has not seen before.
 */
function skipToBoundary(
  bytes: Bytes,
  { start, end }: { readonly start: number; readonly end: number },
  mask: number,
  initialHash: number
): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  let h = initialHash
  let offset = start
  for (const last = end - 3; offset < last; offset += 4) {
    const word = view.getInt32(offset, true)
    const a = ((h << 1) + (gear[word & 255] as number)) | 0
    const b = ((a << 1) + (gear[(word >>> 8) & 255] as number)) | 0
    const c = ((b << 1) + (gear[(word >>> 16) & 255] as number)) | 0
    h = ((c << 1) + (gear[word >>> 24] as number)) | 0
    if ((a & mask) === 0 || (b & mask) === 0 || (c & mask) === 0 || (h & mask) === 0) return offset
  }
  return offset
}

/**
 * Whether a group of `groupSize` bytes ends after the file just added. The file's hash decides, so
 * inserting a file changes only one group.
 */
export function closesGroup(groupSize: number, contentSize: number, contentHash: Bytes): boolean {
  if (groupSize >= groupBytesMax) return true
  if (groupSize < chunkBytesMin) return false
  const [a = 0, b = 0, c = 0, d = 0] = contentHash
  const hashPrefix = a + b * 2 ** 8 + c * 2 ** 16 + d * 2 ** 24
  return hashPrefix < contentSize * 131_072
}

/** A distinct, non-empty file content. */
export interface FileContent {
  /** The first path with this content. */
  readonly path: string
  readonly size: number
  readonly hash: Bytes
  /** Offset in the sequence. */
  readonly start: number
}

export interface ContentSequence {
  readonly contents: readonly FileContent[]
  readonly size: number
}

export interface RawChunk {
  /** Offset in the sequence. */
  readonly start: number
  readonly raw: Bytes
}

/** The size of the chunk with which these bytes begin, if that needs no search. */
type KnownSize = (ahead: Bytes) => number | null

const windowBytes = MIB

export const buildContentSequence = memoize((manifest: Manifest): ContentSequence => {
  const seen = new Set<string>()
  const contents: FileContent[] = []
  let size = 0
  for (const entry of manifest.entries) {
    if (entry.tag !== 'file' || entry.size === 0) continue
    const key = hashKey(entry.hash)
    if (seen.has(key)) continue
    seen.add(key)
    contents.push({ path: entry.path, size: entry.size, hash: entry.hash, start: size })
    size += entry.size
  }
  return { contents, size }
})

/** Reads a range of the sequence from the files in `folder`. */
export async function readSequence(
  disk: Disk,
  folder: string,
  sequence: ContentSequence,
  range: { readonly start: number; readonly size: number }
): Promise<Bytes> {
  const raw = alloc(range.size)
  const end = range.start + range.size
  let position = range.start
  const first = lowerBound(sequence.contents, ({ start }) => start <= range.start) - 1
  for (let i = first; position < end; i += 1) {
    const content = sequence.contents[i]
    assert(content !== undefined, 'a range lies inside its sequence')
    const next = Math.min(content.start + content.size, end)
    const part = raw.subarray(position - range.start, next - range.start)
    await readInto(disk, `${folder}/${content.path}`, position - content.start, part)
    position = next
  }
  return raw
}

/** Splits a sequence into parts that are chunked separately: a large file, or a group of small ones. */
export function* segmentsOf(sequence: ContentSequence): Generator<readonly FileContent[]> {
  let group: FileContent[] = []
  let groupSize = 0
  for (const content of sequence.contents) {
    const isSmall = content.size < groupedBelow
    if (isSmall) {
      group.push(content)
      groupSize += content.size
    }
    if (groupSize > 0 && (!isSmall || closesGroup(groupSize, content.size, content.hash))) {
      yield group
      group = []
      groupSize = 0
    }
    if (!isSmall) yield [content]
  }
  if (groupSize > 0) yield group
}

/**
 * Returns a function that splits a segment into the chunks of encoder 1. Chunks share one buffer,
 * so each is valid only until the next is requested. If `isChecked`, it throws `HASH_MISMATCH` for
 * a file that no longer matches the manifest.
 */
export function segmentChunker(
  disk: Disk,
  folder: string,
  isChecked = true
): (segment: readonly FileContent[], known?: KnownSize) => AsyncGenerator<RawChunk> {
  const tree = { disk, folder, isChecked, window: alloc(windowBytes) }
  return async function* (segment, known) {
    const [first] = segment
    if (first !== undefined && first.size >= groupedBelow) yield* chunkFile(tree, first, known)
    else yield await readGroup(tree, segment)
  }
}

/** Chunks a whole tree without checking its files. Callers verify what they make of the chunks. */
export async function* chunkTree(
  disk: Disk,
  folder: string,
  sequence: ContentSequence
): AsyncGenerator<RawChunk> {
  const chunkSegment = segmentChunker(disk, folder, false)
  for (const segment of segmentsOf(sequence)) yield* chunkSegment(segment)
}

interface ChunkingContext {
  readonly disk: Disk
  readonly folder: string
  readonly isChecked: boolean
  readonly window: Bytes
}

/** Reads consecutive small files as one chunk. */
async function readGroup(
  { disk, folder, isChecked, window }: ChunkingContext,
  group: readonly FileContent[]
): Promise<RawChunk> {
  let end = 0
  for (const content of group) {
    const part = window.subarray(end, end + content.size)
    await readInto(disk, `${folder}/${content.path}`, 0, part)
    if (isChecked) checkContent(content, hash([part]))
    end += content.size
  }
  return { start: group[0]?.start ?? 0, raw: window.subarray(0, end) }
}

async function* chunkFile(
  { disk, folder, isChecked, window }: ChunkingContext,
  content: FileContent,
  known: KnownSize | undefined
): AsyncGenerator<RawChunk> {
  const path = `${folder}/${content.path}`
  const hasher = isChecked ? new Hasher() : null
  let from = 0
  let end = 0
  for (let done = 0; done < content.size;) {
    const remaining = content.size - done
    if (end - from < Math.min(chunkBytesMax, remaining)) {
      window.copyWithin(0, from, end)
      end -= from
      from = 0
      const more = Math.min(windowBytes, remaining) - end
      await readInto(disk, path, done + end, window.subarray(end, end + more))
      end += more
    }
    const size = known?.(window.subarray(from, end)) ?? nextChunkSize(window.subarray(0, end), from)
    const raw = window.subarray(from, from + size)
    hasher?.update(raw)
    yield { start: content.start + done, raw }
    from += size
    done += size
  }
  if (hasher !== null) checkContent(content, hasher.final())
}

function checkContent(content: FileContent, actualHash: Bytes): void {
  if (equal(content.hash, actualHash)) return
  const facts = { path: content.path }
  throw new OtaError('HASH_MISMATCH', `"${content.path}" changed while it was read`, { facts })
}

/** Reads exactly `size` bytes. Throws `HASH_MISMATCH` if the file is too short. */
export async function readExactly(
  disk: Disk,
  path: string,
  offset: number,
  size: number
): Promise<Bytes> {
  return requireLength(path, offset, size, await disk.readAt(path, offset, size))
}

/** Like `readExactly`, but fills an existing buffer. */
export async function readInto(
  disk: Disk,
  path: string,
  offset: number,
  into: Bytes
): Promise<void> {
  const size = into.byteLength
  const bytes = requireLength(path, offset, size, await disk.readAt(path, offset, size, into))
  if (bytes.buffer !== into.buffer) into.set(bytes)
}

function requireLength(path: string, offset: number, size: number, bytes: Bytes): Bytes {
  if (bytes.byteLength === size) return bytes
  const facts = { path, have: offset + bytes.byteLength, need: offset + size }
  throw new OtaError('HASH_MISMATCH', `"${path}" became shorter while it was read`, { facts })
}
