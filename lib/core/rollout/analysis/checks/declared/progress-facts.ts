/**
 * Checks that a reading (an app metric) that only rises, such as a block height, keeps rising after an
 * upgrade. `collectFacts` adds each window of measurements and other nodes' answers, and `judgeProgress`
 * gives the state. A pause is a time without a rise, a lag is a value below that of other nodes, and a
 * standstill is a long pause on most nodes. A level, such as a count of peers, is not judged here.
 */
import { MINUTE } from '../../../../base/units.ts'
import * as json from '../../../../records/json-format.ts'
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import { blockMs } from '../../baseline.ts'
import { readingsOf, type Sample } from '../../sample.ts'
import {
  briefSpanMs,
  changeOf,
  countMax,
  falseAlarmOneIn,
  hasAlwaysRisen,
  longPauseMs,
  noMovement,
  pauseLimitMs,
  slowestGapMs,
  standstillMs,
  unusualPauseMs,
  usualFormat,
  usualProgress,
  type Movement,
  type Movements
} from './usual-progress.ts'
import {
  compareProgress,
  denseGapMs,
  marginMin,
  oldStandingOf,
  standingFormat,
  type OtherNodes,
  type ProgressAnswer
} from './peer-progress.ts'
import { meanOf, spanOf, type DeclaredReading, type ReadingWindow } from './readings.ts'

/**
 * Why the reading is taken for progress.
 *
 * - `declared`: `ota.json` says so.
 * - `regular`: it rose in every block of the old version's history.
 * - `guessed`: it has only ever risen, as a level can too.
 */
const progressBases = ['declared', 'regular', 'guessed'] as const

/** This node's value has been below that of the other nodes for `forMs`. The values are from the start of that time. */
const lagFormat = json.struct({
  forMs: json.number,
  own: json.number,
  others: json.number
})

/** A standstill during which this node ran the old version. */
const stopFormat = json.struct({
  /** Its whole length, and the part of it on the old version. */
  pauseMs: json.number,
  oldVersionMs: json.number,
  /** Whether the reading rose again on the old version. */
  hasEnded: json.boolean,
  /** Whether such a standstill had ended before it. */
  isRepeat: json.boolean
})

/**
 * - `pending`: it has yet to rise after the node caught up, or is in a pause.
 * - `failed`: other nodes have advanced, or known progress has paused for far longer than usual.
 * - `shared`: known progress has paused for too long, but on most other nodes too.
 * - `unknown`: the wait for a rise is over without a result.
 */
const progressStates = ['pending', 'passed', 'failed', 'shared', 'unknown'] as const

export const progressFormat = json.struct({
  name: json.string,
  isGauge: json.boolean,
  basis: json.withDefault(json.oneOf(...progressBases), 'guessed'),
  usual: usualFormat,
  /** The shortest time that counts as catching up. */
  spanMs: json.number,
  /** The time that a version gets to follow the other nodes, for example by finding peers. */
  graceMs: json.number,
  /** The old version's last value, and how long it had not risen by then. */
  oldValue: json.number,
  earlierPauseMs: json.number,
  /** The old version had already stopped, and other nodes have not been seen to stand still too. */
  hadStopped: json.boolean,
  /** The present pause was already unusual when the rollout's first node upgraded. */
  stoodBeforeUpgrades: json.withDefault(json.boolean, false),
  /** Null until other nodes have answered. */
  standing: json.orNull(standingFormat),
  /** The standstill that ended the attempt before this one. */
  lastStop: json.orNull(stopFormat),
  /** The earliest age of a pass. A second attempt must outlast the age at which the first stood still. */
  passFromMs: json.withDefault(json.number, 0),
  /** The gauge is a total since the app's start, so its level says nothing. */
  isTotal: json.boolean,
  state: json.oneOf(...progressStates),
  /** It is `pending` for so long that the node blocks the rollout. */
  isOverdue: json.withDefault(json.boolean, false),
  /** It can show nothing here, so the node's success vouches for no other member. */
  abstains: json.withDefault(json.boolean, false),
  /** The last value, and the one that most other nodes have if they agree. */
  value: json.nullable(json.number),
  othersValue: json.nullable(json.number),
  ageMs: json.number,
  /** The present pause of this version, and its longest before `hasRisen`. */
  pauseMs: json.number,
  longestPauseMs: json.withDefault(json.number, 0),
  /** Rises up to this age belong to catching up; null until the first. */
  catchUpMs: json.nullable(json.number),
  hasRisen: json.boolean,
  falls: json.count,
  lag: json.nullable(lagFormat),
  /** Whether other nodes have advanced during the pause, and whether they have paused too. */
  isBehind: json.boolean,
  isPauseShared: json.boolean,
  /** The longest time for which the version has kept the node waiting. */
  slowestMs: json.number,
  /** The time after the start for which other nodes were ahead, or all nodes stood still. */
  startMs: json.withDefault(json.number, 0)
})

