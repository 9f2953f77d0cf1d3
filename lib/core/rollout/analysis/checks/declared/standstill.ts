/** States a standstill of all nodes in the terms of the table of blame, and carries out the answer. */
import { MINUTE } from '../../../../base/units.ts'
import { findRow } from '../../../../blame/blame.ts'
import { standstillRows, type StandstillFacts } from './standstill-rows.ts'
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import { regress, type Analysis } from '../../analysis.ts'
import { judge } from '../../attribution.ts'
import type { AnalysisContext } from '../../blame.ts'
import { startSlack, type DeclaredChecks } from './checks.ts'
import { wholePauseMs, type ProgressFacts, type ProgressCheck } from './progress-facts.ts'
import { describeStandstill } from './text.ts'
import { standstillMs } from './usual-progress.ts'
import { metricFinding } from '../../finding.ts'

type Checked = Analysis & { readonly declared: DeclaredChecks }

/** Under any plan, a chain can need this long to resume after its validators have restarted. */
const resumeMinMs = 15 * MINUTE
/** A second standstill must be this many times as long as the first, which a restart may have caused. */
const secondStopSlack = 2
/** Within so many spans, every node has noticed that progress has stopped or resumed. */
const noticeSpans = 2

/** Takes a window of the new version, in which no regression was found. */
export function followStandstill(
  analysis: Checked,
  startGraceMs: number,
  settings: AnalysisSettings,
  context: AnalysisContext
): Analysis {
  const answers = analysis.declared.progress
    .filter(({ state }) => state === 'shared')
    .map((check) => {
      const limitMs = Math.max(lastingMs(check, settings), startGraceMs)
      return { check, row: findRow(standstillRows, standstillFacts(check, limitMs, context)) }
    })
  const found =
    answers.find(({ row }) => row.action === 'test-previous') ??
    answers.find(({ row }) => row.action === 'wait')
  const declared = { ...analysis.declared, standstill: found?.check.name ?? null }
  const decidedBy = (found ?? answers[0])?.row.name
  const decided = { ...analysis, declared, ...(decidedBy !== undefined && { decidedBy }) }
  if (found?.row.action !== 'test-previous') return decided
  const finding = `it ${describeStandstill(found.check)}`
  const progress = declared.progress.map((one) =>
    one === found.check ? withLaterPass(one, settings) : one
  )
  return regress(
    { ...decided, declared: { ...declared, progress, finding } },
    metricFinding(found.check)
  )
}

export function beginningOf(
  { stoodBeforeUpgrades, hasRisen }: ProgressFacts,
  { isOutageFix }: AnalysisContext
): StandstillFacts['began'] {
  if (stoodBeforeUpgrades) return 'before-upgrades'
  return isOutageFix && !hasRisen ? 'at-planned-switch' : 'since-upgrades'
}

/** A duty rises too seldom to show that the chain had stopped, which its height shows within minutes. */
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

function standstillFacts(
  facts: ProgressFacts,
  limitMs: number,
  context: AnalysisContext
): StandstillFacts {
  const { isCompleted, widenAgeMs, canRollBack } = context
  const { lastStop, hasRisen, pauseMs, graceMs } = facts
  const wholeMs = wholePauseMs(facts)
  const untested = canRollBack ? 'untested' : 'untestable'
  return {
    began: beginningOf(facts, context),
    rollout: isCompleted ? 'completed' : widenAgeMs <= wholeMs ? 'widened' : 'open',
    isLasting: wholeMs >= limitMs && pauseMs >= graceMs,
    oldVersion: lastStop?.hasEnded === false && !hasRisen ? 'stands-still' : untested
  }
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
export function attributeStandstill(
  analysis: Checked,
  settings: AnalysisSettings,
  context: AnalysisContext
): Analysis | null {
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
