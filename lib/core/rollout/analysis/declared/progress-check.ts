/**
 * Checks that a reading which only ever rises, such as a block height, keeps rising as it does on other
 * nodes. It only states facts.
 */
import { MINUTE } from '../../../base/units.ts'
import type { AnalysisSettings } from '../../plan/analysis-settings.ts'
import { readingsOf, type Sample } from '../sample.ts'
import { changeOf, risesOf, type Movement } from './movement.ts'
import { compareProgress, type OtherNodes, type ProgressAnswer } from './peer-progress.ts'
import { spanOf, type DeclaredReading } from './readings.ts'
import { meanOf } from './usual-readings.ts'
import {
  countMax,
  pauseLimitMs,
  slowestGapMs,
  usualProgress,
  type UsualProgress
} from './usual-progress.ts'

/**
 * - `pending`: it has yet to rise after the node caught up, or is in a pause.
 * - `failed`: other nodes have advanced, or the pause is far longer than this node's usual ones.
 * - `shared`: the pause is far longer than usual, but on most other nodes too.
 * - `unknown`: the wait for a rise is over without a result.
 */
export const progressStates = ['pending', 'passed', 'failed', 'shared', 'unknown'] as const

/** This node's value has been below that of the other nodes for `forMs`. The values are from the start of that time. */
export interface Lag {
  readonly forMs: number
  readonly own: number
  readonly others: number
}

export interface ProgressCheck {
  readonly name: string
  readonly isGauge: boolean
  readonly usual: UsualProgress
  /** The shortest time that counts as catching up. */
  readonly spanMs: number
  /** The time that a version gets to follow the other nodes, for example by finding peers. */
  readonly graceMs: number
  /** The old version's last value, and how long it had not risen by then. */
  readonly oldValue: number
  readonly earlierPauseMs: number
  /** The old version had already stopped, and other nodes have not been seen to stand still too. */
  readonly hadStopped: boolean
  /** The gauge is a total since the app's start, so its level says nothing. */
  readonly isTotal: boolean
  readonly state: (typeof progressStates)[number]
  /** The last value, and the one that most other nodes have if they agree. */
  readonly value: number | null
  readonly othersValue: number | null
  readonly ageMs: number
  readonly pauseMs: number
  /** Rises up to this age belong to catching up; null until the first. */
  readonly catchUpMs: number | null
  readonly hasRisen: boolean
  readonly falls: number
  readonly lag: Lag | null
  /** Whether other nodes have advanced during the pause, and whether they have paused too. */
  readonly isBehind: boolean
  readonly isPauseShared: boolean
  /** The longest time for which the version has kept the node waiting. */
  readonly slowestMs: number
  /** The time after the start for which other nodes were ahead. */
  readonly startMs: number
}

export const unobserved = {
  state: 'pending',
  value: null,
  othersValue: null,
  ageMs: 0,
  pauseMs: 0,
  catchUpMs: null,
  hasRisen: false,
  falls: 0,
  lag: null,
  isBehind: false,
  isPauseShared: false,
  slowestMs: 0,
  startMs: 0
} as const

/** How rarely a good release may exceed a node's own limit for a pause. */
const falseAlarmOneIn = {
  /** For each wait of the first node for its pass, and for a standstill. */
  firstRise: 500,
  /** For the whole watch of one node. */
  watch: 5_000
}
/** A gauge that falls this often on the new version is a level, and its check ends. */
const fallsMax = 3
/** Under any plan, other nodes can need this long to record a rise and to answer. */
const noticeMs = 2 * MINUTE

/** Null unless the reading has only ever risen. `blocks` are the old version's. */
export function beginProgress(
  reading: DeclaredReading,
  {
    movement,
    blocks
  }: { readonly movement: Movement | undefined; readonly blocks: readonly Sample[] },
  settings: AnalysisSettings
): ProgressCheck | null {
  const { name, bad, source } = reading
  const [isGauge, spanMs] = [source === 'gauge', spanOf(reading, settings)]
  if (bad === 'up' || source === 'ratio' || spanMs > settings.periodMs) return null
  const isKnown = movement !== undefined && blocks.some(({ metrics }) => metrics.has(name))
  const usual = isKnown ? usualProgress({ name, isGauge }, movement, blocks) : null
  if (movement === undefined || usual === null) return null
  const graceMs = Math.max(settings.maxWarmUpMs, spanMs)
  const earlierPauseMs = risesOf(movement, isGauge)?.pauseMs ?? 0
  return {
    name,
    isGauge,
    usual,
    spanMs,
    graceMs,
    oldValue: movement.value,
    earlierPauseMs,
    hadStopped: earlierPauseMs >= standstillMs({ usual, graceMs }),
    isTotal: isGauge && movement.resetFrom !== null,
    ...unobserved
  }
}