export type ProgressFacts = Omit<ProgressCheck, 'state' | 'isOverdue' | 'abstains'>
export type ProgressCheck = json.Infer<typeof progressFormat>

/** The facts at the start of a version. */
export const unobserved = {
  value: null,
  othersValue: null,
  ageMs: 0,
  pauseMs: 0,
  longestPauseMs: 0,
  catchUpMs: null,
  hasRisen: false,
  falls: 0,
  lag: null,
  isBehind: false,
  isPauseShared: false,
  slowestMs: 0,
  startMs: 0
} as const

/** When this node enrolled as a canary of the rollout, and the first one if that was another node. */
export interface Enrolments {
  readonly ownMs?: number | undefined
  readonly firstOtherMs?: number | undefined
}

/** What the node knows of one reading before its upgrade. */
export interface ProgressRecord extends Enrolments {
  readonly movement: Movement | undefined
  /** The old version's. */
  readonly blocks: readonly Sample[]
  /** The facts from when the old version was new. */
  readonly earlier: ProgressFacts | undefined
  /** The old release did not declare it, so no node has a record. */
  readonly isAdded: boolean
}

/** Null unless the reading is declared as progress, or has only ever risen. */
export function beginFacts(
  reading: DeclaredReading,
  { blocks, earlier, ownMs = -Infinity, firstOtherMs, ...record }: ProgressRecord,
  settings: AnalysisSettings
): ProgressFacts | null {
  const { name, source, progress } = reading
  const [isGauge, spanMs] = [source === 'gauge', spanOf(reading, settings)]
  if (spanMs > settings.periodMs) return null
  const recorded = blocks.some(({ metrics }) => metrics.has(name)) ? record.movement : undefined
  // An app without keys may not offer the reading at all.
  if (recorded === undefined && (progress !== true || record.isAdded)) return null
  const movement = recorded ?? noMovement
  const graceMs = Math.max(settings.maxWarmUpMs, spanMs)
  const { list, pauseMs: earlierPauseMs } = isGauge ? movement.asGauge : movement.asCounter
  // An old version that has crashed gave its last reading before the node enrolled.
  const sinceUpgradesMs = movement.seenMs - (firstOtherMs ?? Math.max(ownMs, movement.seenMs))
  // The upgrades of other nodes may have stopped the reading here too.
  const undisturbed = withoutLatest(blocks, sinceUpgradesMs)
  const isRegular = [blocks, undisturbed].some((some) => hasAlwaysRisen(some, name, isGauge))
  const basis = progress === true ? 'declared' : isRegular ? 'regular' : 'guessed'
  // The present pause of known progress says nothing about its usual pace.
  const paced = basis === 'guessed' ? blocks : withoutLatest(blocks, earlierPauseMs - blockMs / 2)
  const usual = usualProgress(reading, movement, paced)
  if (usual === null) return null
  // The record of a pause begins anew with each version, and this may be a second try at a fix.
  const beganWithRise = (list.at(-1)?.atMs ?? 0) >= movement.seenMs - earlierPauseMs - spanMs
  const inheritedMs = earlier?.catchUpMs === null && !beganWithRise ? earlier.earlierPauseMs : 0
  return {
    name,
    isGauge,
    basis,
    usual,
    spanMs,
    graceMs,
    oldValue: movement.value,
    earlierPauseMs,
    hadStopped: recorded === undefined || earlierPauseMs >= standstillMs({ usual, graceMs }),
    stoodBeforeUpgrades:
      inheritedMs + earlierPauseMs - sinceUpgradesMs >= unusualPauseMs({ usual, spanMs }),
    standing: null,
    lastStop: null,
    passFromMs: 0,
    isTotal: isGauge && movement.resetFrom !== null,
    ...unobserved
  }
}

