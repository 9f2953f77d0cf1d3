import type { Bytes } from '../base/bytes.ts'
import { chunkBytesMax } from '../base/limits.ts'
import { KIB } from '../base/units.ts'

/**
 * Where contents are cut (gear hash; FastCDC, normalised level 2). The rule is part of encoder 1:
 * another cut gives another core key.
 */
const chunkBytesMin = 16 * KIB
/** From here on the looser mask cuts sooner. */
const chunkBytesNormal = 64 * KIB
const strictMask = 0xffffc000
const looseMask = 0xfffc0000

/** A content of this size or more is cut alone; smaller ones are grouped. */
export const groupedBelow = 64 * KIB
const groupBytesMax = 128 * KIB

/** As signed numbers, which the loop adds quicker. */
const gear = new Int32Array(gearTable())

/** The 256 numbers of the gear hash. */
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
 * Size of the chunk that begins at `from`. `bytes` must reach `chunkBytesMax` further or to the end
 * of the content.
 */
export function cut(bytes: Bytes, from: number): number {
  const end = Math.min(bytes.byteLength, from + chunkBytesMax)
  const normal = Math.min(end, from + chunkBytesNormal)
  const first = from + chunkBytesMin
  const soon = cutWithin(bytes, { first, start: first, end: normal }, strictMask)
  if (soon !== null) return soon - from
  if (normal === end) return end - from
  return (cutWithin(bytes, { first, start: normal, end }, looseMask) ?? end) - from
}

interface Range {
  /** The first byte of the chunk that counts; none before it is read. */
  readonly first: number
  readonly start: number
  readonly end: number
}

/**
 * Behind the first byte of a range where the hash has none of the bits of `mask`; null: there is
 * none.
 */
function cutWithin(bytes: Bytes, { first, start, end }: Range, mask: number): number | null {
  let at = passOver(bytes, { start, end }, mask, hashAt(bytes, first, start))
  for (let h = hashAt(bytes, first, at); at < end; at += 1) {
    h = ((h << 1) + (gear[bytes[at] as number] as number)) | 0
    if ((h & mask) === 0) return at + 1
  }
  return null
}

/** The hash behind the byte before `at`: bytes more than 32 before it have been shifted out. */
function hashAt(bytes: Bytes, first: number, at: number): number {
  let h = 0
  for (let i = Math.max(first, at - 32); i < at; i += 1)
    h = ((h << 1) + (gear[bytes[i] as number] as number)) | 0
  return h
}

/**
 * Goes on, four bytes a turn, while there is no cut, and says where it stopped. Hottest loop of all
 * that is done to a tree: one read for four bytes doubles its speed. It ends without reckoning
 * where the cut is, because V8 throws its fast code away at each place it has not seen before.
 */
function passOver(
  bytes: Bytes,
  { start, end }: { readonly start: number; readonly end: number },
  mask: number,
  before: number
): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  let h = before
  let at = start
  for (const last = end - 3; at < last; at += 4) {
    const four = view.getInt32(at, true)
    const a = ((h << 1) + (gear[four & 255] as number)) | 0
    const b = ((a << 1) + (gear[(four >>> 8) & 255] as number)) | 0
    const c = ((b << 1) + (gear[(four >>> 16) & 255] as number)) | 0
    h = ((c << 1) + (gear[four >>> 24] as number)) | 0
    if ((a & mask) === 0 || (b & mask) === 0 || (c & mask) === 0 || (h & mask) === 0) return at
  }
  return at
}

/**
 * Whether a group of `groupSize` bytes closes after the content just appended to it. The content's
 * hash decides, so that an inserted file disturbs one group only.
 */
export function closesGroup(groupSize: number, contentSize: number, contentHash: Bytes): boolean {
  if (groupSize >= groupBytesMax) return true
  if (groupSize < chunkBytesMin) return false
  const [a = 0, b = 0, c = 0, d = 0] = contentHash
  const draw = a + b * 2 ** 8 + c * 2 ** 16 + d * 2 ** 24
  return draw < contentSize * 131_072
}
