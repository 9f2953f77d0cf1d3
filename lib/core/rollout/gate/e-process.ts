/**
 * E-processes (sequential tests) for failure counts, in deterministic fixed-point logarithms.
 *
 * An ordinary significance test gives false alarms if it is repeated after every new report. An
 * e-process may be checked at any time. Its value E is like the wealth of a gambler who starts with
 * 1 and bets that the next failure is a canary's. If the release is no worse, the bets are at best
 * fair, so E ever reaches 100 with a chance of at most 1%. If the release is worse, E grows.
 *
 * The best bet depends on the factor ρ by which canaries fail more often, which is unknown. E is
 * therefore a mixture: the mean over several values of ρ.
 */
import { log2q, meanq, ratio, type Lg, type Ratio } from '../../evidence/fixed-point.ts'

/** Counts of one block: `x` of `nT` canaries and `y` of `nC` baseline nodes failed. */
export interface Block {
  readonly x: number
  readonly y: number
  readonly nT: number
  readonly nC: number
}

/** The alternatives of the mixture: canaries fail ρ times as often. */
const rhos: readonly Ratio[] = [
  [3, 2],
  [2, 1],
  [3, 1],
  [5, 1],
  [10, 1],
  [30, 1],
  [100, 1]
].map(([p, q]) => ratio(BigInt(p ?? 0), BigInt(q ?? 1)))

/** lg ρ of each alternative. */
const gains: readonly Lg[] = rhos.map((rho) => log2q(rho.p, rho.q))

/** Parts per million, or thousandths, as an exact fraction in lowest terms. */
export function share(value: number, whole: number): Ratio {
  return ratio(BigInt(value), BigInt(whole))
}

/**
 * The relative e-process per ρ over all blocks: "canaries fail ρ times as often" against "no
 * worse than the margin". `discounted` failures (the liar budget) are removed from the block with
 * the smallest canary share, where each weighs most. Rounds down.
 */
export function relativeLgs(
  blocks: readonly Block[],
  margin: Ratio,
  discounted: number
): readonly Lg[] {
  const withFailures = blocks.filter((block) => block.x + block.y > 0)
  const smallest = smallestShare(withFailures)
  const cached = shareCacheFor(margin)
  const costs = withFailures.map((block) => shareLgs(block, margin, cached))
  return rhos.map((_, i) => {
    const gain = gains[i] ?? 0n
    let failed = 0
    let sum = 0n
    withFailures.forEach((block, j) => {
      failed += block.x
      sum -= BigInt(block.x + block.y) * ((costs[j]?.[i] ?? 0n) + 1n)
    })
    sum += BigInt(failed) * gain
    if (discounted === 0 || smallest === null) return sum
    // Round the gain up, so that the discount is never too small.
    const cost = shareLgs(smallest, margin, cached)[i] ?? 0n
    return sum - BigInt(discounted) * (gain + 1n - cost)
  })
}

/** Cached logarithms keyed by (nT, nC). Few blocks change between evaluations. */
type ShareCache = Map<number, readonly Lg[]>

function shareCacheFor(margin: Ratio): ShareCache {
  const key = `${margin.p}/${margin.q}`
  const cached = shareCaches.get(key)
  if (cached !== undefined) return cached
  if (shareCaches.size >= 16) shareCaches.clear()
  const fresh: ShareCache = new Map()
  shareCaches.set(key, fresh)
  return fresh
}

const shareCaches = new Map<string, ShareCache>()
/** Cache limits: arms below 2²⁰ nodes, and about 4 MB of entries. */
const armMax = 1 << 20
const cacheEntriesMax = 8_192

function shareLgs(block: Block, margin: Ratio, cached: ShareCache): readonly Lg[] {
  const key = block.nT * armMax + block.nC
  const isCacheable = block.nT < armMax && block.nC < armMax
  const known = isCacheable ? cached.get(key) : undefined
  if (known !== undefined) return known
  const computed = rhos.map((rho) => shareLg(block, margin, rho))
  if (cached.size >= cacheEntriesMax) cached.clear()
  if (isCacheable) cached.set(key, computed)
  return computed
}

/** The mixture of `relativeLgs`. */
export function relative(blocks: readonly Block[], margin: Ratio, discounted = 0): Lg {
  return meanq(relativeLgs(blocks, margin, discounted))
}

/** Absolute e-process per ρ: x of n canaries failed, against a tolerance ε per node. */
export function absoluteLgs(x: number, n: number, tolerance: Ratio): readonly Lg[] {
  return oddsOf(tolerance).map(
    ({ failed, healthy }) => BigInt(x) * failed + BigInt(n - x) * healthy
  )
}

/** The contribution of one failed or healthy node per ρ. Cached per tolerance. */
function oddsOf(tolerance: Ratio): readonly Odds[] {
  const { p: e, q: g } = tolerance
  const key = `${e}/${g}`
  const cached = oddsCache.get(key)
  if (cached !== undefined) return cached
  const computed = rhos.map((rho) => {
    // p₁ = min(19/20, ρε)
    const capped = 20n * rho.p * e > 19n * rho.q * g
    const { p: s, q: t } = capped ? { p: 19n, q: 20n } : ratio(rho.p * e, rho.q * g)
    return { failed: log2q(s * g, t * e), healthy: log2q((t - s) * g, t * (g - e)) }
  })
  // Tolerances come from external policies, so the cache must be bounded.
  if (oddsCache.size >= 64) oddsCache.clear()
  oddsCache.set(key, computed)
  return computed
}

interface Odds {
  readonly failed: Lg
  readonly healthy: Lg
}

const oddsCache = new Map<string, readonly Odds[]>()

/** The mixture of `absoluteLgs`. */
export function absolute(x: number, n: number, tolerance: Ratio): Lg {
  return meanq(absoluteLgs(x, n, tolerance))
}

/**
 * The number of failures that are discounted as possibly false: the budget's share of n, at least 1
 * and at most x. One operator's failures are capped at the same number, so one operator alone
 * cannot raise the evidence. The share is rounded down, because rounding up would cost a first
 * stage of 150 nodes an eighth of its sensitivity.
 */
export function liarBudget(x: number, n: number, budgetPpm: number): number {
  if (budgetPpm === 0) return 0
  return Math.min(x, Math.max(1, Math.floor((budgetPpm * n) / 1_000_000)))
}

/** lg(1 + π(ρ−1)) of a block. */
function shareLg(block: Block, margin: Ratio, rho: Ratio): Lg {
  const wT = margin.p * BigInt(block.nT)
  const wC = margin.q * BigInt(block.nC)
  return log2q(wC * rho.q + wT * rho.p, (wT + wC) * rho.q)
}

/** The block with the smallest π = ρ₀nT / (ρ₀nT + nC), compared by cross-multiplication. */
function smallestShare(blocks: readonly Block[]): Block | null {
  let smallest: Block | null = null
  for (const block of blocks) {
    if (smallest === null || block.nT * smallest.nC < smallest.nT * block.nC) smallest = block
  }
  return smallest
}