function withoutLatest(blocks: readonly Sample[], ms: number): readonly Sample[] {
  return blocks.slice(0, Math.max(0, blocks.length - Math.ceil(ms / blockMs)))
}

/** The time since the last rise of either version. */
export function wholePauseMs({ pauseMs, earlierPauseMs, catchUpMs }: ProgressFacts): number {
  return pauseMs + (catchUpMs === null ? earlierPauseMs : 0)
}

/** Whether it has risen at all on this version, if only to catch up. */
export function hasMoved({ pauseMs, ageMs }: ProgressFacts): boolean {
  return pauseMs < ageMs
}

/** Such a node may have no keys, so it has nothing to prove by the reading. */
export function hasNeverRisen({ basis, usual, hasRisen }: ProgressFacts): boolean {
  return basis === 'declared' && usual.gaps === 0 && !hasRisen
}

/** How much longer than the grace time the node may trail the others, going by the old version. */
export function usualLagMs({ standing, usual: { longestPauseMs } }: ProgressFacts): number {
  if (standing?.wasTrailing === true) return Infinity
  // Other nodes have shared a longer pause, which a dense series of rises cannot show.
  return longestPauseMs <= denseGapMs ? longestPauseMs : 0
}

/** Whether all nodes have paused for unusually long since the upgrades began. It may become a standstill. */
export function mayBeStoppedByUpgrades(facts: ProgressFacts): boolean {
  const { basis, isPauseShared, stoodBeforeUpgrades } = facts
  const isUnusual = wholePauseMs(facts) >= unusualPauseMs(facts)
  return basis !== 'guessed' && isPauseShared && isUnusual && !stoodBeforeUpgrades
}

/** Whether the running version is far from a value on which other nodes agree, or has stopped while they advance. */
export function isOutOfStep(
  reading: DeclaredReading,
  movement: Movement,
  answers: readonly ProgressAnswer[],
  settings: AnalysisSettings
): boolean {
  const [isGauge, spanMs] = [reading.source === 'gauge', spanOf(reading, settings)]
  const { pauseMs, longestPauseMs } = isGauge ? movement.asGauge : movement.asCounter
  const own = { name: reading.name, isGauge, spanMs, graceMs: settings.maxWarmUpMs }
  const standing = oldStandingOf(answers, { ...own, movement, nowMs: movement.seenMs, ageMs: 0 })
  // The node only waits for its next duty.
  if (standing?.wasTrailing === true && pauseMs < 2 * longestPauseMs) return false
  const times = { pauseMs, wholePauseMs: pauseMs, ageMs: Infinity, knownValue: movement.value }
  const others = compareProgress(answers, { ...own, ...times })
  const isFar = others.value !== null && Math.abs(others.value - movement.value) > 2 * others.margin
  return isFar || (others.areInStep && others.haveAdvanced)
}

export interface FactsWindow {
  /** Whether `briefSpanMs` applies. */
  readonly isBrief?: boolean
  readonly durationMs: number
  readonly sample: Sample
  /** Those of other nodes; null until they have had time to answer. */
  readonly progress: readonly ProgressAnswer[] | null
  /** The node's own record of rises, and the time by its clock. */
  readonly record?: { readonly movements: Movements; readonly nowMs: number }
}

