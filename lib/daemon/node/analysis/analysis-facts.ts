/**
 * Translates the canary analysis into the facts behind the node's reports and status. A finding is a
 * regression that a check has found. A question is a finding that waits for the signers, and a hold is a
 * reported reason to block the rollout. A rollback here is a release that returns to earlier files.
 */
import { planRules } from '../../../core/evidence/modes.ts'
import type { RiseView } from '../../../core/problems/observation.ts'
import type { Diagnosis } from '../../../core/records/diagnosis.ts'
import type { NodeFaults } from '../../../core/records/node-faults.ts'
import {
  asksAboutRegression,
  awaitsVerification,
  type Analysis
} from '../../../core/rollout/analysis/analysis.ts'
import { awaitsContact, cutOffBlock } from '../../../core/rollout/analysis/checks/cut-off.ts'
import { abstains, delaysHotfix } from '../../../core/rollout/analysis/checks/declared/checks.ts'
import {
  declaredProblem,
  standstillBlock
} from '../../../core/rollout/analysis/checks/declared/text.ts'
import { describeComparison, looksWorseAfterRollback } from '../../../core/rollout/analysis/view.ts'
import type { Attempt } from '../../../core/rollout/analysis/driver.ts'
import {
  isCheckingWorkers,
  isRising
} from '../../../core/rollout/analysis/checks/requests/measuring.ts'
import { isFailingGrossly } from '../../../core/rollout/analysis/checks/requests/gross-failure.ts'
import { analysisSettings } from '../../../core/rollout/plan/analysis-settings.ts'
import { earlierCopies, isRollbackRelease } from '../../../core/rollout/plan/rollback-release.ts'
import type { NodeFacts } from '../../../core/rollout/state/input.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { fromZ32, toZ32 } from '../../../core/trust/z32.ts'
import type { RollbackCheck } from '../../../core/rollout/analysis/checks/requests/failure-scopes.ts'
import { blockReasonOf, describeFinding } from '../../../core/rollout/analysis/checks/list.ts'
import { asksAboutFailures } from '../../../core/rollout/analysis/turns.ts'

type AnalysisFacts = NonNullable<NodeFacts['analysis']>

/** The release, if it is a rollback. */
function findRollback(trustState: TrustState, release: string): KnownRelease | null {
  const known = findStoredRelease(trustState, fromZ32(release))
  return known !== null && isRollbackRelease(trustState, known) ? known : null
}

/** If the release is a rollback, the earlier releases that had its files. */
export function rollbackTargets(trustState: TrustState, release: string): readonly string[] {
  const rollback = findRollback(trustState, release)
  return rollback === null
    ? []
    : earlierCopies(trustState, rollback.body).map(({ id }) => toZ32(id))
}

/**
 * Whether a question is reported as a hold. Any `widen` lifts a hold, so after one that has not answered
 * the question, the node reports nothing instead.
 */
function blocksByReport({ release, analysis }: Attempt, { controls }: TrustState): boolean {
  return (
    asksAboutRegression(analysis) &&
    !controls.some(({ body }) => body.action === 'widen' && toZ32(body.release) === release)
  )
}

function isSuspect({ state, gross, confirmations }: Analysis): boolean {
  return state === 'verifying' ? Boolean(gross?.found) : state === 'retrying' && confirmations > 0
}

/**
 * A finding against a rollback never fails it, but blocks a staged one. A failed `check` blocks any rollback.
 */
