/**
 * Decides what a node does when a metric that must keep rising, such as a block height, has stopped on most
 * nodes (a standstill), or has yet to rise on this one since its upgrade. A standstill has a table of rules, or
 * rows, whose first match says whether to continue, to wait, or to roll back and test the previous version.
 */
import { MINUTE } from '../../../../base/units.ts'
import { findRow, type FaultRow, type Row } from '../../../../blame/blame.ts'
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import { regress, type Analysis } from '../../analysis.ts'
import { judge } from '../../attribution.ts'
import type { AnalysisContext, Conditions } from '../../blame.ts'
import { metricFinding } from '../../finding.ts'
import { startSlack, type DeclaredChecks } from './checks.ts'
import { wholePauseMs, type ProgressCheck, type ProgressFacts } from './progress-facts.ts'
import { describeStandstill } from './text.ts'
import { longPauseMs, standstillMs } from './usual-progress.ts'

export interface StandstillFacts {
  /** `at-planned-switch`: the old version had failed, or a hook had held the upgrade for a block height. */
  readonly began: 'before-upgrades' | 'at-planned-switch' | 'since-upgrades'
  /** `widened`: by the signers, during the standstill. */
  readonly rollout: 'open' | 'widened' | 'completed'
  /** The standstill is longer than any usual pause, and than a restart of a node explains. */
  readonly isLasting: boolean
  /** `stands-still`: the node has run the old version during this standstill. */
  readonly oldVersion: 'untested' | 'untestable' | 'stands-still'
}

/** While the new version serves. Only `continue` lets the rollout go on. */
export const standstillRows: readonly FaultRow<
  StandstillFacts,
  'continue' | 'test-previous' | 'wait'
>[] = [
  {
    name: 'standstill-before-rollout',
    when: { began: 'before-upgrades' },
    action: 'continue',
    fault: 'outage',
    explanation:
      'Progress had stopped before the first upgrade, and the release may be the fix, so the rollout goes on.'
  },
  {
    name: 'standstill-at-planned-switch',
    when: { began: 'at-planned-switch' },
    action: 'continue',
    fault: 'outage',
    explanation:
      'Progress resumes only when enough nodes have made a planned switch, so the rollout goes on.'
  },
  {
    name: 'standstill-accepted',
    when: { began: 'since-upgrades', rollout: 'widened' },
    action: 'continue',
    explanation: 'The signers have widened the rollout during the standstill, so it goes on.'
  },
  {
    name: 'standstill-after-completion',
    when: { began: 'since-upgrades', rollout: 'completed' },
    action: 'continue',
    explanation:
      'Progress has stopped on all nodes after the rollout completed, so the node keeps its version and lists a problem.'
  },
  {
    name: 'standstill-since-upgrades',
    when: { began: 'since-upgrades', rollout: 'open', isLasting: true, oldVersion: 'untested' },
    action: 'test-previous',
    explanation:
      'Progress has stopped on all nodes since the upgrades began, so the node blocks the rollout and tests the previous version.'
  },
  {
    name: 'standstill-unexplained',
    when: {},
    action: 'wait',
    explanation:
      'Progress has stopped on all nodes since the upgrades began, so the node keeps its version and blocks the rollout.'
  }
]

export interface MissingRiseFacts {
  /** When the pause of the reading began, as for a standstill. */
  readonly began: StandstillFacts['began']
  /** `widened`: by the signers, since the first node upgraded. */
  readonly rollout: StandstillFacts['rollout']
  /** The release is a hotfix or a rollback, or the node is a follower, whose result nobody awaits. */
  readonly isExempt: boolean
}

/** While a reading that is declared as progress, and rose on the old version, has yet to rise on the new one. */
export const missingRiseRows: readonly Row<MissingRiseFacts, 'continue' | 'wait'>[] = [
  {
    name: 'rise-awaited',
    when: { began: 'since-upgrades', rollout: 'open', isExempt: false },
    action: 'wait',
    explanation: 'The node keeps its version, and reports no success until the metric rises.'
  },
  {
    name: 'rise-not-awaited',
    when: {},
    action: 'continue',
    explanation: 'The release may be a fix, or has been accepted, so the wait is limited.'
  }
]

type StartConditions = Conditions & { readonly startGraceMs: number }

export type Checked = Analysis & { readonly declared: DeclaredChecks }

/** Under any plan, a chain can need this long to resume after its validators have restarted. */
const resumeMinMs = 15 * MINUTE
/** A second standstill must be this many times as long as the first, which a restart may have caused. */
const secondStopSlack = 2
/** Within so many spans, every node has noticed that progress has stopped or resumed. */
const noticeSpans = 2

