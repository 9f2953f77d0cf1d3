/** Finds matches with a hash index: several times faster than a suffix array, and nearly as good. */
import type { Bytes } from '../../base/bytes.ts'
import { KIB, MIB } from '../../base/units.ts'
import { alignTarget, type AlignmentParams, type Matches } from './align.ts'
import { encodeStreams, type PatchStreams } from './streams.ts'
import { isMostlyText, isTextAt, textBlockBytes } from './text-detection.ts'
import { countDifferent, rangesToSearch, viewOf } from './unchanged-runs.ts'
import type { ByteRange } from './windows.ts'

interface SearchParams extends AlignmentParams {
  /** Occurrences examined on each side of the current alignment. */
  readonly neighbours: number
  /** No search is made if at most this many of the next `lookAheadBytes` differ. */
  readonly maxDifferent: number
}

const strides = { minStride: 3, maxStride: 31 }
/** Code has many changed addresses, and gains from short matches nearby. Text needs long ones. */
const forBinary = { threshold: 2, perBit: 1, neighbours: 2, maxDifferent: 6, ...strides }
const forText = { threshold: 16, perBit: 2, neighbours: 4, maxDifferent: 2, ...strides }
const lookAheadBytes = 24
/** Longer matches are equally good, since an alignment continues as far as it fits. */
const maxMatchBytes = 256
const minMatchBytes = 4
/** A gram is read as two 32-bit words. For binaries, only its first five bytes count. */
const gramBytes = 8
/** Larger sources index every fourth position instead of every second. */
const maxDenseBytes = 4 * MIB
/** The low bits of an index entry repeat part of the hash, which avoids most reads of the source. */
const checkBits = 5
const checkMask = 2 ** checkBits - 1
const progressBytes = 256 * KIB

/** Returns the streams that produce `target` from `source`, which has at most 128 MiB. */
export function findStreamsQuickly(
  source: Bytes,
  target: Bytes,
  onProgress: (bytes: number) => void
): PatchStreams {
  const matcher = new HashMatcher(source, target)
  let reported = 0
  const ops = alignTarget(matcher, (k) => {
    if (k - reported >= progressBytes) onProgress((reported = k))
    return matcher.paramsAt(k)
  })
  return encodeStreams(source, target, ops)
}

class HashMatcher implements Matches {
  readonly source: Bytes
  readonly target: Bytes
  readonly #views: { readonly source: DataView; readonly target: DataView }
  readonly #index: GramIndex
  #block = -1
  #params: SearchParams = forBinary
  #at = 0

  constructor(source: Bytes, target: Bytes) {
    this.source = source
    this.target = target
    this.#views = { source: viewOf(source), target: viewOf(target) }
    this.#index = buildIndex(source, target)
  }

  paramsAt(k: number): SearchParams {
    const block = Math.floor(k / textBlockBytes)
    if (block !== this.#block) {
      this.#block = block
      this.#params = isTextAt(this.target, block * textBlockBytes) ? forText : forBinary
    }
    return this.#params
  }

