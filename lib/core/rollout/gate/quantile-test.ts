/** Tests a metric for regression by comparing canary and baseline nodes at several quantiles. */
import { assert } from '../../base/assert.ts'
import { log2q, meanq, ratio, type Lg, type Ratio } from '../../evidence/fixed-point.ts'
import type { MetricReadings } from '../../evidence/reports/metric-readings.ts'

/** Alternatives: canaries lie above a quantile of both arms ρ times as often. */
const rhos: readonly Ratio[] = [
  ratio(5n, 4n),
  ratio(3n, 2n),
  ratio(2n, 1n),
  ratio(3n, 1n),
  ratio(5n, 1n),
  ratio(10n, 1n),
  ratio(30n, 1n)
]
const gains = rhos.map(({ p, q }) => log2q(p, q))

/** Quantiles of both arms together, in thousandths. */
const quantiles = [500, 750, 900, 975] as const

/** The number of canary (`x`) and baseline (`y`) nodes at or above a pooled quantile. */
export interface QuantileCounts {
  readonly threshold: number
  readonly x: number
  readonly y: number
  readonly nT: number
  readonly nC: number
}

/** A bucket is 1/50 of a natural logarithm. */
const bucketsPerE = 50

/** round(ln(1 + margin) · 50), margin in thousandths, by integers alone. */
export function marginBuckets(margin: number): number {
  return lnBuckets(log2q(BigInt(1_000 + margin), 1_000n))
}

/** round(50 · ln 2 · lg), halves away from zero. */
export function lnBuckets(lg: Lg): number {
  // ln 2 in Q64
  const scaled = lg * 12_786_308_645_202_655_659n * BigInt(bucketsPerE)
  const whole = 1n << 96n
  const half = whole / 2n
  return Number(scaled >= 0n ? (scaled + half) / whole : -((-scaled + half) / whole))
}

/**
 * Counts one block at each quantile, after subtracting the margin from canary values. Thresholds
 * come from the pooled arms, so x and y depend only on the arm assignment.
 */
export function countAtQuantiles(
  { canaries, baseline }: MetricReadings,
  margin: number
): readonly QuantileCounts[] {
  const shifted = canaries.map((bucket) => bucket - margin)
  const pooled = [...shifted, ...baseline].toSorted((a, b) => a - b)
  if (pooled.length === 0) return []
  return quantiles.map((quantile) => {
    const threshold =
      pooled[Math.min(pooled.length - 1, Math.floor((pooled.length * quantile) / 1_000))] ?? 0
    const above = (list: readonly number[]) => list.filter((bucket) => bucket >= threshold).length
    return {
      threshold,
      x: above(shifted),
      y: above(baseline),
      nT: shifted.length,
      nC: baseline.length
    }
  })
}

/**
 * Evidence that a metric is worse by more than its margin: the relative e-process over all blocks,
 * averaged over quantiles and ρ.
 */
export function metricEvidenceLg(blocks: readonly MetricReadings[], margin: number): Lg {
  const shift = marginBuckets(margin)
  const blockCounts = blocks
    .map((block) => countAtQuantiles(block, shift))
    .filter(({ length }) => length > 0)
  if (blockCounts.length === 0) return 0n
  const lgs = quantiles.flatMap((_, q) =>
    rhos.map((rho, i) => processLg(blockCounts, { q, rho, i }))
  )
  return meanq(lgs)
}

function processLg(
  blockCounts: readonly (readonly QuantileCounts[])[],
  { q, rho, i }: { readonly q: number; readonly rho: Ratio; readonly i: number }
): Lg {
  let sum = 0n
  for (const block of blockCounts) {
    const counts = block[q]
    if (counts === undefined || counts.x + counts.y === 0) continue
    const wT = BigInt(counts.nT)
    const wC = BigInt(counts.nC)
    const cost = log2q(wC * rho.q + wT * rho.p, (wT + wC) * rho.q) + 1n
    sum += BigInt(counts.x) * (gains[i] ?? 0n) - BigInt(counts.x + counts.y) * cost
  }
  return sum
}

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
