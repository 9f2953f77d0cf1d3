import type { Bytes } from '../../base/bytes.ts'

/** Fewer bucket bits mean more search steps. A bucket key covers at most three bytes. */
const minBucketBits = 16
const maxBucketBits = 24
/** Number of equally long matches examined in each direction when looking for the nearest. */
const maxNeighbours = 16

/** An index of the source, reusable across targets. */
interface SourceIndex {
  readonly order: Int32Array
  /** Start of each group of suffixes that share the leading bits of their first three bytes. */
  readonly buckets: Int32Array
  readonly shift: number
  /** Number of source bytes indexed. */
  readonly end: number
}

/**
 * Finds the longest matches of the target in the source, using 4 to 8 bytes of memory per source
 * byte. The optional cache makes repeated alignment much faster and costs 8 bytes per target byte.
 */
export class MatchFinder {
  readonly source: Bytes
  readonly target: Bytes
  readonly #index: SourceIndex
  readonly #order: Int32Array
  /** Match size plus one (0 means not searched yet) and rank, by target offset. */
  readonly #cache: { readonly sizes: Int32Array; readonly ranks: Int32Array } | null
  /** The most recent match: its target offset, size and rank in the suffix array. */
  #k = -1
  #size = 0
  #rank = 0
  /** Prefix lengths shared by the target and the suffixes around the last search; -1 if unknown. */
  #lowSame = -1
  #highSame = -1

  /** `order` is the suffix array of the source, with all suffixes or every second one. */
  constructor(source: Bytes, target: Bytes, order: Int32Array | SourceIndex, useCache = true) {
    this.source = source
    this.target = target
    this.#index = order instanceof Int32Array ? buildIndex(source, order) : order
    this.#order = this.#index.order
    const size = target.byteLength
    this.#cache = useCache ? { sizes: new Int32Array(size), ranks: new Int32Array(size) } : null
  }

  /** Returns a finder for another target that shares this source index. */
  withTarget(target: Bytes, useCache: boolean): MatchFinder {
    return new MatchFinder(this.source, target, this.#index, useCache)
  }

  /** Size of the longest match at `k`. */
  size(k: number): number {
    if (k !== this.#k) this.#lookUp(k)
    return this.#size
  }

  /** Source offset of the longest match at `k`. */
  at(k: number): number {
    return this.size(k) === 0 ? 0 : (this.#order[this.#rank] as number)
  }

  /**
   * Returns an occurrence of the longest match at `k` close to `wanted`. A short seek encodes in
   * fewer bytes and is usually the right one. Examines a bounded number of occurrences.
   */
  nearest(k: number, wanted: number): number {
    const size = this.size(k)
    let best = this.at(k)
    if (size === 0 || best === wanted) return best
    // Equal matches are adjacent in the suffix array.
    for (let step = -1; step <= 1; step += 2) {
      const end = this.#rank + step * maxNeighbours
      for (
        let i = this.#rank + step;
        i !== end && this.#commonLength(i, k, size) === size;
        i += step
      ) {
        const at = this.#order[i] as number
        if (Math.abs(at - wanted) < Math.abs(best - wanted)) best = at
      }
    }
    return best
  }

  /** Whether the source contains the `size` target bytes starting at `k`. */
  has(k: number, size: number): boolean {
    return this.#commonLength(this.#search(k, size), k, size) === size
  }

  #lookUp(k: number): void {
    const cache = this.#cache
    const cached = cache === null ? 0 : (cache.sizes[k] as number)
    if (cached === 0 || cache === null) this.#find(k)
    else [this.#size, this.#rank] = [cached - 1, cache.ranks[k] as number]
    this.#k = k
    if (cached > 0 || cache === null) return
    cache.sizes[k] = this.#size + 1
    cache.ranks[k] = this.#rank
  }

  #find(k: number): void {
    const maxLength = this.target.byteLength - k
    const high = this.#search(k, maxLength)
    const lowSame = this.#lowSame < 0 ? this.#commonLength(high - 1, k, maxLength) : this.#lowSame
    const highSame = this.#highSame < 0 ? this.#commonLength(high, k, maxLength) : this.#highSame
    const isHigh = highSame > lowSame
    this.#size = isHigh ? highSame : lowSame
    this.#rank = isHigh ? high : high - 1
  }

  /**
   * Binary search for the first suffix not less than the `maxLength` target bytes at `k`. This is
   * the hottest loop: each step costs two cache misses.
   */
  #search(k: number, maxLength: number): number {
    const { source, target } = this
    const order = this.#order
    const n = this.#index.end
    let [low, high] = this.#bucketRange(k)
    // Prefix lengths shared with the suffixes at `low - 1` and `high`, once compared.
    let [lowSame, highSame] = [-1, -1]
    while (low < high) {
      const middle = (low + high) >>> 1
      const at = order[middle] as number
      const limit = n - at < maxLength ? n - at : maxLength
      let same = lowSame < highSame ? lowSame : highSame
      if (same < 0) same = 0
      while (same < limit && source[at + same] === target[k + same]) same += 1
      const isBelow =
        same < maxLength &&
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

  #commonLength(i: number, k: number, maxLength: number): number {
    const { source, target } = this
    const at = this.#order[i]
    if (at === undefined) return 0
    const limit = Math.min(this.#index.end - at, maxLength)
    let same = 0
    while (same < limit && source[at + same] === target[k + same]) same += 1
    return same
  }

  /** The suffix array range to search. Wider if fewer than three target bytes remain. */
  #bucketRange(k: number): [number, number] {
    const { target } = this
    const { buckets, shift } = this.#index
    const [a, b, c] = [target[k] as number, target[k + 1], target[k + 2]]
    const low = ((a << 16) | ((b ?? 0) << 8) | (c ?? 0)) >>> shift
    const high = ((a << 16) | ((b ?? 255) << 8) | (c ?? 255)) >>> shift
    return [buckets[low] as number, buckets[high + 1] as number]
  }
}

function buildIndex(source: Bytes, order: Int32Array): SourceIndex {
  const step = order.length < source.byteLength ? 2 : 1
  // Keep the table smaller than the suffix array.
  const bits = 31 - Math.clz32(order.length | 1)
  const shift = 24 - Math.max(minBucketBits, Math.min(maxBucketBits, bits))
  return { order, buckets: buildBuckets(source, shift, step), shift, end: order.length * step }
}

/** Suffixes of one or two bytes are treated as zero-padded and sort first in their bucket. */
function buildBuckets(source: Bytes, shift: number, step: number): Int32Array {
  const n = source.byteLength - (source.byteLength % step)
  const buckets = new Int32Array((0x1_00_00_00 >>> shift) + 1)
  let next = 0
  for (let i = n - 1; i >= 0; i -= 1) {
    // The first three bytes of the suffix at `i`.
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