/** Adds a window. `others` is null until other nodes have had time to answer. */
export function collectFacts(
  before: ProgressFacts,
  window: FactsWindow
): { readonly facts: ProgressFacts; readonly others: OtherNodes | null } {
  const own = withStanding(withValue(before, window), window)
  const { oldValue, value, lag, othersValue } = own
  const knownValue = Math.max(oldValue, value ?? oldValue, (lag && othersValue) ?? oldValue)
  const pause = { ...own, wholePauseMs: wholePauseMs(own), knownValue }
  const others = window.progress && compareProgress(window.progress, pause)
  return { facts: withOthers(own, others, window.durationMs), others }
}

function withStanding(facts: ProgressFacts, { progress, record }: FactsWindow): ProgressFacts {
  if (facts.standing !== null || progress === null || record === undefined) return facts
  const movement = record.movements.get(facts.name) ?? noMovement
  const standing = oldStandingOf(progress, { ...facts, movement, nowMs: record.nowMs })
  const { usual, earlierPauseMs, graceMs, hasRisen } = facts
  const hadPaused = !hasRisen && earlierPauseMs >= Math.max(graceMs, longPauseMs(usual))
  const hadStopped = facts.hadStopped || (standing?.wasTrailing === true && hadPaused)
  return { ...facts, standing, hadStopped }
}

function withValue(
  before: ProgressFacts,
  { durationMs, sample, isBrief }: FactsWindow
): ProgressFacts {
  const { name, isGauge, graceMs } = before
  const spanMs = isBrief === true ? briefSpanMs(before.spanMs, before.usual) : before.spanMs
  const value = meanOf(readingsOf(sample, name))
  const base = isGauge ? before.value : 0
  const change = value === null || base === null ? 0 : changeOf(base, value)
  const ageMs = before.ageMs + durationMs
  const pauseMs = change > 0 ? 0 : before.pauseMs + durationMs
  // A node that was cut off for longer has more to catch up with.
  const catchUpMs = before.catchUpMs ?? ageMs + Math.max(spanMs, Math.min(ageMs, graceMs))
  const hasRisen = before.hasRisen || (change > 0 && ageMs >= catchUpMs)
  // An app can offer zero until it has loaded its last value.
  const hasResumed = change > 0 && (!isGauge || hasRisen || (value ?? 0) > before.oldValue)
  return {
    ...before,
    value: value ?? before.value,
    ageMs,
    pauseMs,
    longestPauseMs: hasRisen ? before.longestPauseMs : Math.max(before.longestPauseMs, pauseMs),
    falls: before.falls + (change < 0 ? 1 : 0),
    hasRisen,
    stoodBeforeUpgrades: before.stoodBeforeUpgrades && !hasRisen,
    hadStopped: before.hadStopped && !hasResumed,
    ...(change > 0 && { catchUpMs, isPauseShared: false })
  }
}

function withOthers(
  before: ProgressFacts,
  others: OtherNodes | null,
  durationMs: number
): ProgressFacts {
  const { value, pauseMs, ageMs, spanMs, graceMs } = before
  const hasRestartedLow = value !== null && value < before.oldValue / 2
  const isTotal = before.isTotal || (hasRestartedLow && others?.haveOwnValues === true)
  const othersValue = isTotal ? null : valueToReach(before, others)
  const isBelow = value !== null && othersValue !== null && changeOf(value, othersValue) > 0
  const started = before.lag ?? { forMs: -durationMs, own: value ?? 0, others: othersValue ?? 0 }
  const lag = isBelow ? { ...started, forMs: started.forMs + durationMs } : null
  const othersGain = (othersValue ?? 0) - started.others
  const isSlow = isBelow && othersGain > marginMin && value - started.own < othersGain / 2
  // A node that is always some blocks behind pauses whenever the others do.
  const isStuck = pauseMs >= graceMs && (others?.haveGoneAhead ?? before.isBehind)
  const limitMs = graceMs + usualLagMs(before)
  const isBehind =
    othersValue !== null && value !== null
      ? (lag?.forMs ?? 0) >= limitMs && (isSlow || isStuck)
      : pauseMs >= limitMs && !hasNeverRisen(before) && !!others?.areInStep && others.haveAdvanced
  const isPauseShared = lag === null && !isBehind && (others?.standStill ?? before.isPauseShared)
  const facts = { ...before, isTotal, othersValue, lag, isBehind, isPauseShared }
  const hasMissedRise = before.catchUpMs === null && others?.areInStep === true && others.haveRisen
  const isStarting = hasMissedRise || isLagging(facts) || mayBeStoppedByUpgrades(facts)
  return {
    ...facts,
    ...(!before.hasRisen && isStarting && { startMs: ageMs }),
    ...(isBehind && { usual: { ...before.usual, kind: 'rising' as const } }),
    hadStopped: before.hadStopped && !isPauseShared,
    slowestMs: Math.max(before.slowestMs, lag?.forMs ?? (isPauseShared ? 0 : pauseMs)),
    ...(isLagging(facts) && !before.hasRisen && { catchUpMs: ageMs + spanMs })
  }
}

