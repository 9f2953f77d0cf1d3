/**
 * Compares this node's progress with what other nodes report. Progress is a metric that only rises, such as a
 * block height. Each node reports when it last rose and, for a gauge, its last digits. Most conclusions need
 * a majority, since one node may be faulty or lying.
 */
import { lowerMedian, median } from '../../../../base/collections.ts'
import { HOUR, SECOND } from '../../../../base/units.ts'
import * as json from '../../../../records/json-format.ts'
import type { History } from '../../baseline.ts'
import { readingsOf } from '../../sample.ts'
import { pauseSlack, type Movement } from './usual-progress.ts'
import { meanOf } from './readings.ts'

/**
 * The last digits of a gauge. They give the distance between two nodes' values, but only a node with about
 * the same value can restore the leading digits.
 */
export interface Position {
  /** A power of ten. It is infinite for the whole value, which version 0.31.0 sends. */
  readonly modulus: number
  readonly remainder: number
}

const modulusMin = 1_000
/** The last digits repeat only after this time, which is longer than a node takes to notice a lag. */
const cycleMs = 2 * HOUR

export function positionOf(value: number, name: string, history: History): Position {
  const gain = cycleMs * usualGainPerMs(history, name)
  let modulus = modulusMin
  while (modulus < gain) modulus *= 10
  return { modulus, remainder: value - modulus * Math.floor(value / modulus) }
}

/** The median leaves out restarts and the catching up after them. */
function usualGainPerMs(history: History, name: string): number {
  const points = history
    .flatMap(({ fromMs, sample }) => {
      const mean = meanOf(readingsOf(sample, name))
      return mean === null ? [] : { fromMs, mean }
    })
    .toSorted((a, b) => a.fromMs - b.fromMs)
  const gains = points.flatMap(({ fromMs, mean }, index) => {
    const before = points[index - 1]
    return before && fromMs > before.fromMs ? (mean - before.mean) / (fromMs - before.fromMs) : []
  })
  return median(gains) ?? 0
}

/** The modulus that most of these positions reach, so that one node cannot choose it. */
function commonModulus(positions: readonly (Position | null)[]): number {
  return lowerMedian(positions.flatMap((one) => one?.modulus ?? [])) ?? Infinity
}

/** The lowest value from `from` upwards that has this position; null if the position has too few digits. */
export function valueAt(position: Position | null, modulus: number, from: number): number | null {
  if (position === null || position.modulus < modulus) return null
  const { remainder } = position
  if (modulus === Infinity) return remainder
  return remainder + modulus * Math.ceil((from - remainder) / modulus)
}

/** One node's account of one reading. */
export interface Progress {
  /** The last digits of a gauge; null for a counter. */
  readonly position: Position | null
  /** How long ago it rose, latest first. */
  readonly agesMs: readonly number[]
}

export interface ProgressAnswer {
  /** Whether that node runs another release than the one in question. */
  readonly isControl: boolean
  /** If it has accepted that release: the time that its slowest reading needed after the start. */
  readonly startMs: number
  /** The time since the answer arrived. It is not included in the ages of the rises. */
  readonly ageMs: number
  readonly readings: ReadonlyMap<string, Progress>
}

/** An account whose value has its leading digits again. */
interface Account extends Pick<Progress, 'agesMs'>, Pick<ProgressAnswer, 'ageMs'> {
  readonly value: number | null
}

