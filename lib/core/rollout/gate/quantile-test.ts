/** Tests a metric for regression by comparing canary and baseline nodes at several quantiles. */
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
