/**
 * Content-defined chunking (FastCDC with a gear hash, normalisation level 2). These rules are part
 * of encoder 1: different boundaries would produce a different core key.
 */
import type { Bytes } from '../base/bytes.ts'
import { chunkBytesMax } from '../base/limits.ts'
import { KIB } from '../base/units.ts'

const chunkBytesMin = 16 * KIB
/** Beyond this size the looser mask applies, which makes a boundary more likely. */
const chunkBytesNormal = 64 * KIB
const strictMask = 0xffffc000
const looseMask = 0xfffc0000

/** Files below this size are grouped into shared chunks; larger ones are chunked individually. */
export const groupedBelow = 64 * KIB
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
