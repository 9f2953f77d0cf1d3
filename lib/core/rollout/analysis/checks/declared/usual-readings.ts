/** What is usual for a reading on this node, and how far it has moved from that. */
import { medianBy } from '../../../../base/collections.ts'
import type { MetricTotals } from '../../../../records/measurement.ts'
import { blockMs } from '../../baseline.ts'
import { addSamples, emptySample, readingsOf, type Sample } from '../../sample.ts'

export type Direction = 'down' | 'up'

/** Each reading as a multiple of its usual value on one node; null if both are zero. */
export type Trends = ReadonlyMap<string, number | null>

const minReadings = 3
/** A mean within so many standard errors of zero comes from a few bursts. */
const steadyErrors = 3
/** A reading is not steady if its worst normal value is below this share of the usual one. */
const steadyShare = 1 / 10
/** The range reaches this many times as far beyond the quartile as that is from the median. */
const spreadSteps = 3
const trendMax = 1_000

export function meanOf({ count, sum }: Pick<MetricTotals, 'count' | 'sum'>): number | null {
  return count === 0 ? null : sum / count
}

export function meansOf(blocks: readonly Sample[], name: string): readonly number[] {
  return blocks.flatMap((block) => meanOf(readingsOf(block, name)) ?? [])
}

export interface UsualRange {
  /** The quartile of the blocks on the bad side. */
  readonly usual: number
  /** The worst value that is normal for the old version. */
  readonly worst: number
  /** The length of the old version's longest bad stretch, which `worst` leaves out. */
  readonly stretchMs: number
}

/** Null without enough readings, or if a fall could not be told from an ordinary pause. */
export function usualRange(
  blocks: readonly Sample[],
  name: string,
  bad: Direction
): UsualRange | null {
  const { count, sum, sumOfSquares } = readingsOf(blocks.reduce(addSamples, emptySample), name)
  const means = meansOf(blocks, name)
  const byBadness = (a: number, b: number): number => (bad === 'down' ? a - b : b - a)
  const worstFirst = means.toSorted(byBadness)
  const [usual, median] = [worstFirst[means.length >> 2], medianBy(means, byBadness)]
  if (usual === undefined || median === undefined || count < minReadings) return null
  // One stretch may be a start or an outage. It makes the check wait longer, but does not blind it.
  const { from, length } = longestRun(means.map((mean) => isWorse(mean, usual, bad)))
  // An hour seldom includes the worst minutes of an uneven reading, so its spread widens the range too.
  const widened = usual > 0 && median > 0 ? usual * (usual / median) ** spreadSteps : usual
  const [worst = usual] = [widened, ...means.toSpliced(from, length)].toSorted(byBadness)
  const range = { usual, worst, stretchMs: length * blockMs }
  if (bad === 'up') return range
  const mean = sum / count
  const standardError = Math.sqrt(Math.max(0, sumOfSquares / count - mean ** 2) / count)
  const isSteady = Math.abs(mean) > steadyErrors * standardError && worst / usual >= steadyShare
  return usual !== 0 && isSteady ? range : null
}

function longestRun(flags: readonly boolean[]): { readonly from: number; readonly length: number } {
  let [longest, length] = [{ from: 0, length: 0 }, 0]
  for (const [index, flag] of flags.entries()) {
    length = flag ? length + 1 : 0
    if (length > longest.length) longest = { from: index + 1 - length, length }
  }
  return longest
}

/** Whether `value` is under half of `usual`, or over twice that. */
export function isWorse(value: number, usual: number, bad: Direction): boolean {
  return bad === 'down' ? value < usual - Math.abs(usual) / 2 : value > usual + Math.abs(usual)
}

/** Compares `recent` with the median of the earlier blocks. */
export function trendsOf(
  earlier: readonly Sample[],
  recent: Sample,
  names: readonly string[]
): Trends {
  const trends = new Map<string, number | null>()
  for (const name of names) {
    const [usual, now] = [
      medianBy(meansOf(earlier, name), (a, b) => a - b),
      meanOf(readingsOf(recent, name))
    ]
    if (usual === undefined || now === null || usual < 0 || now < 0) continue
    trends.set(name, usual + now === 0 ? null : Math.min(trendMax, now / usual))
  }
  return trends
}

/**
 * The change in the bad direction that most other nodes share; 1 if they share none. Null with fewer
 * than two of them, since the canary may be the only peer of a single one.
 */
export function sharedTrend(
  others: readonly Trends[],
  name: string,
  bad: Direction
): number | null {
  const worstFirst = others
    .map((trends) => trends.get(name))
    .flatMap((trend) => (trend === null && bad === 'up' ? 1 : (trend ?? [])))
    .toSorted((a, b) => (bad === 'down' ? a - b : b - a))
  const median = worstFirst[worstFirst.length >> 1]
  if (median === undefined || worstFirst.length < 2) return null
  return bad === 'down' ? Math.min(1, median) : Math.max(1, median)
}