  /** Prefers the match whose size most exceeds the bits of its distance. */
  size(k: number, wanted: number): number {
    const { neighbours, maxDifferent } = this.paramsAt(k)
    this.#at = 0
    if (this.#differentAhead(wanted, k) <= maxDifferent) return 0
    const { starts, entries, step, shift, mask } = this.#index
    const wantedEntry = (Math.max(0, wanted) / step) << checkBits
    const last = Math.min(k + step - 1, this.target.length - gramBytes)
    let bestSize = 0
    let bestGain = -32
    // One of these grams is at an indexed position of any match.
    for (let gram = k; gram <= last; gram += 1) {
      const hash = hashGram(this.#views.target, gram, mask)
      let from = starts[hash >>> shift] as number
      let to = starts[(hash >>> shift) + 1] as number
      if (to - from > 2 * neighbours) {
        from = bisect(entries, from + neighbours, to - neighbours, wantedEntry) - neighbours
        to = from + 2 * neighbours
      }
      for (let i = from; i < to; i += 1) {
        const entry = entries[i] as number
        const at = (entry >>> checkBits) * step - (gram - k)
        if (((entry ^ hash) & checkMask) !== 0 || at < 0) continue
        const size = this.#commonLength(at, k)
        const gain = size - (31 - Math.clz32(Math.abs(at - wanted) | 1))
        if (size < minMatchBytes || gain <= bestGain) continue
        bestGain = gain
        bestSize = size
        this.#at = at
      }
    }
    return bestSize
  }

  at(): number {
    return this.#at
  }

  nearest(): number {
    return this.#at
  }

  #differentAhead(at: number, k: number): number {
    const left = Math.min(this.source.length - at, this.target.length - k)
    if (at < 0 || left < lookAheadBytes) return lookAheadBytes
    return countDifferent(this.#views, at, k, lookAheadBytes)
  }

  #commonLength(at: number, k: number): number {
    const { source, target } = this
    const limit = Math.min(source.length - at, target.length - k, maxMatchBytes)
    const views = this.#views
    let same = 0
    for (; same + 4 <= limit; same += 4) {
      const bits = views.source.getInt32(at + same, true) ^ views.target.getInt32(k + same, true)
      if (bits !== 0) return same + ((31 - Math.clz32(bits & -bits)) >>> 3)
    }
    while (same < limit && source[at + same] === target[k + same]) same += 1
    return same
  }
}

/** The positions of a source, grouped by hash. Each group ascends, so the nearest can be found. */
interface GramIndex {
  /** Group `hash >>> shift` begins at this offset of `entries`, and ends where the next begins. */
  readonly starts: Int32Array
  /** The position divided by `step`, followed by `checkBits`. */
  readonly entries: Int32Array
  readonly step: number
  readonly shift: number
  /** Selects the hashed bytes of a gram's second word. */
  readonly mask: number
}

function buildIndex(source: Bytes, target: Bytes): GramIndex {
  const isSmall = source.length <= maxDenseBytes
  const step = isSmall ? 2 : 4
  const ranges = isSmall ? [{ start: 0, end: source.length }] : rangesToSearch(source, target)
  const positionsEnd = Math.max(0, Math.floor((source.length - gramBytes) / step) + 1)
  const positions = ranges.map(({ start, end }) => ({
    start: Math.min(positionsEnd, Math.ceil(start / step)),
    end: Math.min(positionsEnd, Math.ceil(end / step))
  }))
  const count = positions.reduce((sum, { start, end }) => sum + end - start, 0)
  // About six positions per group.
  const bits = Math.max(8, 29 - Math.clz32(count | 1))
  const index = {
    starts: new Int32Array(2 ** bits + 1),
    entries: new Int32Array(count),
    step,
    shift: 32 - bits,
    mask: isMostlyText(source) ? -1 : 0xff
  }
  const { starts } = index
  for (const range of positions) countGroups(viewOf(source), range, index)
  for (let i = 1; i < starts.length; i += 1) {
    starts[i] = (starts[i] as number) + (starts[i - 1] as number)
  }
  for (const range of positions.toReversed()) fillGroups(viewOf(source), range, index)
  return index
}

/** Adds the positions to the size of their groups in `starts`. */
function countGroups(source: DataView, { start, end }: ByteRange, index: GramIndex): void {
  const { starts, step, shift, mask } = index
  for (let i = start; i < end; i += 1) {
    const group = hashGram(source, i * step, mask) >>> shift
    starts[group] = (starts[group] as number) + 1
  }
}

/** Fills each group from its end, which moves `starts` to its beginning. */
function fillGroups(source: DataView, { start, end }: ByteRange, index: GramIndex): void {
  const { starts, entries, step, shift, mask } = index
  for (let i = end - 1; i >= start; i -= 1) {
    const hash = hashGram(source, i * step, mask)
    const slot = (starts[hash >>> shift] as number) - 1
    starts[hash >>> shift] = slot
    entries[slot] = (i << checkBits) | (hash & checkMask)
  }
}

function hashGram(view: DataView, at: number, mask: number): number {
  const low = Math.imul(view.getInt32(at, true), 0x9e3779b1)
  const hash = Math.imul(low ^ (low >>> 15) ^ (view.getInt32(at + 4, true) & mask), 0x85ebca6b)
  return hash ^ (hash >>> 17)
}

/** The first offset from `start` to `end` whose value is not below `wanted`. */
function bisect(sorted: Int32Array, start: number, end: number, wanted: number): number {
  let low = start
  for (let high = end; low < high;) {
    const middle = (low + high) >>> 1
    if ((sorted[middle] as number) < wanted) low = middle + 1
    else high = middle
  }
  return low
}
