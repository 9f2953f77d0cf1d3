/** Whether a reading shows progress on this node, and which pauses are usual for it. */
import { HOUR, MINUTE, SECOND } from '../../../../base/units.ts'
import { blockMs } from '../../baseline.ts'
import type { Sample } from '../../sample.ts'
import { exp, ln } from '../../sequential-test.ts'
import { changeOf, risesOf, type Movement, type Rises } from './movement.ts'
import { meansOf } from './usual-readings.ts'
import * as json from '../../../../records/json-format.ts'

export const usualFormat = json.struct({
  /**
   * - `rising`: it has only ever risen, and often enough to wait for the next rise.
   * - `unproven`: it may be a height, but has risen too seldom to tell. It gives no pass without a rise.
   * - `constant`: a gauge that has hardly moved, with a value that a level can also have.
   */
  kind: json.oneOf('rising', 'unproven', 'constant'),
  /** The mean time between two rises, and the number of gaps behind that mean. */
  gapMs: json.number,
  gaps: json.count,
  longestPauseMs: json.number
})

export type UsualProgress = json.Infer<typeof usualFormat>

/** A count of peers also rises after a start, so the value of a gauge helps to tell it from a height. */
export const countMax = { usual: 100, ever: 10_000 }
const risesNeeded = {
  /** In a counter, or in a gauge that is too large for a count of peers. */
  large: 3,
  /** In a smaller gauge that has risen lately. */
  small: 6,
  /** In a smaller gauge that has not. */
  settled: 12
}
/** No rollout waits for a reading that rises less often than this. */
export const slowestGapMs = 30 * MINUTE
/** Chains with slow blocks are higher than this, and most levels are lower. */
const slowChainMin = 100_000
/** A count of peers has settled after a pause of this length. */
const settledMs = 30 * MINUTE
/** A gauge that has hardly moved in a record of this length is a level. */
const constantMs = 3 * HOUR
/** A pause is unusual only beyond this multiple of the longest one. */
export const pauseSlack = 3
const minRegularBlocks = 8
/** A reading that has risen in each block of its history is progress, if that has so many blocks. */
const minRisingBlocks = 6

/** How rarely a good release may exceed a node's own limit for a pause. */
export const falseAlarmOneIn = {
  /** For each wait of the first node for its pass, and for a standstill. */
  firstRise: 500,
  /** For the whole watch of one node. */
  watch: 5_000
}

interface RisingReading {
  readonly name: string
  readonly isGauge: boolean
  readonly isDeclared: boolean
  readonly maxGapMs?: number | undefined
}

/** Null if an undeclared reading does not only rise. `blocks` are the old version's. */
export function usualProgress(
  { name, isGauge, isDeclared, maxGapMs = Infinity }: RisingReading,
  movement: Movement,
  blocks: readonly Sample[]
): UsualProgress | null {
  const rises = risesOf(movement, isGauge, isDeclared)
  if (rises === null) return null
  const { list, longestPauseMs } = rises
  const meanMs = list.reduce((sum, { gapMs }) => sum + gapMs, 0) / Math.max(1, list.length)
  const guessed = isGauge ? gaugeKind(movement, rises) : counterKind(rises)
  const found = isDeclared ? declaredKind(rises) : guessed
  if (found === null) return null
  const kind = found === 'rising' && meanMs > slowestGapMs ? 'unproven' : found
  const gapMs = Math.min(meanMs, maxGapMs, gapFromRegularity(meansOf(blocks, name), isGauge))
  return { kind, gapMs, gaps: list.length, longestPauseMs }
}

export function hasAlwaysRisen(blocks: readonly Sample[], name: string, isGauge: boolean): boolean {
  const means = meansOf(blocks, name)
  const hasRisen = (mean: number, index: number): boolean => {
    const before = isGauge ? means[index - 1] : 0
    return before === undefined || changeOf(before, mean) > 0
  }
  return means.length >= minRisingBlocks && means.every(hasRisen)
}