export function analysisFacts(
  attempt: Attempt,
  trustState: TrustState,
  check: RollbackCheck | null = null
): AnalysisFacts {
  const { analysis } = attempt
  const release = fromZ32(attempt.release)
  const policy = findStoredRelease(trustState, release)?.body.policy
  const block = standstillBlock(analysis) ?? cutOffBlock(analysis)
  const facts = {
    release,
    state: blocksByReport(attempt, trustState) ? ('not-measured' as const) : analysis.state,
    hold: blockReasonOf(analysis) ?? block,
    blocksAtOnce: block !== null,
    abstains: abstains(analysis),
    isCheckingWorkers:
      policy !== undefined && isCheckingWorkers(analysis, analysisSettings(policy)),
    isFailing: policy !== undefined && isFailingGrossly(analysis, analysisSettings(policy)),
    isSuspect: isSuspect(analysis),
    isFirstNode: analysis.isFirstNode,
    isRising: isRising(analysis),
    isRunningVerifyCommand: awaitsVerification(analysis) || delaysHotfix(analysis)
  }
  // A success that is signed without peers would reach them after the rollback.
  if (awaitsContact(analysis)) return { ...facts, state: 'measuring', isRunningVerifyCommand: true }
  if (policy === undefined || findRollback(trustState, attempt.release) === null) return facts
  if (check?.kind === 'breaks')
    return { ...facts, state: 'not-measured', hold: describeBreak(check) }
  if (check?.kind === 'pending' && analysis.isFirstNode)
    return { ...facts, state: 'measuring', hold: null, isRunningVerifyCommand: true }
  const state = analysis.state === 'regressed' ? 'not-measured' : analysis.state
  const hold = planRules(policy).isImmediate ? null : (findingOf(attempt) ?? facts.hold)
  return { ...facts, state, hold }
}

/** A finding against the running rollback stays listed after the rollout, since nothing else ends it. */
export function rollbackFault(
  attempt: Attempt | null,
  running: string | undefined,
  trustState: TrustState,
  check: RollbackCheck | null = null
): Pick<NodeFaults, 'finding'> {
  if (attempt === null || attempt.release !== running) return {}
  const text = check?.kind === 'breaks' ? describeBreak(check) : findingOf(attempt)
  if (text === null || findRollback(trustState, running) === null) return {}
  return { finding: { state: 'regressed', text } }
}

/** What the attempt adds to the view of a rise in errors. */
export function withComparison(
  rise: RiseView,
  attempt: Attempt | null,
  trustState: TrustState
): RiseView & Pick<Diagnosis, 'compared'> {
  if (attempt === null) return { ...rise, compared: null }
  const { release, analysis } = attempt
  const policy = findStoredRelease(trustState, fromZ32(release))?.body.policy
  // A rollback may be slower and may lack routes, so only its findings count, and no doubt.
  const settings = policy && !findRollback(trustState, release) ? analysisSettings(policy) : null
  const isShared = settings !== null && looksWorseAfterRollback(analysis, settings)
  return {
    ...rise,
    ...(isShared && { earlierFailingRelease: release }),
    compared: describeComparison(attempt, settings)
  }
}

/** Whether the running release has regressed. A question is no alarm, unless it is about failed requests. */
export function raisesAlarm(analysis: Analysis): boolean {
  if (asksAboutRegression(analysis)) return asksAboutFailures(analysis)
  return analysis.state === 'regressed' || analysis.state === 'failed'
}

/** Differs whenever a doubt that delays the node's report begins or ends. */
export function doubtsOf(attempt: Attempt | null, trustState: TrustState): string {
  const facts = attempt && analysisFacts(attempt, trustState)
  return [facts?.isRising, facts?.isCheckingWorkers, facts?.isFailing].map(Boolean).join()
}

/** For an analysis that has ended against the release. */
export function quarantineReason({
  state,
  finding
}: Analysis): 'regression' | 'cut-off' | 'inconclusive' {
  if (state === 'failed') return 'regression'
  return finding?.kind === 'cut-off' ? 'cut-off' : 'inconclusive'
}

/** Differs whenever a change must be saved, logged and acted on. */
export function milestoneOf(attempt: Attempt | null): string {
  if (attempt === null) return ''
  const { state, verification } = attempt.analysis
  return [
    attempt.release,
    attempt.id,
    state,
    verification?.result,
    attempt.analysis.declared?.peers?.state,
    delaysHotfix(attempt.analysis),
    awaitsContact(attempt.analysis),
    declaredProblem(attempt.analysis)?.state,
    attempt.analysis.declared?.standstill,
    attempt.analysis.declared?.worse?.name,
    attempt.analysis.waitedMs !== null && attempt.analysis.decidedBy,
    blockReasonOf(attempt.analysis) !== null,
    attempt.analysis.question !== null
  ].join()
}

function describeBreak({ failed, requests }: RollbackCheck & { kind: 'breaks' }): string {
  return `${failed} of ${requests} requests fail on routes that the replaced version served`
}

function findingOf({ analysis }: Attempt): string | null {
  if (analysis.state === 'regressed') return describeFinding(analysis)
  return analysis.question?.text ?? null
}
