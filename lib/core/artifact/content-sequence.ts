/**
 * The content sequence is the concatenation of a tree's distinct file contents, in manifest order.
 * This module builds, reads and chunks it.
 */
import { assert } from '../base/assert.ts'
import { alloc, equal, hashKey, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { chunkBytesMax } from '../base/limits.ts'
import { lowerBound } from '../base/collections.ts'
import { memoize } from '../base/memoize.ts'
import { MIB } from '../base/units.ts'
import type { Disk } from '../base/ports.ts'
import { hash, Hasher } from '../trust/hash.ts'
import { closesGroup, nextChunkSize, groupedBelow } from './chunker.ts'
import type { Manifest } from './manifest.ts'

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
