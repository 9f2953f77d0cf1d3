/** When each reading of this node has risen. The record continues across releases. */
import { DAY, MINUTE } from '../../../../base/units.ts'
import type { Sample } from '../../sample.ts'
import * as json from '../../../../records/json-format.ts'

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
  /** The value before the last change of version, if that halved it, as it does a total in memory. */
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
  return { ...record, movements: recordMovements(record.movements ?? noMovements, ...first, nowMs) }
}

function recordMovements(
  movements: Movements,
  release: string,
  { metrics }: Sample,
  nowMs: number
): Movements {
  if (metrics.size === 0) return movements
  const next = new Map([...movements].filter(([, { seenMs }]) => nowMs - seenMs < DAY))
  for (const [name, { count, sum }] of metrics) {
    if (count > 0 && (next.has(name) || next.size < namesMax))
      next.set(name, withValue(next.get(name), { release, value: sum / count, seenMs: nowMs }))
  }
  return next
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
