/** Follows a reading that is clearly worse than before the upgrade, and tells the table of blame. */
import { findRow, type FaultRow } from '../../../../blame/blame.ts'
import { hasPassed, type Analysis } from '../../analysis.ts'
import type { AnalysisContext } from '../../blame.ts'
import type { WorseReading, DeclaredChecks } from './checks.ts'
import { isClearlyWorse, type ReadingCheck, type ReadingWindow } from './readings.ts'
import { isWorse, sharedTrend, type Trends } from './usual-readings.ts'

interface Seen extends Pick<ReadingWindow, 'durationMs' | 'trends' | 'areTrusted'> {
  /** The trends of nodes that have passed the same release. */
  readonly upgradedTrends?: readonly Trends[] | undefined
  readonly isFollower: boolean
}

export function isExempt(
  { isFollower }: Pick<Seen, 'isFollower'>,
  { isHotfix, isRollback }: AnalysisContext
): boolean {
  return isFollower || isHotfix || isRollback
}

/** The trends of all nodes that have answered; null until they have had time. */
export function allTrends({ trends, upgradedTrends = [] }: Seen): readonly Trends[] | null {
  return trends && [...trends, ...upgradedTrends]
}

/** Adds a window to the time for which the reading has been listed. */
export function aged(worse: WorseReading | null, durationMs: number): WorseReading | null {
  return worse && { ...worse, forMs: worse.forMs + durationMs }
}

/** A `widen` from before the node listed the reading only speeds the rollout up. */
export function isAccepted(
  { declared, confirmations }: Analysis,
  context: AnalysisContext
): boolean {
  const worse = declared?.worse ?? null
  return worse !== null && confirmations === 0 && context.widenAgeMs <= worse.forMs
}

export function withoutWorseReading(declared: DeclaredChecks): DeclaredChecks {
  const readings = declared.readings.filter(({ name }) => name !== declared.worse?.name)
  return { ...declared, readings, worse: null }
}

/** Call it after the checks have observed a window of the new version. Null if no reading is worse. */
export function judgeWorseReading(
  analysis: Analysis & { readonly declared: DeclaredChecks },
  seen: Seen,
  context: AnalysisContext
): { readonly row: WorseReadingRow; readonly worse: WorseReading } | null {
  const { readings, worse: before } = analysis.declared
  const isStillWorse = ({ name, state }: ReadingCheck): boolean =>
    name === before?.name && state !== 'passed' && state !== 'shared'
  const check =
    readings.find(({ state }) => state === 'failed') ??
    readings.find(isStillWorse) ??
    readings.find((one) => isClearlyWorse(one, seen))
  if (check === undefined) return null
  const isListed = check.name === before?.name
  const row = findRow<WorseReadingFacts, WorseReadingRow>(worseReadingRows, {
    isExempt: isExempt(seen, context),
    isAccepted: isListed && isAccepted(analysis, context),
    isLasting: check.state === 'failed',
    isUntestable: isUntestable(check, analysis, seen, context)
  })
  return {
    row,
    worse: (isListed && aged(before, seen.durationMs)) || { name: check.name, forMs: 0 }
  }
}

function isUntestable(
  { name, bad }: ReadingCheck,
  analysis: Analysis,
  seen: Seen,
  { canRollBack }: AnalysisContext
): boolean {
  // Forged trends may delay a result, but not keep a node from reaching one.
  if (seen.areTrusted ? canRollBack : !hasPassed(analysis)) return false
  const trend = sharedTrend(allTrends(seen) ?? [], name, bad)
  return trend === null ? hasPassed(analysis) : isWorse(trend, 1, bad)
}

export interface WorseReadingFacts {
  /** The release is a hotfix or a rollback, or the node is a follower, whose pass nobody awaits. */
  readonly isExempt: boolean
  /** The signers have widened the rollout since the node began to list the reading. */
  readonly isAccepted: boolean
  /** The reading has been worse for its grace time, and nodes on another release do not explain that. */
  readonly isLasting: boolean
  /**
   * One member cannot test the previous version for all, because this node cannot roll back or anyone can
   * claim to be a member. Nor does the node differ from the others that run the release.
   */
  readonly isUntestable: boolean
}

export type WorseReadingRow = FaultRow<
  WorseReadingFacts,
  'compare' | 'continue' | 'test-previous' | 'hold'
>

export const worseReadingRows: readonly WorseReadingRow[] = [
  {
    name: 'reading-without-suspension',
    when: { isExempt: true },
    action: 'compare',
    fault: 'unknown',
    explanation:
      'Nothing waits for this pass, so after it the reading counts only if it differs from those of other nodes.'
  },
  {
    name: 'reading-accepted',
    when: { isExempt: false, isAccepted: true },
    action: 'continue',
    fault: 'unknown',
    explanation: 'The signers have accepted the reading, so the node no longer compares it.'
  },
  {
    name: 'reading-stays-worse',
    when: { isExempt: false, isAccepted: false, isLasting: true, isUntestable: false },
    action: 'test-previous',
    fault: 'unknown',
    explanation:
      'The reading stays worse, and no node on another release shows that the change is general, so one member tests the previous version.'
  },
  {
    name: 'reading-suspends-pass',
    when: {},
    action: 'hold',
    fault: 'unknown',
    explanation:
      'The reading is clearly worse than before the upgrade, so the rollout does not complete, and no follower starts.'
  }
]
