import { assert } from '../base/assert.ts'
import { alloc, equal, toHex, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { chunkBytesMax } from '../base/limits.ts'
import { MIB } from '../base/units.ts'
import type { Disk } from '../base/ports.ts'
import { hash, Hasher } from '../trust/hash.ts'
import { closesGroup, cut, groupedBelow } from './chunk.ts'
import type { Manifest } from './manifest.ts'

/** One distinct, non-empty content at its place in the content sequence. */
export interface Content {
  /** Where it is first in the tree. */
  readonly path: string
  readonly size: number
  readonly hash: Bytes
  /** Offset in the sequence. */
  readonly start: number
}

/** All distinct contents of a tree, one after the other, in manifest order. */
export interface Sequence {
  readonly contents: readonly Content[]
  readonly size: number
}

export interface Piece {
  /** Offset in the sequence. */
  readonly start: number
  readonly raw: Bytes
}

const windowBytes = MIB

export function sequenceOf(manifest: Manifest): Sequence {
  const seen = new Set<string>()
  const contents: Content[] = []
  let size = 0
  for (const entry of manifest.entries) {
    if (entry.tag !== 'file' || entry.size === 0) continue
    const key = toHex(entry.hash)
    if (seen.has(key)) continue
    seen.add(key)
    contents.push({ path: entry.path, size: entry.size, hash: entry.hash, start: size })
    size += entry.size
  }
  return { contents, size }
}

/** `size` bytes of the sequence from `start`, read from the files in `folder`. */
export async function readSequence(
  disk: Disk,
  folder: string,
  sequence: Sequence,
  range: { readonly start: number; readonly size: number }
): Promise<Bytes> {
  const raw = alloc(range.size)
  const end = range.start + range.size
  let at = range.start
  for (let i = contentAt(sequence, at); at < end; i += 1) {
    const content = sequence.contents[i]
    assert(content !== undefined, 'a range lies inside its sequence')
    const next = Math.min(content.start + content.size, end)
    const part = raw.subarray(at - range.start, next - range.start)
    await fill(disk, `${folder}/${content.path}`, at - content.start, part)
    at = next
  }
  return raw
}

/** Index of the content that holds offset `at` (by halves; contents are in order). */
function contentAt(sequence: Sequence, at: number): number {
  let low = 0
  let high = sequence.contents.length - 1
  while (low < high) {
    const middle = (low + high + 1) >> 1
    if ((sequence.contents[middle]?.start ?? 0) <= at) low = middle
    else high = middle - 1
  }
  return low
}

/**
 * Cuts the files of a tree into the pieces of encoder 1, each of which is good until the next one
 * is asked for: all are read into one window. Hashes what it reads: `HASH_MISMATCH` for a file that
 * is no longer what its manifest says. Who proves in the end what is made of the pieces can do
 * without (`isChecked`).
 */
export async function* cutTree(
  disk: Disk,
  folder: string,
  sequence: Sequence,
  { isChecked = true } = {}
): AsyncGenerator<Piece> {
  const tree = { disk, folder, isChecked, window: alloc(windowBytes) }
  let group: Content[] = []
  let groupSize = 0
  for (const content of sequence.contents) {
    const small = content.size < groupedBelow
    if (groupSize > 0 && !small) {
      yield await readGroup(tree, group)
      group = []
      groupSize = 0
    }
    if (!small) {
      yield* cutContent(tree, content)
      continue
    }
    group.push(content)
    groupSize += content.size
    if (closesGroup(groupSize, content.size, content.hash)) {
      yield await readGroup(tree, group)
      group = []
      groupSize = 0
    }
  }
  if (groupSize > 0) yield await readGroup(tree, group)
}

interface Tree {
  readonly disk: Disk
  readonly folder: string
  readonly isChecked: boolean
  readonly window: Bytes
}

/** Small contents that follow each other, as one piece. */
async function readGroup(
  { disk, folder, isChecked, window }: Tree,
  group: readonly Content[]
): Promise<Piece> {
  let end = 0
  for (const content of group) {
    const part = window.subarray(end, end + content.size)
    await fill(disk, `${folder}/${content.path}`, 0, part)
    if (isChecked) checkContent(content, hash([part]))
    end += content.size
  }
  return { start: group[0]?.start ?? 0, raw: window.subarray(0, end) }
}

async function* cutContent(
  { disk, folder, isChecked, window }: Tree,
  content: Content
): AsyncGenerator<Piece> {
  const path = `${folder}/${content.path}`
  const hasher = isChecked ? new Hasher() : null
  let from = 0
  let end = 0
  for (let done = 0; done < content.size;) {
    const left = content.size - done
    if (end - from < Math.min(chunkBytesMax, left)) {
      window.copyWithin(0, from, end)
      end -= from
      from = 0
      const more = Math.min(windowBytes, left) - end
      await fill(disk, path, done + end, window.subarray(end, end + more))
      end += more
    }
    const size = cut(window.subarray(0, end), from)
    const raw = window.subarray(from, from + size)
    hasher?.update(raw)
    yield { start: content.start + done, raw }
    from += size
    done += size
  }
  if (hasher !== null) checkContent(content, hasher.final())
}

function checkContent(content: Content, found: Bytes): void {
  if (equal(content.hash, found)) return
  const facts = { path: content.path }
  throw new OtaError('HASH_MISMATCH', `"${content.path}" changed while it was read`, { facts })
}

/** Reads a range that must be there; a file that became shorter is `HASH_MISMATCH`. */
export async function readExactly(
  disk: Disk,
  path: string,
  offset: number,
  size: number
): Promise<Bytes> {
  return enough(path, offset, size, await disk.readAt(path, offset, size))
}

/** The same into memory that is there, all of it. */
export async function fill(disk: Disk, path: string, offset: number, into: Bytes): Promise<void> {
  const size = into.byteLength
  const bytes = enough(path, offset, size, await disk.readAt(path, offset, size, into))
  if (bytes.buffer !== into.buffer) into.set(bytes)
}

function enough(path: string, offset: number, size: number, bytes: Bytes): Bytes {
  if (bytes.byteLength === size) return bytes
  const facts = { path, have: offset + bytes.byteLength, need: offset + size }
  throw new OtaError('HASH_MISMATCH', `"${path}" became shorter while it was read`, { facts })
}
