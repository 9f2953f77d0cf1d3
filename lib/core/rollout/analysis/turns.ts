/**
 * Coordinates members (invited nodes) on which a release shows the same symptom, so that an outage does not
 * restart them all. One rolls back to test the old version, and one installs the release again (the second
 * attempt). Each publishes its `Step` in its status. The functions here read the others' steps, and look up
 * in the rules `turnRows` whether this node acts or waits.
 */
import { MINUTE } from '../../base/units.ts'
import { findRow } from '../../blame/blame.ts'
import { isBeyondChance } from '../../grounds/tally.ts'
import { confirmingSteps } from '../../records/node-faults.ts'
import { turnRows, type TurnFacts, type TurnRow } from '../../blame/turn-rows.ts'
import type { AnalysisSettings } from '../plan/analysis-settings.ts'
import { hasPassed, type Analysis } from './analysis.ts'
import { isFailingGrossly } from './checks/requests/gross-failure.ts'
import { untestableRow } from '../../blame/analysis-rows.ts'

/**
 * - `failing`: a gross failure may have begun, or the node asks the signers about failed requests.
 * - `worse`: a declared reading is worse than before the upgrade.
 * - `waiting`: the node wants to test the old version, and waits for its turn.
 * - `testing`, then `outage` or `works`: that test, and its result.
 * - `retrying`, then `passed` or `failed`: the second attempt, and its result.
 * - `retesting`: that attempt has failed too, and the old version has yet to show whether it works.
 */
export type Step =
  | 'failing'
  | 'worse'
  | 'waiting'
  | 'testing'
  | 'outage'
  | 'works'
  | 'retrying'
  | 'retesting'
  | 'passed'
  | 'failed'

/** What another member's status says about the release. */
export interface OtherMember {
  /** A `Step`, or one of a later version; empty if it has none. */
  readonly step: string
  readonly stepMs: number
  /** The age of the status. */
  readonly ageMs: number
  readonly runsRelease: boolean
  /** Its key comes before this node's, or this node is no member. */
  readonly isAhead: boolean
}

export interface Members {
  readonly others: readonly OtherMember[]
  readonly isOpenNetwork: boolean
}

export const noMembers: Members = { others: [], isOpenNetwork: false }

/** A member that others may wait for renews its status at this interval. */
export const renewalMs = MINUTE

const times = {
  /** A member is left out if its status is older, or if its test has had no result for so long. */
  silentMs: 2 * MINUTE,
  /** The same for the result of a second attempt, which is not renewed. */
  resultMs: 15 * MINUTE,
  /** The same for a second attempt that does not begin, or whose test of the old version does not end. */
  startMs: 12 * MINUTE,
  /** One member may be wrong about an outage, so after this time a second one tests too. */
  oneWitnessMs: 10 * MINUTE,
  /** The longest waits for a test, whatever members claim: with invites, and in an open network. */
  testMs: 15 * MINUTE,
  openTestMs: MINUTE
}

/** `isRetryDue`: the node has got its turn for the second attempt. */
export function stepOf(
  analysis: Analysis,
  settings: AnalysisSettings,
  isRetryDue: boolean
): Step | null {
  const isWorse = hasWorseReading(analysis) && !['inconclusive', 'failed'].includes(analysis.state)
  const step = stepInTest(analysis, settings, isRetryDue)
  return isWorse && [null, 'failing', 'passed'].includes(step) ? 'worse' : step
}

/** Also counts a reading that may only be warming up, so that the rollout does not widen meanwhile. */
function hasWorseReading({ declared, state, isFirstNode }: Analysis): boolean {
  if (declared === null) return false
  const isLaterCanary = state === 'measuring' && declared.isAwaited && !isFirstNode
  return (
    declared.worse !== null ||
    (isLaterCanary && declared.readings.some((one) => one.state === 'worse'))
  )
}

function stepInTest(
  analysis: Analysis,
  settings: AnalysisSettings,
  isRetryDue: boolean
): Step | null {
  const { state, confirmations, attempt, waitedMs, question, ageMs } = analysis
  // A node without peers takes no turns, and its test says nothing about their symptoms.
  if (analysis.finding?.kind === 'cut-off') return null
  const isFailing = isFailingGrossly(analysis, settings)
  if (waitedMs !== null && (state === 'measuring' || hasPassed(analysis))) return 'waiting'
  if (hasPassed(analysis)) {
    if (isFailing) return 'failing'
    return confirmations > 0 && analysis.watchMs > 0 ? 'passed' : null
  }
  if (state === 'failed') return confirmations > 1 ? 'failed' : null
  if (question !== null) return asksAboutFailures(analysis) ? 'failing' : null
  if (state === 'inconclusive') return null
  const hasWorked = (analysis.gross?.worksSinceMs ?? null) !== null
  if (confirmations > 0 && state === 'verifying' && !hasWorked) return 'retesting'
  if (confirmations > 0) return state === 'retrying' && !isRetryDue ? 'works' : 'retrying'
  // While both versions fail, the node may try them in turn.
  if (state === 'measuring' && attempt === 1) return isFailing ? 'failing' : null
  if (state === 'measuring') return isFailing || ageMs < 2 * settings.windowMs ? 'outage' : null
  // Members that still fail need not wait for the end of a long test.
  if (state !== 'retrying' && hasWorked) return 'works'
  return attempt > 1 || state === 'outage' || state === 'retrying' ? 'outage' : 'testing'
}

function isHeard({ step, stepMs, ageMs, runsRelease }: OtherMember, checkMs = 0): boolean {
  if (step === 'passed' || step === 'failed' || step === '') return ageMs < times.resultMs
  if (step === 'testing') return Math.max(0, stepMs - checkMs) + ageMs < times.silentMs
  const isRetry = step === 'retrying' || step === 'retesting'
  return ageMs < times.silentMs && (!isRetry || runsRelease || stepMs < times.startMs)
}