/** Takes a window of the new version, in which no regression was found. */
export function followStandstill(analysis: Checked, conditions: StartConditions): Analysis {
  const answers = analysis.declared.progress
    .filter(({ state }) => state === 'shared')
    .map((check) => ({ check, row: standstillRow(check, conditions) }))
  const found =
    answers.find(({ row }) => row.action === 'test-previous') ??
    answers.find(({ row }) => row.action === 'wait')
  const declared = { ...analysis.declared, standstill: found?.check.name ?? null }
  const decidedBy = (found ?? answers[0])?.row.name
  const decided = { ...analysis, declared, ...(decidedBy !== undefined && { decidedBy }) }
  if (found?.row.action !== 'test-previous') return decided
  const finding = `it ${describeStandstill(found.check)}`
  const progress = declared.progress.map((one) =>
    one === found.check ? withLaterPass(one, conditions.settings) : one
  )
  return regress(
    { ...decided, declared: { ...declared, progress, finding } },
    metricFinding(found.check)
  )
}

function beginningOf(
  { stoodBeforeUpgrades, hasRisen }: ProgressFacts,
  { isOutageFix }: AnalysisContext
): StandstillFacts['began'] {
  if (stoodBeforeUpgrades) return 'before-upgrades'
  return isOutageFix && !hasRisen ? 'at-planned-switch' : 'since-upgrades'
}

/** Marks a slow reading as stopped before the upgrades if a faster one, such as the height, shows that. */
export function withEarlierStandstill(
  check: ProgressCheck,
  all: readonly ProgressCheck[]
): ProgressCheck {
  const hadStoppedToo = (other: ProgressCheck): boolean =>
    other.stoodBeforeUpgrades &&
    other.isPauseShared &&
    wholePauseMs(other) <= wholePauseMs(check) + check.spanMs
  return !check.hasRisen && all.some(hadStoppedToo)
    ? { ...check, stoodBeforeUpgrades: true }
    : check
}

function standstillRow(
  facts: ProgressFacts,
  conditions: StartConditions
): (typeof standstillRows)[number] {
  const { settings, context, startGraceMs } = conditions
  const { isCompleted, widenAgeMs, canRollBack } = context
  const { lastStop, hasRisen, pauseMs, graceMs } = facts
  const wholeMs = wholePauseMs(facts)
  const untested = canRollBack ? 'untested' : 'untestable'
  return findRow(standstillRows, {
    began: beginningOf(facts, context),
    rollout: isCompleted ? 'completed' : widenAgeMs <= wholeMs ? 'widened' : 'open',
    isLasting: wholeMs >= Math.max(lastingMs(facts, settings), startGraceMs) && pauseMs >= graceMs,
    oldVersion: lastStop?.hasEnded === false && !hasRisen ? 'stands-still' : untested
  })
}

/** The length from which a standstill is a reason to test the old version. */
function lastingMs(facts: ProgressFacts, settings: AnalysisSettings): number {
  const usualMs = standstillMs(facts)
  const firstMs = Math.min(facts.lastStop?.pauseMs ?? 0, usualMs + resumeMs(facts, settings))
  return Math.max(usualMs, secondStopSlack * firstMs)
}

/** Progress that resumes within this time after a rollback may have resumed because of it. */
function resumeMs(facts: ProgressFacts, { periodMs }: AnalysisSettings): number {
  return Math.max(resumeMinMs, periodMs, standstillMs(facts))
}

/** A release may stop the chain only after a while, which its second attempt must outlast. */
function withLaterPass(check: ProgressCheck, { periodMs }: AnalysisSettings): ProgressCheck {
  const { hasRisen, ageMs, pauseMs, spanMs } = check
  if (!hasRisen) return check
  return { ...check, passFromMs: Math.min(periodMs, ageMs - pauseMs) + noticeSpans * spanMs }
}

/** A standstill that long outlasted the rollback was probably an outage, unless that keeps happening. */
function wasBlamable(facts: ProgressFacts, settings: AnalysisSettings): boolean {
  const { lastStop } = facts
  if (lastStop?.hasEnded !== true) return false
  return lastStop.isRepeat || lastStop.oldVersionMs <= resumeMs(facts, settings)
}

/** The second attempt can stop the chain again, so all nodes must first have seen it move. */
function isRetryDue({ hasRisen, ageMs, catchUpMs, spanMs }: ProgressFacts): boolean {
  return !hasRisen || ageMs >= (catchUpMs ?? 0) + noticeSpans * spanMs
}

