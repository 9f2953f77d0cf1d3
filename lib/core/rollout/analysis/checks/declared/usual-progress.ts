/**
 * Records when each reading (an app metric) has risen on this node, across releases. From that record it
 * tells progress, such as a block height, from a level, such as a count of peers, and computes how long a
 * pause between two rises may be before it is suspicious.
 */
import { DAY, HOUR, MINUTE, SECOND } from '../../../../base/units.ts'
import * as json from '../../../../records/json-format.ts'
import { blockMs } from '../../baseline.ts'
import type { Sample } from '../../sample.ts'
import { exp, ln } from '../../sequential-test.ts'
import { meansOf, type DeclaredReading } from './readings.ts'

const risesFormat = json.struct({
  /** The latest, oldest first, each with the observed time since the one before. */
  list: json.array(json.struct({ atMs: json.number, gapMs: json.number })),
  /** The observed time since the last rise, or since the running version started. */
  pauseMs: json.number,
  /** The longest pause that has ended within the last day, and when it ended. */
  longestPauseMs: json.number,
  longestAtMs: json.number
})

export type Rises = json.Infer<typeof risesFormat>

export const movementFormat = json.struct({
  /** The version that gave the last value. */
  release: json.string,
  fromMs: json.number,
  seenMs: json.number,
  value: json.number,
  /** The latest times at which the value fell while one version ran. */
  fallsMs: json.array(json.number),
  /** The old version's last value, if the new one began below half of it, like a total kept in memory. */
  resetFrom: json.orNull(json.number),
  /** Samples do not say what a reading is. A gauge rises when it grows, a counter when its rate is above zero. */
  asGauge: risesFormat,
  asCounter: risesFormat
})

export type Movement = json.Infer<typeof movementFormat>

/** By the reading's name. */
export type Movements = ReadonlyMap<string, Movement>

export const noMovements: Movements = new Map()

const risesMax = 32
const fallsMax = 8
const namesMax = 64
/** A longer time between two values was not observed, since the daemon or the app was down. */
const unobservedMs = 10 * MINUTE
/** Values are differences of large sums, and so have rounding errors. */
const precision = 1e-10
/** A value has jumped if the one before it was below this share. */
const jumpShare = 0.95

const noRises: Rises = { list: [], pauseMs: 0, longestPauseMs: 0, longestAtMs: 0 }

/** The record of a reading that the app has never offered. */
export const noMovement: Movement = {
  release: '',
  fromMs: 0,
  seenMs: 0,
  value: 0,
  fallsMs: [],
  resetFrom: null,
  asGauge: noRises,
  asCounter: noRises
}

/** 1 if `value` is above `before`, -1 if it is below, and else 0. */
export function changeOf(before: number, value: number): number {
  return Math.abs(value - before) <= precision * Math.abs(before) ? 0 : Math.sign(value - before)
}

/** Adds a window, by release. Two versions that give values at the same time say nothing about either. */
export function withMovements<T extends { readonly movements?: Movements }>(
  record: T,
  samples: ReadonlyMap<string, Sample>,
  nowMs: number
): T {
  const [first, second] = [...samples].filter(([, { metrics }]) => metrics.size > 0)
  if (first === undefined || second !== undefined) return record
  const [release, { metrics }] = first
  const next = new Map(
    [...(record.movements ?? [])].filter(([, { seenMs }]) => nowMs - seenMs < DAY)
  )
  for (const [name, { count, sum }] of metrics) {
    if (count > 0 && (next.has(name) || next.size < namesMax))
      next.set(name, withValue(next.get(name), { release, value: sum / count, seenMs: nowMs }))
  }
  return { ...record, movements: next }
}

function withValue(
  before: Movement | undefined,
  now: Pick<Movement, 'release' | 'value' | 'seenMs'>
): Movement {
  const { release, value, seenMs } = now
  if (before === undefined) return { ...noMovement, ...now, fromMs: seenMs }
  const gapMs = Math.max(0, seenMs - before.seenMs)
  const isRestart = release !== before.release
  // The pause of a release that stalled must not become a usual one.
  if (isRestart || gapMs > unobservedMs) {
    return {
      ...before,
      ...now,
      ...(isRestart && { resetFrom: value < before.value / 2 ? before.value : null }),
      asGauge: { ...before.asGauge, pauseMs: 0 },
      asCounter: { ...before.asCounter, pauseMs: 0 }
    }
  }
  const change = changeOf(before.value, value)
  // A height can be zero while its app starts, and then jumps back.
  const hasJumpedBack = value >= (before.resetFrom ?? Infinity) && before.value < value * jumpShare
  const step = { atMs: seenMs, gapMs }
  // A gauge that steps within a window raises the mean of the next window too.
  const isSameStep = change > 0 && before.asGauge.list.at(-1)?.atMs === before.seenMs
  return {
    ...before,
    ...now,
    ...(hasJumpedBack && { resetFrom: null }),
    fallsMs: change < 0 ? [...before.fallsMs, seenMs].slice(-fallsMax) : before.fallsMs,
    asGauge: isSameStep
      ? withLongerGap(before.asGauge, gapMs)
      : withWindow(before.asGauge, step, change > 0),
    asCounter: withWindow(before.asCounter, step, value > 0)
  }
}

