import type { Bytes } from '../../base/bytes.ts'

/** Fewer bits cost more steps of the search, more bits no less: three bytes are all it looks at. */
const bucketBitsLeast = 16
const bucketBitsMost = 24
/** Places of one match that are compared for nearness, on either side of it. */
const placesMost = 16

/** What is known of the source, for any target. */
interface Index {
  readonly order: Int32Array
  /** Where the suffixes begin that share the first bits of their first three bytes. */
  readonly buckets: Int32Array
  readonly shift: number
  /** Bytes of the source that were sorted. */
  readonly end: number
}

/**
 * Longest matches of the target in the source: 4 to 8 bytes of memory per byte of source. Kept,
 * they make a second parse cost a fraction of the first, and 8 bytes more per byte of target.
 */
export class Matches {
  readonly source: Bytes
  readonly target: Bytes
  readonly #index: Index
  readonly #order: Int32Array
  /** Sizes and one, so that nothing is written where nothing was looked for; and their ranks. */
  readonly #kept: { readonly sizes: Int32Array; readonly ranks: Int32Array } | null
  /** The match looked at last: its place in the target, its size and its index in the order. */
  #k = -1
  #size = 0
  #rank = 0
  /** Bytes that both suffixes beside the last search share with the target; -1: not looked at. */
  #lowSame = -1
  #highSame = -1

  /** `order` is the suffix array of the source: whole, or every second suffix. */
  constructor(source: Bytes, target: Bytes, order: Int32Array | Index, isKept = true) {
    this.source = source
    this.target = target
    this.#index = order instanceof Int32Array ? indexOf(source, order) : order
    this.#order = this.#index.order
    const size = target.byteLength
    this.#kept = isKept ? { sizes: new Int32Array(size), ranks: new Int32Array(size) } : null
  }

  /** The same source beside another target. */
  of(target: Bytes, isKept: boolean): Matches {
    return new Matches(this.source, target, this.#index, isKept)
  }

  /** Size of the longest match at `k`. */
  size(k: number): number {
    if (k !== this.#k) this.#look(k)
    return this.#size
  }

  /** Where the longest match at `k` stands. */
  at(k: number): number {
    return this.size(k) === 0 ? 0 : (this.#order[this.#rank] as number)
  }

  /**
   * Of the places where the longest match at `k` stands, one near to `wanted`: a short move is
   * written in fewer bytes, and mostly is the true one. Looks at a bounded number of places.
   */
  nearest(k: number, wanted: number): number {
    const size = this.size(k)
    let best = this.at(k)
    if (size === 0 || best === wanted) return best
    // equal ones stand side by side
    for (let step = -1; step <= 1; step += 2) {
      const end = this.#rank + step * placesMost
      for (let i = this.#rank + step; i !== end && this.#common(i, k, size) === size; i += step) {
        const at = this.#order[i] as number
        if (Math.abs(at - wanted) < Math.abs(best - wanted)) best = at
      }
    }
    return best
  }

  /** Whether the source has `size` bytes of the target from `k` on. */
  has(k: number, size: number): boolean {
    return this.#common(this.#search(k, size), k, size) === size
  }

  #look(k: number): void {
    const kept = this.#kept
    const known = kept === null ? 0 : (kept.sizes[k] as number)
    if (known === 0 || kept === null) this.#find(k)
    else [this.#size, this.#rank] = [known - 1, kept.ranks[k] as number]
    this.#k = k
    if (known > 0 || kept === null) return
    kept.sizes[k] = this.#size + 1
    kept.ranks[k] = this.#rank
  }

  #find(k: number): void {
    const most = this.target.byteLength - k
    const high = this.#search(k, most)
    const lowSame = this.#lowSame < 0 ? this.#common(high - 1, k, most) : this.#lowSame
    const highSame = this.#highSame < 0 ? this.#common(high, k, most) : this.#highSame
    const isHigh = highSame > lowSame
    this.#size = isHigh ? highSame : lowSame
    this.#rank = isHigh ? high : high - 1
  }

  /**
   * Index of the first suffix not below the target's at `k`, of which `most` bytes count; all
   * before it are. The hottest loop of all: by halves, each step two misses of the cache.
   */
  #search(k: number, most: number): number {
    const { source, target } = this
    const order = this.#order
    const n = this.#index.end
    let [low, high] = this.#rangeOf(k)
    // bytes shared with the suffixes at `low - 1` and `high`, once they were looked at
    let [lowSame, highSame] = [-1, -1]
    while (low < high) {
      const middle = (low + high) >>> 1
      const at = order[middle] as number
      const left = n - at < most ? n - at : most
      let same = lowSame < highSame ? lowSame : highSame
      if (same < 0) same = 0
      while (same < left && source[at + same] === target[k + same]) same += 1
      const isBelow =
        same < most &&
        (at + same >= n || (source[at + same] as number) < (target[k + same] as number))
      if (isBelow) {
        low = middle + 1
        lowSame = same
      } else {
        high = middle
        highSame = same
      }
    }
    this.#lowSame = lowSame
    this.#highSame = highSame
    return low
  }

  #common(i: number, k: number, most: number): number {
    const { source, target } = this
    const at = this.#order[i]
    if (at === undefined) return 0
    const left = Math.min(this.#index.end - at, most)
    let same = 0
    while (same < left && source[at + same] === target[k + same]) same += 1
    return same
  }

  /** The suffixes among which the target's belongs; at its end they share only what it has. */
  #rangeOf(k: number): [number, number] {
    const { target } = this
    const { buckets, shift } = this.#index
    const [a, b, c] = [target[k] as number, target[k + 1], target[k + 2]]
    const low = ((a << 16) | ((b ?? 0) << 8) | (c ?? 0)) >>> shift
    const high = ((a << 16) | ((b ?? 255) << 8) | (c ?? 255)) >>> shift
    return [buckets[low] as number, buckets[high + 1] as number]
  }
}

function indexOf(source: Bytes, order: Int32Array): Index {
  const step = order.length < source.byteLength ? 2 : 1
  // the table stays smaller than the suffix array
  const bits = 31 - Math.clz32(order.length | 1)
  const shift = 24 - Math.max(bucketBitsLeast, Math.min(bucketBitsMost, bits))
  return { order, buckets: bucketsOf(source, shift, step), shift, end: order.length * step }
}

/** A suffix of one or two bytes stands first in its bucket, as if zeros followed. */
function bucketsOf(source: Bytes, shift: number, step: number): Int32Array {
  const n = source.byteLength - (source.byteLength % step)
  const buckets = new Int32Array((0x1_00_00_00 >>> shift) + 1)
  let next = 0
  for (let i = n - 1; i >= 0; i -= 1) {
    // the first three bytes of the suffix at `i`
    next = ((source[i] as number) << 16) | (next >>> 8)
    if (i % step > 0) continue
    const bucket = (next >>> shift) + 1
    buckets[bucket] = (buckets[bucket] as number) + 1
  }
  for (let i = 1; i < buckets.length; i += 1) {
    buckets[i] = (buckets[i] as number) + (buckets[i - 1] as number)
  }
  return buckets
}