/**
 * Takes a window of the old version after a standstill. Null if the rollback had another reason, or
 * if the reading has failed on the old version, which is then an outage of this node alone.
 */
export function attributeStandstill(analysis: Checked, conditions: Conditions): Analysis | null {
  const { settings, context } = conditions
  const { progress, standstill } = analysis.declared
  const check = progress.find(({ name }) => name === standstill)
  if (check === undefined || check.state === 'failed') return null
  const { lastStop, longestPauseMs, hasRisen } = check
  const limitMs = Math.max(resumeMs(check, settings), startSlack * (lastStop?.oldVersionMs ?? 0))
  const test =
    longestPauseMs <= limitMs
      ? ({ oldVersion: hasRisen ? 'works' : 'pending' } as const)
      : ({ oldVersion: 'fails', course: hasRisen ? 'ended' : 'lasting' } as const)
  // Only an earlier standstill of this reading confirms this one.
  const counted = { ...analysis, confirmations: Number(wasBlamable(check, settings)) }
  const next = judge(counted, { ...test, signal: 'standstill', isWaived: false }, context)
  if (next.state === 'failed') return next
  const isEarly = next.state === 'retrying' && !isRetryDue(check)
  const { confirmations } = analysis
  return { ...(isEarly ? analysis : next), confirmations, decidedBy: next.decidedBy }
}

/** Whether it was rising on the old version, and the wait for this version has brought no result. */
function isRiseMissing(check: ProgressCheck): boolean {
  const { basis, usual, state, hasRisen, hadStopped, othersValue, pauseMs } = check
  // A node that is still catching up has risen, although that gives no pass.
  const isCatchingUp = state === 'unknown' && othersValue !== null && pauseMs === 0
  const isOpen = state === 'pending' || state === 'unknown'
  return (
    basis === 'declared' && usual.gaps > 0 && isOpen && !hasRisen && !hadStopped && !isCatchingUp
  )
}

function isOverdue(check: ProgressCheck, { periodMs, extendedMs }: AnalysisSettings): boolean {
  const { state, ageMs, pauseMs, usual, isPauseShared } = check
  if (state === 'unknown' && ageMs >= extendedMs) return true
  return !isPauseShared && pauseMs >= Math.max(periodMs, longPauseMs(usual))
}

/** Whether the reading rises on other members, but shows nothing about the release on this one. */
function provesNothing(check: ProgressCheck): boolean {
  const { basis, usual, state, hasRisen, hadStopped, lag, standing } = check
  if (basis !== 'declared' || hasRisen || state === 'shared') return false
  // Without answers, a reading that this app does not even offer is more likely broken on all nodes.
  if (usual.gaps === 0) return standing?.othersWereRising ?? !hadStopped
  return (hadStopped || lag !== null) && standing?.othersWereRising === true
}

/** Extends the wait for a rise on the new version, or lets the node abstain, as the table of blame says. */
export function awaitRise(
  check: ProgressCheck,
  node: Analysis,
  { settings, context }: Conditions,
  isExempt: boolean
): ProgressCheck {
  if (node.state !== 'measuring') return check
  const { isCompleted, isWidened, widenAgeMs } = context
  // A widen from before the first node's upgrade has only opened a stage.
  const isAccepted = isWidened || widenAgeMs < (node.isFirstNode ? check.ageMs : Infinity)
  const stoodBeforeUpgrades = check.stoodBeforeUpgrades && check.standing?.othersWereRising !== true
  const began = beginningOf({ ...check, stoodBeforeUpgrades }, context)
  const rollout = isCompleted ? 'completed' : isAccepted ? 'widened' : 'open'
  const waits = findRow(missingRiseRows, { began, rollout, isExempt }).action === 'wait'
  const next = { ...check, isOverdue: false, abstains: waits && provesNothing(check) }
  if (!isRiseMissing(check)) return next
  if (!waits) return check.isOverdue ? { ...next, state: 'unknown' } : next
  return { ...next, state: 'pending', isOverdue: check.isOverdue || isOverdue(check, settings) }
}

/** The old version gets the time in which the rise of a new one is not yet overdue. */
export function awaitOldRise(check: ProgressCheck, settings: AnalysisSettings): ProgressCheck {
  const isAwaited = isRiseMissing(check) && !isOverdue(check, settings)
  return isAwaited ? { ...check, state: 'pending' } : check
}