/** Whether a reading is worse on most of the other members that run the release. */
export function areMostWorse({ others, isOpenNetwork }: Members): boolean {
  const upgraded = others.filter((one) => one.runsRelease)
  const worse = upgraded.filter((one) => ['worse', 'waiting'].includes(one.step) && isHeard(one))
  return !isOpenNetwork && 2 * worse.length > upgraded.length
}

/**
 * Whether more members than chance explains have rolled back, and found that the old version works. That does
 * not count in a second attempt, which is the proof, or if failures have come and gone on this node, as in an outage.
 */
export function isConfirmedElsewhere(
  { attempt, gross }: Analysis,
  { others, isOpenNetwork }: Members
): boolean {
  if (isOpenNetwork || attempt > 1 || gross?.isUnsteady === true) return false
  const upgraded = others.filter(({ runsRelease, step }) => runsRelease || step !== '')
  const steps = upgraded.filter((one) => isHeard(one)).map(({ step }) => step)
  const confirming = steps.filter((step) => confirmingSteps.includes(step))
  return !steps.includes('passed') && isBeyondChance(confirming.length, upgraded.length + 1)
}

interface Symptom {
  /** Its age. */
  readonly lastedMs: number
  /** The oldest result of a test that can be about this symptom, and not about an earlier outage. */
  readonly maxResultAgeMs?: number
  /** The length of the window. */
  readonly durationMs: number
  /**
   * For a reading: how long its check can take on the old version. No second member repeats that, since the
   * signers are asked.
   */
  readonly checkMs?: number
}

/**
 * Call it instead of acting on a finding, in each window that has one.
 * The node rolls back if the row says so, and else keeps `waiting` as its analysis.
 */
export function awaitTest(
  analysis: Analysis,
  { lastedMs, maxResultAgeMs = Infinity, durationMs, checkMs }: Symptom,
  { others, isOpenNetwork }: Members
): { readonly row: TurnRow; readonly waiting: Analysis } {
  const waitedMs = analysis.waitedMs === null ? 0 : analysis.waitedMs + durationMs
  // A further attempt belongs to this node's own test, so it waits only for the end of an outage.
  const isTester = analysis.state === 'measuring' && analysis.attempt > 1
  const counts = ({ step, runsRelease }: OtherMember): boolean =>
    !isTester || (step === 'outage' && !runsRelease && checkMs === undefined)
  const heard = others.filter((one) => counts(one) && isHeard(one, checkMs))
  const has = (step: Step): boolean => heard.some((one) => one.step === step)
  const hasWorked = (step: Step): boolean =>
    heard.some((one) => one.step === step && one.stepMs + one.ageMs <= maxResultAgeMs)
  const isRetesting = heard.some(
    (one) => one.step === 'retesting' && isHeard({ ...one, step: 'testing' }, checkMs)
  )
  // An outage from before the symptom is that member's own.
  const witnesses = heard.filter(
    ({ step, stepMs }) => step === 'outage' && stepMs <= lastedMs + times.silentMs
  )
  const isOutage =
    witnesses.length > (waitedMs < times.oneWitnessMs || checkMs !== undefined ? 0 : 1)
  const found: readonly [TurnFacts['others'], boolean][] = [
    ['failed', has('failed') && !isOpenNetwork],
    ['retrying', hasWorked('retrying') && !isOpenNetwork],
    ['works', hasWorked('works') && !isOpenNetwork],
    ['outage', isOutage && !isOpenNetwork],
    ['testing', has('testing') || isRetesting],
    ['ahead', heard.some(({ step, isAhead }) => step === 'waiting' && isAhead)],
    ['behind', heard.some(({ runsRelease }) => runsRelease)]
  ]
  const row = findRow<TurnFacts, TurnRow>(turnRows, {
    wants: 'test',
    others: found.find(([, holds]) => holds)?.[0] ?? 'none',
    hasAnnounced: analysis.waitedMs !== null,
    isOpenNetwork,
    isOverdue: waitedMs >= (isOpenNetwork ? times.openTestMs : times.testMs)
  })
  return { row, waiting: { ...analysis, waitedMs, decidedBy: row.name } }
}

/** The row for a node on which the old version has worked for `waitedMs`. */
export function awaitSecondAttempt(
  { ageMs }: Analysis,
  waitedMs: number,
  { others, isOpenNetwork }: Members,
  settings: AnalysisSettings
): TurnRow {
  const heard = others.filter((one) => isHeard(one))
  const has = (step: Step): boolean => heard.some((one) => one.step === step)
  const found: readonly [TurnFacts['others'], boolean][] = [
    ['failed', has('failed')],
    ['passed', has('passed')],
    ['retrying', has('retrying') || has('retesting')],
    ['ahead', heard.some(({ step, isAhead }) => step === 'works' && isAhead)],
    ['behind', has('works') || has('testing')]
  ]
  return findRow<TurnFacts, TurnRow>(turnRows, {
    wants: 'attempt',
    others: found.find(([, holds]) => holds)?.[0] ?? 'none',
    hasAnnounced: waitedMs >= settings.windowMs,
    isOpenNetwork,
    isOverdue: waitedMs >= ageMs + settings.extendedMs
  })
}

/** Whether the node asks the signers about a gross failure, or about failed requests that it cannot test. */
export function asksAboutFailures(analysis: Analysis): boolean {
  const { question, gross, decidedBy } = analysis
  const isUntested =
    decidedBy === untestableRow && ['errors', 'unanswered'].includes(analysis.finding?.kind ?? '')
  return question !== null && (Boolean(gross?.found) || isUntested)
}