/** A pause of this length is far longer than any before. */
function standstillMs({ usual, graceMs }: Pick<ProgressCheck, 'usual' | 'graceMs'>): number {
  if (usual.kind !== 'rising') return Infinity
  return Math.max(graceMs, pauseLimitMs(usual, falseAlarmOneIn.firstRise))
}

/** The time since the last rise of either version. */
export function wholePauseMs({ pauseMs, earlierPauseMs, catchUpMs }: ProgressCheck): number {
  return pauseMs + (catchUpMs === null ? earlierPauseMs : 0)
}

export interface ProgressWindow {
  readonly durationMs: number
  readonly sample: Sample
  /** Those of other nodes; null until they have had time to answer. */
  readonly progress: readonly ProgressAnswer[] | null
  /** False if anyone can join the network, and so claim to have advanced. */
  readonly areTrusted: boolean
  readonly isFirstNode: boolean
  /** The grace time after a start, going by what other nodes needed on this release. */
  readonly startGraceMs: number
}

/** Null once the gauge has turned out to be a level, such as a count of peers. */
export function observeProgress(
  before: ProgressCheck,
  window: ProgressWindow,
  settings: AnalysisSettings
): ProgressCheck | null {
  const own = withValue(before, window)
  const { oldValue, value } = own
  // A count of peers starts lower after a restart, and a height does not.
  const isCount = own.isGauge && oldValue <= countMax.usual && (value ?? oldValue) < oldValue
  if (isCount || (own.falls >= fallsMax && own.lag === null)) return null
  const pause = { ...own, wholePauseMs: wholePauseMs(own) }
  const others = window.progress && compareProgress(window.progress, own.name, pause)
  const check = withOthers(own, others, window.durationMs)
  return { ...check, state: stateOf(check, others, window, settings) }
}

function withValue(before: ProgressCheck, { durationMs, sample }: ProgressWindow): ProgressCheck {
  const { name, isGauge, spanMs, graceMs } = before
  const value = meanOf(readingsOf(sample, name))
  const base = isGauge ? before.value : 0
  const change = value === null || base === null ? 0 : changeOf(base, value)
  const ageMs = before.ageMs + durationMs
  // A node that was cut off for longer has more to catch up with.
  const catchUpMs = before.catchUpMs ?? ageMs + Math.max(spanMs, Math.min(ageMs, graceMs))
  return {
    ...before,
    value: value ?? before.value,
    ageMs,
    pauseMs: change > 0 ? 0 : before.pauseMs + durationMs,
    falls: before.falls + (change < 0 ? 1 : 0),
    ...(change > 0 && {
      catchUpMs,
      hasRisen: before.hasRisen || ageMs >= catchUpMs,
      hadStopped: false
    })
  }
}

function withOthers(
  before: ProgressCheck,
  others: OtherNodes | null,
  durationMs: number
): ProgressCheck {
  const { value, pauseMs, ageMs, spanMs, graceMs } = before
  const hasRestartedLow = value !== null && value < before.oldValue / 2
  const isTotal = before.isTotal || (hasRestartedLow && others?.haveOwnValues === true)
  const othersValue = isTotal ? null : valueToReach(before, others)
  const isBelow = value !== null && othersValue !== null && changeOf(value, othersValue) > 0
  const started = before.lag ?? { forMs: -durationMs, own: value ?? 0, others: othersValue ?? 0 }
  const lag = isBelow ? { ...started, forMs: started.forMs + durationMs } : null
  const isSlow = isBelow && value - started.own < (othersValue - started.others) / 2
  const isBehind =
    othersValue !== null && value !== null
      ? (lag?.forMs ?? 0) >= graceMs && (isSlow || pauseMs >= graceMs)
      : pauseMs >= graceMs && others?.areInStep === true && others.haveAdvanced
  const isPauseShared = lag === null && !isBehind && others?.standStill === true
  const check = { ...before, isTotal, othersValue, lag, isBehind, isPauseShared }
  const hasMissedRise = before.catchUpMs === null && others?.areInStep === true && others.haveRisen
  return {
    ...check,
    ...(!before.hasRisen && (hasMissedRise || isLagging(check)) && { startMs: ageMs }),
    ...(isBehind && { usual: { ...before.usual, kind: 'rising' as const } }),
    hadStopped: before.hadStopped && !isPauseShared,
    slowestMs: Math.max(before.slowestMs, lag?.forMs ?? (isPauseShared ? 0 : pauseMs)),
    ...(isLagging(check) && !before.hasRisen && { catchUpMs: ageMs + spanMs })
  }
}