export interface OtherNodes {
  /** How many have given an account of the reading. */
  readonly answers: number
  /** Whether they follow one source, such as a chain, and not a demand of their own. */
  readonly areInStep: boolean
  /** Whether they rise at different times. With few rises, neither this nor `areInStep` may be known. */
  readonly areIndependent: boolean
  /** For a gauge on whose value they agree: the value that most of them have reached. */
  readonly value: number | null
  /** How far a value can be from `value`, and still agree with it. */
  readonly margin: number
  /** Whether each has a value of its own, as with a total since the start. */
  readonly haveOwnValues: boolean
  /** Whether most of them have risen since this node's version started. */
  readonly haveRisenSinceStart: boolean
  /** Whether most of them have risen since this node last did, on either version. */
  readonly haveRisen: boolean
  /** Whether most of them rose during this node's pause, and not just now. */
  readonly haveGoneAhead: boolean
  /** Whether most of them rose during this node's pause, and long enough ago for it to have followed. */
  readonly haveAdvanced: boolean
  /** Whether at least half of them did. That is enough to confirm a pause that is far too long. */
  readonly haveHalfAdvanced: boolean
  /** Whether most of them had not risen for most of this node's pause when they answered. */
  readonly standStill: boolean
  /** Whether this node's pause was still too short for their answers to show a standstill. */
  readonly answeredTooEarly: boolean
}

/** A node notices a rise within a minute, and its cause takes some seconds to reach all nodes. */
const toleranceMs = 70 * SECOND
/**
 * The rises of another node that this one must have missed to be behind: `old` if one of them is older than
 * the grace time (a restart can lose one), and otherwise `any`.
 */
const missedRises = { old: 2, any: 8 }
/** A node without an analysis records its readings every 30 seconds under any plan, and can be late. */
const idleWindowMaxMs = 40 * SECOND
/** One node alone may be faulty or lying. */
const answersNeeded = 2
/** The highest chance that independent nodes rose as closely together as the answers say. */
const coincidenceMax = 1e-3
/** The nodes that the others are compared with in turn, in case one is faulty. */
const referencesMax = 3

/** How far the values of two nodes that are in step can differ, as a share of the value or of the modulus. */
const marginShare = { ofValue: 1 / 1_000, ofModulus: 1 / 100 }
/** Nodes of one chain may always differ by this many blocks. */
export const marginMin = 2

/** The reading on this node. `ageMs` is the time since the upgrade. */
interface OwnReading {
  readonly name: string
  readonly isGauge: boolean
  readonly ageMs: number
  readonly graceMs: number
  readonly spanMs: number
}

interface OwnPause extends OwnReading {
  /** The time for which the running version has not risen, and the same including the version before it. */
  readonly pauseMs: number
  readonly wholePauseMs: number
  /** The highest value of the gauge that this node has seen, here or on other nodes. */
  readonly knownValue: number
}

export function compareProgress(answers: readonly ProgressAnswer[], own: OwnPause): OtherNodes {
  const { isGauge, pauseMs, wholePauseMs, ageMs: ownAgeMs, graceMs, spanMs } = own
  const { nodes, margin } = accountsOf(answers, own)
  const haveSameValue = (some: readonly Account[]): boolean => {
    const common = majorityValue(some)
    const near = some.filter((one) => one.value !== null && Math.abs(one.value - common) <= margin)
    return isMajority(near, some)
  }
  const risen = nodes.filter(({ agesMs }) => agesMs.length > 0)
  const value = isMajority(risen, nodes) && haveSameValue(nodes) ? majorityValue(nodes) : null
  // Rare scrapes make the span longer, and delay each node's notice of a rise.
  const delayMs = Math.max(toleranceMs, spanMs)
  const haveRisenWithin = (ms: number): boolean =>
    isMajority(
      nodes.filter(({ agesMs: [lastMs = Infinity] }) => lastMs < ms),
      nodes
    )
  const advanced = nodes.filter(({ agesMs }) => {
    const missed = agesMs.filter((ms) => ms < pauseMs - delayMs)
    return missed.length >= (missed.some((ms) => ms >= graceMs) ? missedRises.old : missedRises.any)
  })
  const slackMs = Math.min(toleranceMs, spanMs)
  const ahead = nodes.filter(({ agesMs }) =>
    agesMs.some((ms) => ms >= slackMs && ms < wholePauseMs - slackMs)
  )
  // A reading that rises all the time is recorded once in a window, and a gauge once in two.
  const recordedEveryMs = Math.max(spanMs / 2, idleWindowMaxMs) * (isGauge ? 2 : 1)
  const still = nodes.filter(({ ageMs, agesMs: [lastMs = Infinity] }) => {
    const [theirPauseMs, pauseThenMs] = [lastMs - ageMs, wholePauseMs - ageMs]
    return pauseThenMs > 0 && theirPauseMs > Math.max(pauseThenMs / 2, recordedEveryMs)
  })
  // A node that watches a release has long windows, and records its last rise that much later.
  const neededPauseMs =
    recordedEveryMs + Math.max(idleWindowMaxMs, (spanMs / 2) * (isGauge ? 2 : 1))
  const valued = nodes.filter((node) => node.value !== null)
  const chance = chanceOfSameRises(nodes)
  return {
    answers: nodes.length,
    areInStep: value !== null || chance <= coincidenceMax,
    areIndependent: chance === Infinity && nodes.length >= answersNeeded,
    value,
    margin,
    haveOwnValues: valued.length >= answersNeeded && !haveSameValue(valued),
    haveRisenSinceStart: haveRisenWithin(ownAgeMs),
    haveRisen: haveRisenWithin(wholePauseMs - delayMs),
    haveGoneAhead: isMajority(ahead, nodes),
    haveAdvanced: isMajority(advanced, nodes),
    haveHalfAdvanced: advanced.length > 0 && 2 * advanced.length >= nodes.length,
    standStill: 2 * still.length > nodes.length,
    answeredTooEarly:
      nodes.length > 0 && nodes.every(({ ageMs }) => wholePauseMs - ageMs < neededPauseMs)
  }
}