function withWindow(
  rises: Rises,
  { atMs, gapMs }: Rises['list'][number],
  hasRisen: boolean
): Rises {
  const { list, pauseMs, longestPauseMs, longestAtMs } = rises
  if (!hasRisen) return { ...rises, pauseMs: pauseMs + gapMs }
  const isLongest = pauseMs >= longestPauseMs || atMs - longestAtMs > DAY
  return {
    list: [...list.slice(1 - risesMax), { atMs, gapMs: pauseMs + gapMs }],
    pauseMs: 0,
    longestPauseMs: isLongest ? pauseMs : longestPauseMs,
    longestAtMs: isLongest ? atMs : longestAtMs
  }
}

function withLongerGap(rises: Rises, extraMs: number): Rises {
  const last = rises.list.at(-1)
  if (last === undefined) return rises
  return { ...rises, list: [...rises.list.slice(0, -1), { ...last, gapMs: last.gapMs + extraMs }] }
}

/** A height can fall now and then, for example in a reorganization of its chain. */
const risesPerFall = 6

/** The rises of a reading; null for a gauge that also falls, unless it is declared as progress. */
export function risesOf(movement: Movement, isGauge: boolean, isDeclared: boolean): Rises | null {
  if (!isGauge) return movement.asCounter
  const { list } = movement.asGauge
  const sinceMs = list.length < risesMax ? -Infinity : (list[0]?.atMs ?? 0)
  const falls = movement.fallsMs.filter((atMs) => atMs > sinceMs).length
  return isDeclared || falls * risesPerFall <= list.length ? movement.asGauge : null
}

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
type Pace = { readonly usual: UsualProgress }

/** A gauge up to `usual` is probably a count of peers. From `ever` on, it is too large for one. */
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
/** The two-minute blocks of history, each with a rise, that make a reading count as regular progress. */
const minRisingBlocks = 6

/** A good release may exceed the limit for a pause by chance once in this many cases. */
export const falseAlarmOneIn = {
  /** For each wait of the first node for its pass, and for a standstill. */
  firstRise: 500,
  /** For the whole watch of one node. */
  watch: 5_000
}

/** Null if the reading cannot be progress, or is undeclared and does not only rise. `blocks` are the old version's. */
export function usualProgress(
  { name, bad, source, progress, maxGapMs = Infinity }: DeclaredReading,
  movement: Movement,
  blocks: readonly Sample[]
): UsualProgress | null {
  if (bad === 'up' || source === 'ratio') return null
  const [isGauge, isDeclared] = [source === 'gauge', progress === true]
  const rises = risesOf(movement, isGauge, isDeclared)
  if (rises === null) return null
  const { list, longestPauseMs } = rises
  const meanMs = list.reduce((sum, { gapMs }) => sum + gapMs, 0) / Math.max(1, list.length)
  const guessed = isGauge ? gaugeKind(movement, rises) : counterKind(rises)
  const recorded = !isDeclared ? guessed : list.length > 0 ? 'rising' : 'unproven'
  // The record of rises can be shorter than the stored blocks.
  const found =
    recorded === 'unproven' && hasAlwaysRisen(blocks, name, isGauge) ? 'rising' : recorded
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
 * Estimates gaps that are too short to see in samples from how evenly the reading grows. With `n` random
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

/**
 * Shortens `spanMs`, the least time that counts as catching up, for a reading that rises often. It is used
 * for a hotfix, and once another node has succeeded with the release.
 */
export function briefSpanMs(
  spanMs: number,
  { gapMs, gaps }: Pick<UsualProgress, 'gapMs' | 'gaps'>
): number {
  return gaps === 0 ? spanMs : Math.min(spanMs, Math.max(briefSpan.leastMs, briefSpan.gaps * gapMs))
}

/** A pause of this length is far longer than any before. */
export function standstillMs({ usual, graceMs }: Pace & { readonly graceMs: number }): number {
  if (usual.kind !== 'rising') return Infinity
  return Math.max(graceMs, pauseLimitMs(usual, falseAlarmOneIn.firstRise))
}

/** The old version has had no pause of nearly this length. Unlike the limits below, it allows nothing for a short record. */
export function longPauseMs({ longestPauseMs, gapMs }: UsualProgress): number {
  return pauseSlack * Math.max(longestPauseMs, gapMs)
}

/** The usual gaps do not explain a pause of this length, although a restart or an earlier outage may. */
export function unusualPauseMs({ usual, spanMs }: Pace & { readonly spanMs: number }): number {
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