/** A gauge that may be a level can differ from node to node, so only a rise of the others starts a lag. */
function valueToReach(check: ProgressCheck, others: OtherNodes | null): number | null {
  if (others === null) return check.othersValue
  const isCompared =
    check.usual.kind === 'rising' || check.lag !== null || others.haveRisenSinceStart
  return isCompared ? others.value : null
}

/** A shorter lag is the time that a block takes to reach all nodes. */
function isLagging({ lag, spanMs }: ProgressCheck): boolean {
  return lag !== null && lag.forMs >= spanMs / 2
}

function stateOf(
  check: ProgressCheck,
  others: OtherNodes | null,
  window: ProgressWindow,
  settings: AnalysisSettings
): ProgressCheck['state'] {
  const { usual, pauseMs, spanMs, hasRisen, lag } = check
  if (others !== null && hasStalled(check, others, window, settings)) return 'failed'
  if (usual.kind === 'constant' && lag === null) return 'passed'
  if (hasRisen && lag === null && pauseMs < Math.max(spanMs, 3 * usual.gapMs)) return 'passed'
  if (check.isPauseShared && wholePauseMs(check) >= standstillMs(check)) return 'shared'
  const isOver = check.state === 'unknown' || hasWaited(check, others, window, settings)
  return isOver && !(check.isBehind && !check.hadStopped && pauseMs > 0) ? 'unknown' : 'pending'
}

function hasStalled(
  check: ProgressCheck,
  others: OtherNodes,
  { areTrusted, isFirstNode, startGraceMs }: ProgressWindow,
  { watchMs, extendedMs }: AnalysisSettings
): boolean {
  const { usual, pauseMs, graceMs, isBehind } = check
  if (check.hadStopped || check.isPauseShared) return false
  if (!check.hasRisen && check.ageMs < startGraceMs) return false
  if (isBehind && (areTrusted || pauseMs >= extendedMs)) return true
  if (others.answeredTooEarly) return false
  // Long after the upgrade, a pause is more likely a lull than the work of the release.
  if (check.ageMs > 2 * extendedMs + watchMs && check.state !== 'failed') return false
  const pauses = Math.max(1, watchMs / Math.max(1, usual.gapMs))
  const oneIn =
    isFirstNode && !check.hasRisen ? falseAlarmOneIn.firstRise : falseAlarmOneIn.watch * pauses
  return usual.kind === 'rising' && pauseMs >= Math.max(graceMs, pauseLimitMs(usual, oneIn))
}

/** Whether the wait for a rise is over without a result. */
function hasWaited(
  check: ProgressCheck,
  others: OtherNodes | null,
  { isFirstNode, startGraceMs }: ProgressWindow,
  settings: AnalysisSettings
): boolean {
  const { usual, ageMs, pauseMs, spanMs, graceMs, lag } = check
  if (usual.kind === 'rising' || lag !== null || (!check.isGauge && others?.haveRisen === true)) {
    // The old version's pause counts too, so that each step of a rollout does not repeat the wait.
    const waitedMs = others?.standStill === true ? Math.max(ageMs, wholePauseMs(check)) : ageMs
    return ageMs >= Math.max(graceMs, startGraceMs) && waitedMs >= waitMs(check, others, settings)
  }
  // Nothing says that it will rise again, so only the first node gives it time.
  const isRepeated = usual.gaps > 1 && usual.gapMs <= slowestGapMs
  const firstNodeMs = Math.max(noticeMs, isRepeated ? settings.periodMs : graceMs)
  return (
    pauseMs >= (isFirstNode ? firstNodeMs : spanMs) ||
    ageMs >= Math.max(noticeMs, settings.periodMs) + graceMs
  )
}

/** How long the node waits for a rise. A reading that follows the node's own demand may not get one. */
function waitMs(
  check: ProgressCheck,
  others: OtherNodes | null,
  { periodMs, extendedMs }: AnalysisSettings
): number {
  const { isGauge, isTotal, hadStopped, graceMs, pauseMs, lag } = check
  if (hadStopped) return graceMs
  const isCatchingUp = lag !== null && pauseMs === 0
  const followsDemand = isTotal || (!isGauge && others?.areIndependent === true)
  if (isCatchingUp || followsDemand) return Math.max(graceMs, periodMs)
  // A chain will go on, so only a standstill ends the wait early.
  return Math.max(graceMs, (others?.areInStep === true ? 2 : 1) * extendedMs)
}

/** Whether the answers of other nodes can soon change the state. */
export function needsAnswers({ state, pauseMs, graceMs, spanMs, lag }: ProgressCheck): boolean {
  return state === 'failed' || lag !== null || pauseMs >= graceMs - spanMs
}