/** A member whose reading has never risen, such as one without keys, says nothing about those of the others. */
function answersAbout(
  answers: readonly ProgressAnswer[],
  name: string
): readonly (Progress & Pick<ProgressAnswer, 'isControl' | 'ageMs'>)[] {
  const all = answers.flatMap(({ isControl, ageMs, readings }) => {
    const progress = readings.get(name)
    return progress ? { ...progress, isControl, ageMs } : []
  })
  const risen = all.filter(({ agesMs }) => agesMs.length > 0)
  return risen.length > 0 ? risen : all
}

/** The accounts that count, and the margin within which their values agree. */
function accountsOf(
  answers: readonly ProgressAnswer[],
  { name, wholePauseMs, knownValue }: OwnPause
): { readonly nodes: readonly Account[]; readonly margin: number } {
  const all = answersAbout(answers, name)
  // Nodes with the same release may have the same fault.
  const controls = all.filter(({ isControl }) => isControl)
  const counted = controls.length >= answersNeeded ? controls : all
  const modulus = commonModulus(counted.map(({ position }) => position))
  const nodes = counted.map(({ position, ageMs, agesMs }) => {
    // A node that stopped rising before this one did is more likely behind it than far ahead.
    const hasStoppedFirst = (agesMs[0] ?? Infinity) > wholePauseMs + toleranceMs
    const from = knownValue - (modulus * (hasStoppedFirst ? 3 : 1)) / 4
    return {
      ageMs,
      value: valueAt(position, modulus, from),
      agesMs: agesMs.map((ms) => ms + ageMs)
    }
  })
  const isMoving = counted.some(({ agesMs: [lastMs = Infinity] }) => lastMs < 2 * toleranceMs)
  const ofModulus = isMoving ? modulus * marginShare.ofModulus : 0
  const margin = modulus === Infinity ? majorityValue(nodes) * marginShare.ofValue : ofModulus
  return { nodes, margin: Math.max(marginMin, margin) }
}

function isMajority(some: readonly Account[], all: readonly Account[]): boolean {
  return some.length >= answersNeeded && 2 * some.length > all.length
}

/** The highest value that more than half of the nodes have reached. */
function majorityValue(nodes: readonly Account[]): number {
  return lowerMedian(nodes.map(({ value }) => value ?? 0)) ?? 0
}

