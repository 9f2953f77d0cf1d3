/** Finds the long stretches that two versions of a file share, at the speed of comparing memory. */
import { equal, type Bytes } from '../../base/bytes.ts'
import { KIB, MIB } from '../../base/units.ts'
import type { ByteRange } from './windows.ts'

const blockBytes = 4 * KIB
/** The alignment finds a run by its ends, and new bytes often resemble those near them. */
const marginBytes = 32 * KIB
const gapPerNewByte = 256

/** The number of equal bytes from `at` in the source and from `k` in the target, at most `max`. */
export function commonLength(
  { source, target }: { readonly source: Bytes; readonly target: Bytes },
  at: number,
  k: number,
  max: number
): number {
  let same = 0
  // A native comparison pays off only for a long run.
  const short = Math.min(max, KIB)
  while (same < short && source[at + same] === target[k + same]) same += 1
  if (same < short) return same
  // Its size doubles while the run lasts, and then halves, to close in on the difference.
  for (let size = blockBytes, isEnding = false; size >= blockBytes;) {
    const end = same + size
    const isSame =
      end <= max && equal(source.subarray(at + same, at + end), target.subarray(k + same, k + end))
    if (isSame) same = end
    else isEnding = true
    size = isEnding ? size / 2 : 2 * size
  }
  while (same < max && source[at + same] === target[k + same]) same += 1
  return same
}

/** Counts the different bytes among `size` from `at` and from `k`. `size` is a multiple of 4 below 256. */
export function countDifferent(
  { source, target }: { readonly source: DataView; readonly target: DataView },
  at: number,
  k: number,
  size: number
): number {
  let counts = 0
  for (let i = 0; i < size; i += 4) {
    const bits = source.getInt32(at + i, true) ^ target.getInt32(k + i, true)
    // Adds 1 to each byte of `counts` whose byte of `bits` is not zero.
    counts += ((((bits & 0x7f7f7f7f) + 0x7f7f7f7f) | bits) >>> 7) & 0x01010101
  }
  return Math.imul(counts, 0x01010101) >>> 24
}

/**
 * The ascending ranges of the source in which matches must be searched. If at least half of the
 * target repeats long runs of the source, they leave out the inner parts of those runs.
 */
export function rangesToSearch(source: Bytes, target: Bytes): readonly ByteRange[] {
  const runs = findRuns(source, target)
  const ranges: ByteRange[] = []
  let searchedTo = 0
  const search = (start: number, end: number): void => {
    if (end > searchedTo) ranges.push({ start: Math.max(start, searchedTo), end })
    searchedTo = Math.max(searchedTo, end)
  }
  // Runs may overlap in the source, so the ends of one can lie inside another.
  const margins = runs.flatMap(({ start, end }) => [
    // A run is found at the first whole block that it has.
    { start: start - blockBytes, end: Math.min(end, start + marginBytes) },
    { start: Math.max(start, end - marginBytes), end }
  ])
  // A few new bytes are not worth an index of a large gap, such as the padding of a window.
  const newBytes = runs.reduce((left, { start, end }) => left - (end - start), target.length)
  const gapMax = Math.max(MIB, gapPerNewByte * newBytes)
  const gaps = gapsBetween(runs, source.length).filter(({ start, end }) => end - start <= gapMax)
  const wanted = [...gaps, ...margins]
  for (const { start, end } of wanted.toSorted(byStart)) search(start, end)
  return ranges
}

function byStart(a: ByteRange, b: ByteRange): number {
  return a.start - b.start
}

function gapsBetween(runs: readonly ByteRange[], size: number): readonly ByteRange[] {
  const gaps: ByteRange[] = []
  let coveredTo = 0
  for (const { start, end } of [...runs.toSorted(byStart), { start: size, end: size }]) {
    if (start > coveredTo) gaps.push({ start: coveredTo, end: start })
    coveredTo = Math.max(coveredTo, end)
  }
  return gaps
}

/** As rsync does, looks up each offset of the target among the blocks of the source. */
function findRuns(source: Bytes, target: Bytes): readonly ByteRange[] {
  const [sourceView, targetView] = [viewOf(source), viewOf(target)]
  const count = Math.floor(source.length / blockBytes)
  // Sixteen slots for each block, so that few are lost to collisions.
  const shift = Math.clz32(count | 1) - 4
  const slots = new Int32Array(2 ** (32 - shift)).fill(-1)
  for (let at = (count - 1) * blockBytes; at >= 0; at -= blockBytes)
    slots[hashBlock(sourceView, at) >>> shift] = at
  const runs: ByteRange[] = []
  const pair = { source, target }
  let giveUpAt = target.length / 2
  for (let k = 0; k + blockBytes <= target.length;) {
    if (k > giveUpAt) return []
    const at = slots[hashBlock(targetView, k) >>> shift] as number
    if (at < 0) {
      k += 1
      continue
    }
    const size = commonLength(pair, at, k, Math.min(source.length - at, target.length - k))
    if (size >= blockBytes) {
      runs.push({ start: at, end: at + size })
      giveUpAt += size
    }
    // Skipping a short match too keeps the time linear in repetitive data.
    k += Math.max(1, size)
  }
  return runs
}

/** Of three words only, since a match is compared in full. */
function hashBlock(view: DataView, at: number): number {
  const first = Math.imul(view.getInt32(at, true), 0x9e3779b1)
  const second = Math.imul(first ^ (first >>> 15) ^ view.getInt32(at + 1_021, true), 0x85ebca6b)
  return Math.imul(second ^ (second >>> 13) ^ view.getInt32(at + blockBytes - 4, true), 0xc2b2ae35)
}

export function viewOf(bytes: Bytes): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
