/**
 * Handles the failure of a release that converts the app's data irreversibly at its start. The old version
 * cannot read that data, so its failure after a rollback is expected and is no sign of an outage. The node
 * returns to the release, and blames it if it keeps failing.
 */
import { MINUTE } from '../../base/units.ts'
import type { ReleaseName } from '../../records/current-pointer.ts'
import { blameFailure, isConversion } from '../failure-blame.ts'
import { failedRollbackOf } from '../failure-state.ts'
import { isFailing } from '../guard/member-failure.ts'
import { firstFailureLine } from '../quarantine.ts'
import type { CutoverState, Op } from '../state.ts'
import type { StepBuilder } from '../step-builder.ts'
import { isWorking, versionHealth } from '../version-health.ts'
import { isBackOnRelease, isBlamed, switchVersion, trackFailedRollback } from './failed-rollback.ts'

/** The release is blamed only after failing this long, in which a restarting dependency would be back. */
const restartsForMs = MINUTE
/** The release and its predecessor. */
const releasesKept = 2

export function onConversion(step: StepBuilder, release: ReleaseName): boolean {
  if (step.state.conversion === release) return false
  step.set({ conversion: release })
  const { op } = step.state
  // A restarted daemon has recovered the stuck upgrade before it learned of the conversion.
  if (op?.state === 'stuck' && op.release === release && failedRollbackOf(step.state) === null)
    trackFailedRollback(step, op)
  return true
}

/** Remembers whether the last failure of a version has named a service that it cannot reach. */
export function noteFailureOutput(
  step: StepBuilder,
  release: ReleaseName,
  loggedConnectionError: boolean
): void {
  const others = step.state.lacksService.filter((one) => one !== release)
  const lacksService = loggedConnectionError ? [...others, release].slice(-releasesKept) : others
  step.set({ lacksService })
}

/** When the conversion is blamed, unless it recovers first. Null if nothing would blame it now. */
export function conversionVerdictMs(state: CutoverState): number | null {
  const { op, slots, live } = state
  const failed = failedRollbackOf(state)
  if (op?.next !== null || failed === null || !isConversion(state, op) || isBlamed(op)) return null
  const { status } = versionHealth(state)
  if (!isBackOnRelease(state) || !isFailing(status)) return null
  const dueMs = failed.sinceMs + restartsForMs
  const slot = slots[live]
  // A start that follows an earlier exit may be a slow conversion that succeeds.
  const isRestarting = status === 'crashing' && slot?.finding?.status !== 'crashing'
  if (isRestarting && (slot?.exits.at(-1) ?? -Infinity) < dueMs) return null
  const seen = { tag: 'conversion-failed', op, isLasting: true } as const
  return blameFailure(state, seen).fault === 'release' ? dueMs : null
}

/** The failure counts as confirmed, since another attempt would convert another node's data. */
export function blameConversion(step: StepBuilder, op: Op): void {
  const seen = { tag: 'conversion-failed', op, isLasting: true } as const
  const { action } = step.follow(blameFailure(step.state, seen))
  const blamed = { ...op, deadline: null }
  step.line(firstFailureLine(op.release, op.reason ?? 'exit'))
  step.edge('updateOp', blamed)
  step.report(op, 'failed', op.reason, { isConfirmed: true })
  if (action === 'roll-back') switchVersion(step, blamed)
}

/**
 * Call it when the next release replaces a stuck upgrade. Reports a conversion that still fails as one
 * failure, which tells the other nodes that this node needs the fix first.
 */
export function reportOpenConversion(step: StepBuilder, op: Op): void {
  const { state } = step
  const isOpen = isConversion(state, op) && !isBlamed(op) && isOldFailureExpected(state)
  if (isOpen && !isWorking(state)) step.report(op, 'failed', op.reason)
}

/** Whether the old version has already failed on the data of the installed release. */
export function hasOldFailedOnData({
  conversion,
  pointer,
  lastFailedRollback
}: CutoverState): boolean {
  return conversion === pointer?.release && conversion === lastFailedRollback?.release
}

/** Whether a conversion explains that the old version fails, and nothing else points to an outage. */
export function isOldFailureExpected(state: CutoverState): boolean {
  const { op, failedAttempt: failure, conversion } = state
  if (op?.state === 'stuck') {
    const seen = { tag: 'conversion-failed', op, isLasting: false } as const
    return isConversion(state, op) && (isBlamed(op) || blameFailure(state, seen).fault !== 'outage')
  }
  if (failure === null || failure.release !== conversion) return false
  const seen = { tag: 'old-version-observed', failure, hasFailed: true } as const
  return blameFailure(state, seen).fault !== 'outage'
}