/** A gauge that may be a level can differ from node to node, so only a rise of the others starts a lag. */
function valueToReach(facts: ProgressFacts, others: OtherNodes | null): number | null {
  if (others === null) return facts.othersValue
  const { usual, lag, oldValue, standing } = facts
  if (standing?.wasTrailing === true) return null
  if (usual.kind === 'rising' || lag !== null) return others.value
  // A short record of a slow chain has no rise either, but its value was that of the others.
  const wasLevel = oldValue > 0 && Math.abs((others.value ?? 0) - oldValue) <= marginMin
  return others.haveRisenSinceStart && (wasLevel || !hasNeverRisen(facts)) ? others.value : null
}

/** A shorter lag is the time that a block takes to reach all nodes. */
function isLagging({ lag, spanMs }: ProgressFacts): boolean {
  return lag !== null && lag.forMs >= spanMs / 2
}

/** The node's place in its network and rollout, and what the other nodes have answered. */
export interface Circumstances
  extends Pick<FactsWindow, 'isBrief'>, Pick<ReadingWindow, 'areTrusted' | 'startGraceMs'> {
  readonly isFirstNode: boolean
  readonly others: OtherNodes | null
  readonly settings: AnalysisSettings
}

/** A gauge that falls this often on the new version is a level. */
const fallsMax = 3
/** Under any plan, other nodes can need this long to record a rise and to answer. */
const noticeMs = 2 * MINUTE

/** Whether an undeclared gauge has turned out to be a level, such as a count of peers. */
export function isLevel({ basis, isGauge, oldValue, value, falls, lag }: ProgressFacts): boolean {
  // A count of peers starts lower after a restart, and a height does not.
  const isCount = isGauge && oldValue <= countMax.usual && (value ?? oldValue) < oldValue
  return basis !== 'declared' && (isCount || (falls >= fallsMax && lag === null))
}

/** `check` has the facts after a window, and the state before it. */
export function judgeProgress(check: ProgressCheck, seen: Circumstances): ProgressCheck['state'] {
  const { usual, basis, ageMs, pauseMs, spanMs, graceMs, hasRisen, lag } = check
  if (seen.others !== null && hasStalled(check, seen.others, seen)) return 'failed'
  if (usual.kind === 'constant' && lag === null) return 'passed'
  const recentMs = seen.isBrief === true ? briefSpanMs(spanMs, usual) : spanMs
  const isRising = hasRisen && lag === null && pauseMs < Math.max(recentMs, 3 * usual.gapMs)
  if (isRising) return ageMs >= check.passFromMs ? 'passed' : 'pending'
  const isOver = check.state === 'unknown' || hasWaited(check, seen)
  const isTooLong = wholePauseMs(check) >= standstillMs(check)
  // Nodes that have duties of their own often share a short pause by chance.
  const isByChance =
    check.standing?.wasTrailing === true && wholePauseMs(check) < seen.settings.periodMs
  if (check.isPauseShared && usual.kind === 'rising' && (isTooLong || (isOver && !isByChance))) {
    if (basis !== 'guessed') return 'shared'
    if (ageMs >= graceMs) return 'unknown'
  }
  return isOver && !(check.isBehind && !check.hadStopped && pauseMs > 0) ? 'unknown' : 'pending'
}