/** The chance that independent nodes rise as closely together; `Infinity` unless most nodes do. */
function chanceOfSameRises(nodes: readonly Account[]): number {
  const chances = nodes.slice(0, referencesMax).map((reference) => {
    const matching = nodes.filter(({ agesMs }) => haveSameRises(reference.agesMs, agesMs))
    if (!isMajority(matching, nodes)) return Infinity
    return Math.min(1, coincidence(reference.agesMs)) ** (matching.length - 1)
  })
  return Math.min(...chances)
}

/** Twice the chance that as many rises at random times lie near these. The factor allows for choosing nodes. */
function coincidence(agesMs: readonly number[]): number {
  const gapsMs = agesMs.map((ms, index) => ms - (agesMs[index - 1] ?? 0))
  const nearMs = gapsMs.reduce((sum, ms) => sum + Math.min(ms, 2 * toleranceMs), 0)
  const separate = gapsMs.filter((ms) => ms > toleranceMs).length
  return 2 * (nearMs / Math.max(1, agesMs.at(-1) ?? 0)) ** separate
}

/** Compares the time that both lists cover. A restart can add or shift one rise in eight. */
function haveSameRises(a: readonly number[], b: readonly number[]): boolean {
  const oldestMs = Math.min(a.at(-1) ?? 0, b.at(-1) ?? 0) + toleranceMs
  const isMatched = (own: readonly number[], other: readonly number[]): boolean => {
    const compared = own.filter((ms) => ms > toleranceMs && ms <= oldestMs)
    const missing = compared.filter((ms) => other.every((at) => Math.abs(at - ms) > toleranceMs))
    return 2 * compared.length + 1 >= own.length && 8 * missing.length <= compared.length
  }
  return b.length > 0 && isMatched(a, b) && isMatched(b, a)
}

/**
 * How the old version's rises compared with those of other nodes. A shared height rises on all nodes
 * together, but a node's own duty, such as signing, trails the others on any version.
 */
export const standingFormat = json.struct({
  /** Other nodes often rose while the old version did not, so a lag behind them is no finding. */
  wasTrailing: json.boolean,
  /** The reading was still rising on some other node when this version started. */
  othersWereRising: json.boolean
})

export type OldStanding = json.Infer<typeof standingFormat>

interface OwnRecord extends OwnReading {
  readonly movement: Movement
  readonly nowMs: number
}

/** The old version was trailing a node if it missed more than this share of that node's rises. */
const missedShare = 1 / 4
/** Rises that are closer together than this lie near those of other nodes by chance. */
export const denseGapMs = 6 * toleranceMs

/** Null if no other node has answered about the reading. */
export function oldStandingOf(
  answers: readonly ProgressAnswer[],
  { name, isGauge, movement, nowMs, ageMs, spanMs, graceMs }: OwnRecord
): OldStanding | null {
  const others = answersAbout(answers, name).map((one) => one.agesMs.map((ms) => ms + one.ageMs))
  if (others.length === 0) return null
  const { list } = isGauge ? movement.asGauge : movement.asCounter
  const recordMs = nowMs - (list[0] === undefined ? movement.fromMs : list[0].atMs - list[0].gapMs)
  const nearMs = Math.max(toleranceMs, spanMs / 2)
  const isMissed = (ms: number): boolean =>
    list.every(({ atMs }) => Math.abs(nowMs - atMs - ms) > nearMs)
  const compared = others
    .map((agesMs) => agesMs.filter((ms) => ms > ageMs + nearMs && ms < recordMs - nearMs))
    .filter((agesMs) => agesMs.length > 0)
  const trailed = compared.filter((one) => one.filter(isMissed).length > missedShare * one.length)
  const wasRising = ([lastMs = Infinity, ...earlier]: readonly number[]): boolean => {
    const gapsMs = earlier.map((ms, index) => ms - (earlier[index - 1] ?? lastMs))
    if (gapsMs.length === 0) return lastMs < Infinity
    return lastMs - ageMs < Math.max(graceMs, pauseSlack * Math.max(...gapsMs))
  }
  return {
    wasTrailing: trailed.length > 0 && 2 * trailed.length >= compared.length,
    othersWereRising: others.some(wasRising)
  }
}
