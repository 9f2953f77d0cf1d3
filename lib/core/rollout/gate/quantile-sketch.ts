import { assert } from '../../base/assert.ts'
import { log2q, type Lg } from '../../evidence/fixed-point.ts'
import { lnBuckets } from './quantile-test.ts'

/** Width of a cell: values in one differ by at most 4 %, so a quantile is within 2 %. */
const cellWidth: Lg = log2q(104n, 100n)

/**
 * A compact, mergeable log-scale histogram of one metric's integer readings (such as microseconds
 * or bytes). It stays on the node; only a before/after bucket is published.
 */
export class Sketch {
  readonly #cells = new Map<number, number>()
  #count = 0

  /** The counts per cell, for persistence. `of` restores them. */
  cells(): [number, number][] {
    return [...this.#cells]
  }

  static of(cells: readonly (readonly [number, number])[]): Sketch {
    const sketch = new Sketch()
    for (const [cell, count] of cells) {
      sketch.#cells.set(cell, count)
      sketch.#count += count
    }
    return sketch
  }

  get count(): number {
    return this.#count
  }

  /** Adds a non-negative integer reading. */
  add(value: number): void {
    assert(Number.isSafeInteger(value) && value >= 0, 'a reading is a whole number')
    const cell = Number(log2q(BigInt(value) + 1n, 1n) / cellWidth)
    this.#cells.set(cell, (this.#cells.get(cell) ?? 0) + 1)
    this.#count++
  }

  merge(other: Sketch): void {
    for (const [cell, count] of other.#cells) {
      this.#cells.set(cell, (this.#cells.get(cell) ?? 0) + count)
    }
    this.#count += other.#count
  }

  /** Logarithm of the value at a quantile (in thousandths). Null if the sketch is empty. */
  quantileLg(quantile: number): Lg | null {
    if (this.#count === 0) return null
    const rank = Math.min(this.#count - 1, Math.floor((this.#count * quantile) / 1_000))
    let seen = 0
    for (const cell of [...this.#cells.keys()].toSorted((a, b) => a - b)) {
      seen += this.#cells.get(cell) ?? 0
      if (seen > rank) return BigInt(cell) * cellWidth + cellWidth / 2n
    }
    return null
  }
}

/** The sum of a rate's readings, in units of 1/`scale`, and their count. */
interface RateSum {
  readonly sum: number
  readonly count: number
}

/** Like `bucketOf`, for the mean of a rate. Adds half an event to avoid dividing by zero. */
export function rateBucketOf(
  before: RateSum,
  after: RateSum,
  { scale, bad, denMin }: { scale: number; bad: 'up' | 'down'; denMin: number }
): number | null | undefined {
  if (before.count < denMin) return undefined
  if (after.count === 0) return null
  const lgOf = ({ sum, count }: RateSum): Lg =>
    log2q(2n * BigInt(sum) + BigInt(scale), 2n * BigInt(scale) * BigInt(count + 1))
  const lg = lgOf(after) - lgOf(before)
  return lnBuckets(bad === 'up' ? lg : -lg)
}

/**
 * The bucket of ln(after / before) at one quantile; larger is worse. Null if readings stopped,
 * which counts as the worst value. Undefined if the baseline has too few readings.
 */
export function bucketOf(
  before: Sketch,
  after: Sketch,
  { quantile, bad, denMin }: { quantile: number; bad: 'up' | 'down'; denMin: number }
): number | null | undefined {
  const beforeLg = before.quantileLg(quantile)
  if (before.count < denMin || beforeLg === null) return undefined
  const afterLg = after.quantileLg(quantile)
  if (afterLg === null) return null
  return lnBuckets(bad === 'up' ? afterLg - beforeLg : beforeLg - afterLg)
}