function hasStalled(check: ProgressCheck, others: OtherNodes, seen: Circumstances): boolean {
  const { areTrusted, isFirstNode, startGraceMs } = seen
  const { watchMs, extendedMs } = seen.settings
  const { usual, pauseMs, graceMs, isBehind } = check
  if (check.hadStopped || check.isPauseShared) return false
  if (!check.hasRisen && check.ageMs < startGraceMs) return false
  if (isBehind && (areTrusted || pauseMs >= extendedMs)) return true
  // A level pauses for any length of time, so a guess needs the proof of other nodes.
  if (check.basis === 'guessed' && !others.haveHalfAdvanced) return false
  // A node that is below the others' value is in no standstill.
  if (others.answeredTooEarly && check.lag === null) return false
  // Long after the upgrade, a pause is more likely a lull than the work of the release.
  if (check.ageMs > 2 * extendedMs + watchMs && check.state !== 'failed') return false
  const pauses = Math.max(1, watchMs / Math.max(1, usual.gapMs))
  const oneIn =
    isFirstNode && !check.hasRisen ? falseAlarmOneIn.firstRise : falseAlarmOneIn.watch * pauses
  return usual.kind === 'rising' && pauseMs >= Math.max(graceMs, pauseLimitMs(usual, oneIn))
}

/** Whether the wait for a rise is over without a result. */
function hasWaited(check: ProgressCheck, seen: Circumstances): boolean {
  const { others, isFirstNode, startGraceMs, settings } = seen
  const { usual, ageMs, pauseMs, spanMs, graceMs, lag } = check
  const isRiseExpected = !check.isGauge && others?.haveRisen === true && !hasNeverRisen(check)
  if (usual.kind === 'rising' || lag !== null || isRiseExpected) {
    // The old version's pause counts too, so that each step of a rollout does not repeat the wait.
    const waitedMs = others?.standStill === true ? Math.max(ageMs, wholePauseMs(check)) : ageMs
    return ageMs >= Math.max(graceMs, startGraceMs) && waitedMs >= waitMs(check, seen)
  }
  // The reading may never rise again, so only the rollout's first node waits long for it.
  const isRepeated = usual.gaps > 1 && usual.gapMs <= slowestGapMs
  const firstNodeMs = Math.max(noticeMs, isRepeated ? settings.periodMs : graceMs)
  return (
    pauseMs >= (isFirstNode ? firstNodeMs : spanMs) ||
    ageMs >= Math.max(noticeMs, settings.periodMs) + graceMs
  )
}

/** How long the node waits for a rise. A reading that follows the node's own demand may not get one. */
function waitMs(check: ProgressCheck, { others, settings }: Circumstances): number {
  const { periodMs, extendedMs } = settings
  const { basis, isGauge, isTotal, hadStopped, graceMs, pauseMs, lag } = check
  if (hadStopped) return graceMs
  const isCatchingUp = lag !== null && pauseMs === 0
  const followsDemand = isTotal || (!isGauge && others?.areIndependent === true)
  const cannotFail = basis === 'guessed' && others?.answers === 0
  if (isCatchingUp || followsDemand || cannotFail) return Math.max(graceMs, periodMs)
  // A chain will go on, so only a standstill ends the wait early.
  return Math.max(graceMs, (others?.areInStep === true ? 2 : 1) * extendedMs)
}

/** Whether the answers of other nodes can soon change the state. */
export function needsAnswers({ state, pauseMs, graceMs, spanMs, lag }: ProgressCheck): boolean {
  return state === 'failed' || lag !== null || pauseMs >= graceMs - spanMs
}
