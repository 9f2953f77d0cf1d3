/**
 * Detects a release that crashes its machine. Faulty hardware looks the same, so after three unclean stops in
 * a row, each soon after the app's start, the node rolls back to see whether the machine stays up with the
 * old version. `suspected-failure.ts` judges that test, and the run record preserves it across reboots.
 */
import { findRow } from '../../blame/blame.ts'
import { isCompleted, mayRollBackByItself } from '../failure-blame.ts'
import { findRollbackTarget } from '../rollback-target.ts'
import { isTestingMachine, nextWriteMs, soonMs, type RunRecord } from '../run-record.ts'
import type { CutoverState, Op } from '../state.ts'
import type { StepBuilder } from '../step-builder.ts'
import { isBackOnRelease, switchNow } from './failed-rollback.ts'
import { isBefore, isRestartOp } from './operation.ts'
import { rollBackCommitted } from './rollback-requests.ts'
import { beginRollback } from './rollback.ts'
import { checkOldVersion, machineAttempt, onSuspicionDeadline } from './suspected-failure.ts'
import { machineRows } from '../../blame/process-rows.ts'

export const uncleanStopsMax = 3

/** How the last daemon's run has ended. `killed`: the launcher has died, but the machine stayed up. */
export type LastStop = 'none' | 'orderly' | 'killed' | 'unclean'

/** Counts the stop that has ended the recorded run. Call it before the op is recovered. */
export function recoverStops(step: StepBuilder, record: RunRecord, stop: LastStop): void {
  const { op, pointer } = step.state
  const { stops, test, isTesting, isInOutage, upMs, release } = record
  if (pointer === null || release !== pointer.release) return
  const hasGoneDown = stop === 'unclean' || stop === 'killed'
  const isRowBroken = stop === 'orderly' || upMs >= soonMs
  const earlier = isRowBroken || stops?.release !== release ? null : stops
  // The stop of an interrupted pre-install check or handover counts against that upgrade.
  const isUpgrading = op !== null && op.turn !== 'no' && isBefore(op.state, 'trial')
  const counts = stop === 'unclean' || (stop === 'killed' && op?.state === 'trial')
  const isCounted = counts && !isRowBroken && !isUpgrading
  const count = (earlier?.count ?? 0) + Number(isCounted)
  const longestMs = Math.max(earlier?.longestMs ?? 0, isCounted ? nextWriteMs(record) : 0)
  const isOutdated = test?.release === release && upMs >= soonMs
  step.set({
    uncleanStops: count === 0 ? null : { release, count, longestMs, isInOutage },
    isMachineTestDue: isCounted && count >= uncleanStopsMax,
    machineTest:
      test === null || isOutdated
        ? null
        : { ...test, hasGoneDown: test.hasGoneDown || (isTesting && hasGoneDown) }
  })
  if (isTesting && test !== null) checkOldVersion(step, machineAttempt(test))
  // The node reports no success until this run has outlasted the earlier ones.
  else if (count > 0 && !isCompleted(step.state) && (stop !== 'none' || upMs < longestMs))
    step.set({ failedAttempt: machineAttempt({ release, longestMs }) })
}

/** The machine has gone down in three pre-install checks, so the installed version runs alone. */
export function testAfterChecks(step: StepBuilder, { release }: Op, last: RunRecord | null): void {
  const longestMs = Math.min(soonMs, last === null ? soonMs : nextWriteMs(last))
  step.follow(findRow(machineRows, { oldVersion: 'untested' }), release)
  step.drop('checksInterrupted', 'suspected-failure')
  checkOldVersion(step, machineAttempt(beginTest(step, { release, longestMs })))
}

/** Decides whether to roll back for the test. Recovery has left the installed release stopped until now. */
export function onMachineTest(step: StepBuilder): boolean {
  const { uncleanStops: stops, isMachineTestDue, op, restartAt, pointer } = step.state
  if (!isMachineTestDue) return false
  step.set({ isMachineTestDue: false, restartAt: restartAt && step.nowMs })
  if (stops === null || stops.release !== pointer?.release) return true
  if (stops.isInOutage) {
    const { action } = step.follow(findRow(machineRows, { oldVersion: 'in-outage' }))
    if (action === 'wait') return true
  }
  const canLeave = canTestOldVersion(step.state)
  // The old version keeps going down too, and nothing is gained by waiting for it.
  if (!canLeave && isTestingMachine(step.state)) {
    onSuspicionDeadline(step)
    return true
  }
  const isTested = canLeave || (isBackOnRelease(step.state) && switchNow(step))
  const oldVersion = isTested ? 'untested' : 'untestable'
  const row = step.follow(findRow(machineRows, { oldVersion }), stops.release)
  if (row.action === 'wait') return true
  beginTest(step, stops)
  if (op?.state === 'trial') beginRollback(step, 'rollBackOnFailure', 'machine-down')
  else if (canLeave) rollBackCommitted(step, 'machine-down')
  return true
}

function beginTest(
  step: StepBuilder,
  { release, longestMs }: { readonly release: string; readonly longestMs: number }
): NonNullable<CutoverState['machineTest']> {
  const earlier = step.state.machineTest
  const lead = earlier?.release === release ? earlier.lead : 0
  const machineTest = { release, longestMs, lead, hasGoneDown: false }
  step.set({ machineTest, uncleanStops: null })
  return machineTest
}

function canTestOldVersion(state: CutoverState): boolean {
  const { op, pending } = state
  const isFree =
    op === null || (op.state === 'trial' ? !isRestartOp(op) : isBefore(op.state, 'cutover'))
  const hasTarget = findRollbackTarget(state, 'machine-down') !== null
  return isFree && pending === null && hasTarget && mayRollBackByItself(state)
}

/** Whether the machine keeps crashing in a trial. That trial may never end, so a fix must not wait for it. */
export function keepsGoingDownInTrial({ op, uncleanStops: stops }: CutoverState): boolean {
  return op?.state === 'trial' && stops?.release === op.release && stops.count >= uncleanStopsMax
}

export interface UncleanStopsView {
  /** The stops in a row soon after the start of the installed release. */
  readonly count: number
  /** The release that the node has left after three of them, while it tests the old version. */
  readonly suspect: string | null
}

export function uncleanStopsView(state: CutoverState, nowMs: number): UncleanStopsView | null {
  const { uncleanStops: stops, healthPeriod: period, failedAttempt, op, pointer } = state
  const isRecent = nowMs < (period?.installedMs ?? nowMs) + soonMs
  const count = isRecent && stops?.release === pointer?.release ? (stops?.count ?? 0) : 0
  const isTested = isTestingMachine(state) || (op?.state === 'back' && op.reason === 'machine-down')
  const suspect = isTested ? (failedAttempt?.release ?? null) : null
  return count === 0 && suspect === null ? null : { count, suspect }
}
