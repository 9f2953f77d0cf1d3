/** Judges the facts that `progress-facts.ts` has collected about a reading. */
import { MINUTE } from '../../../../base/units.ts'
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import type { OtherNodes } from './peer-progress.ts'
import {
  hasNeverRisen,
  wholePauseMs,
  type ProgressFacts,
  type ProgressCheck
} from './progress-facts.ts'
import {
  briefSpanMs,
  countMax,
  falseAlarmOneIn,
  pauseLimitMs,
  slowestGapMs,
  standstillMs
} from './usual-progress.ts'

/** The node's place in its network and rollout. */
export interface Circumstances {
  /** False if anyone can join the network, and so claim to have advanced. */
  readonly areTrusted: boolean
  readonly isFirstNode: boolean
  /** Whether `briefSpanMs` applies. */
  readonly isBrief?: boolean
  /** The grace time after a start, going by what other nodes needed on this release. */
  readonly startGraceMs: number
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
export function judgeProgress(
  check: ProgressCheck,
  others: OtherNodes | null,
  circumstances: Circumstances,
  settings: AnalysisSettings
): ProgressCheck['state'] {
  const { usual, basis, ageMs, pauseMs, spanMs, graceMs, hasRisen, lag } = check
  if (others !== null && hasStalled(check, others, circumstances, settings)) return 'failed'
  if (usual.kind === 'constant' && lag === null) return 'passed'
  const recentMs = circumstances.isBrief === true ? briefSpanMs(spanMs, usual) : spanMs
  const isRising = hasRisen && lag === null && pauseMs < Math.max(recentMs, 3 * usual.gapMs)
  if (isRising) return ageMs >= check.passFromMs ? 'passed' : 'pending'
  const isOver = check.state === 'unknown' || hasWaited(check, others, circumstances, settings)
  const isTooLong = wholePauseMs(check) >= standstillMs(check)
  // Nodes that have duties of their own often share a short pause by chance.
  const isByChance = check.standing?.wasTrailing === true && wholePauseMs(check) < settings.periodMs
  if (check.isPauseShared && usual.kind === 'rising' && (isTooLong || (isOver && !isByChance))) {
    if (basis !== 'guessed') return 'shared'
    if (ageMs >= graceMs) return 'unknown'
  }
  return isOver && !(check.isBehind && !check.hadStopped && pauseMs > 0) ? 'unknown' : 'pending'
}

function hasStalled(
  check: ProgressCheck,
  others: OtherNodes,
  { areTrusted, isFirstNode, startGraceMs }: Circumstances,
  { watchMs, extendedMs }: AnalysisSettings
): boolean {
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
function hasWaited(
  check: ProgressCheck,
  others: OtherNodes | null,
  { isFirstNode, startGraceMs }: Circumstances,
  settings: AnalysisSettings
): boolean {
  const { usual, ageMs, pauseMs, spanMs, graceMs, lag } = check
  const isRiseExpected = !check.isGauge && others?.haveRisen === true && !hasNeverRisen(check)
  if (usual.kind === 'rising' || lag !== null || isRiseExpected) {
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