function declaredKind({ list }: Rises): UsualProgress['kind'] {
  return list.length > 0 ? 'rising' : 'unproven'
}

function counterKind({ list }: Rises): UsualProgress['kind'] | null {
  if (list.length === 0) return null
  return list.length >= risesNeeded.large ? 'rising' : 'unproven'
}

function gaugeKind(
  { value, fromMs, seenMs }: Movement,
  { list, pauseMs }: Rises
): UsualProgress['kind'] | null {
  const [rises, isMoving, isLarge] = [list.length, pauseMs < settledMs, value >= countMax.ever]
  if (isMoving && rises >= risesNeeded.small) return 'rising'
  if (value <= countMax.usual) return null
  if (rises >= (isLarge ? risesNeeded.large : risesNeeded.settled)) return 'rising'
  if (isMoving && rises >= risesNeeded.large) return 'unproven'
  if (seenMs - fromMs >= constantMs) return null
  const hasJustRisen = rises > 0 && pauseMs < blockMs
  return hasJustRisen || value >= slowChainMin ? 'unproven' : 'constant'
}

/**
 * Samples cannot show gaps that are shorter than their window, but even amounts do. With `n` random
 * events in a block, the variance of its amount is `1 / n` of the squared mean, or more. The result is
 * three times that estimate, which comes from few blocks.
 */
function gapFromRegularity(means: readonly number[], isGauge: boolean): number {
  // The newest block is not complete.
  const whole = means.slice(0, -1)
  const amounts = isGauge ? whole.slice(1).map((mean, index) => mean - (whole[index] ?? 0)) : whole
  const mean = amounts.reduce((sum, amount) => sum + amount, 0) / amounts.length
  if (amounts.length < minRegularBlocks || mean <= 0) return Infinity
  const variance = amounts.reduce((sum, amount) => sum + (amount - mean) ** 2, 0) / amounts.length
  return (3 * blockMs * variance) / mean ** 2
}

/** A quick reading shows that it keeps rising in this many gaps, but not in less time than this. */
const briefSpan = { gaps: 6, leastMs: 30 * SECOND }

/** Replaces `spanMs` as the time of catching up, except on the first node of a release that is no hotfix. */
export function briefSpanMs(
  spanMs: number,
  { gapMs, gaps }: Pick<UsualProgress, 'gapMs' | 'gaps'>
): number {
  return gaps === 0 ? spanMs : Math.min(spanMs, Math.max(briefSpan.leastMs, briefSpan.gaps * gapMs))
}

/** A pause of this length is far longer than any before. */
export function standstillMs({
  usual,
  graceMs
}: {
  readonly usual: UsualProgress
  readonly graceMs: number
}): number {
  if (usual.kind !== 'rising') return Infinity
  return Math.max(graceMs, pauseLimitMs(usual, falseAlarmOneIn.firstRise))
}

/** The old version has had no pause of nearly this length. Unlike the limits below, it allows nothing for a short record. */
export function longPauseMs({ longestPauseMs, gapMs }: UsualProgress): number {
  return pauseSlack * Math.max(longestPauseMs, gapMs)
}

/** The usual gaps do not explain a pause of this length, although a restart or an earlier outage may. */
export function unusualPauseMs({
  usual,
  spanMs
}: {
  readonly usual: UsualProgress
  readonly spanMs: number
}): number {
  return standstillMs({ usual: { ...usual, longestPauseMs: 0 }, graceMs: spanMs })
}

/**
 * The pause that one gap in `oneIn` exceeds if rises come at random times. After `n` gaps with a mean of
 * `m`, the next is longer than `t` with the chance `(1 + t / nm)^-n`, so a short record gives a wide limit.
 */
export function pauseLimitMs(usual: UsualProgress, oneIn: number): number {
  const { gapMs, gaps, longestPauseMs } = usual
  if (gaps === 0) return Infinity
  return Math.max(pauseSlack * longestPauseMs, gaps * gapMs * (exp(ln(oneIn) / gaps) - 1))
}
