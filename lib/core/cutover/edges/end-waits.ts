/**
 * After a failure, a node waits before it tries the release again, for example to observe the old version.
 * These functions end such waits when a person asks for the release or aborts it. They do not end a pending
 * failure, which awaits the other nodes of a cluster. `rollback-requests.ts` has the operator's rollback.
 */
import { SECOND } from '../../base/units.ts'
import type { ReleaseName } from '../../records/current-pointer.ts'
import { failedRollbackOf, oldVersionCheckOf } from '../failure-state.ts'
import { lifted } from '../quarantine.ts'
import type { CutoverState, Op } from '../state.ts'
import type { StepBuilder } from '../step-builder.ts'
import {
  isBackOnRelease,
  recoveryDueMs,
  switchNow,
  updateFailedRollback
} from './failed-rollback.ts'
import { isBefore, isRestartOp } from './operation.ts'
import { awaitsOldStart, endOldStart } from './rollback.ts'
import { allowRetry, endSpacing, forgetAttempt } from './suspected-failure.ts'
import { resumeAfterRepair } from './trial.ts'

/** After a command, an old version that is being started has this long to become healthy. */
const lastStartMs = 15 * SECOND

/** For `apply`, `resume` and `widen --all`. Returns false if the release was not waiting. */
export function endWaitsFor(step: StepBuilder, release: ReleaseName): boolean {
  const { op, quarantine } = step.state
  const awaitsRetry = quarantine.some(
    (entry) => entry.release === release && entry.why === 'own' && entry.nextMs !== null
  )
  if (awaitsRetry) step.lines(lifted(step.state, release, 'own', 'operator'))
  const isStuck = op?.state === 'stuck' && op.release === release
  const isEnded = isStuck ? endStuckWait(step, op) : endDoubt(step, release)
  const wasSpaced = endSpacing(step, release)
  return limitOldStart(step, release) || isEnded || awaitsRetry || wasSpaced
}

/** Call it after each event. Applies a request that arrived during a rollback, once the rollback is over. */
export function endRequestedWaits(step: StepBuilder): void {
  const { failedAttempt: attempt, op } = step.state
  if (attempt?.isRequested !== true) return
  if (op?.state === 'back') return void limitOldStart(step, attempt.release)
  step.set({ failedAttempt: { ...attempt, isRequested: false } })
  endWaitsFor(step, attempt.release)
}

/** Gives a starting old version `lastStartMs`. Not journaled, since a new daemon starts that version anew. */
function limitOldStart(step: StepBuilder, release: ReleaseName): boolean {
  const { op } = step.state
  if (op?.release !== release || op.deadline !== null || !awaitsOldStart(step.state)) return false
  step.set({ op: { ...op, deadline: step.nowMs + lastStartMs } })
  return true
}

/** The old version has not become healthy within `lastStartMs`, so the node returns to the release. */
export function onOldStartDeadline(step: StepBuilder, op: Op): void {
  endOldStart(step, op)
  endWaitsFor(step, op.release)
}

/** Stops observing the old version, or stops requiring that a second attempt outlast the first. */
function endDoubt(step: StepBuilder, release: ReleaseName): boolean {
  const { failedAttempt: attempt, op } = step.state
  if (attempt?.release !== release) return false
  if (op?.state === 'back') step.set({ failedAttempt: { ...attempt, isRequested: true } })
  else if (oldVersionCheckOf(step.state) !== null || attempt.ageMs > 0) allowRetry(step, attempt)
  else return false
  return true
}

function endStuckWait(step: StepBuilder, op: Op): boolean {
  const { state } = step
  if (op.reason === 'operator' || op.from === null || state.isDaemon) return false
  if (failedRollbackOf(state) !== null) {
    updateFailedRollback(step, { isRequested: true })
    if (!isBackOnRelease(state)) switchNow(step)
  } else if (recoveryDueMs(state) !== null) resumeAfterRepair(step, op)
  // The release has never run, so the rollout begins a new attempt.
  else if (state.pointer?.release !== op.release) step.edge('resolveStuck', null)
  else return false
  return true
}

/** Whether the node is back on the release after a failed rollback, and has yet to handle an abort. */
export function awaitsAbort(state: CutoverState, release: ReleaseName): boolean {
  const { op } = state
  if (op?.release !== release || op.next !== null || op.reason === 'aborted') return false
  return failedRollbackOf(state) !== null && isBackOnRelease(state)
}

/** The release gets no further attempt, and the node tries the old version at once. */
export function endWaitsOnAbort(step: StepBuilder, release: ReleaseName): boolean {
  const { op, failedAttempt, pointer } = step.state
  if (op !== null && awaitsAbort(step.state, release)) {
    step.set({ scheduledRollback: { release, atMs: null, why: 'aborted' } })
    step.edge('updateOp', { ...op, reason: 'aborted', deadline: null })
    updateFailedRollback(step, { isRequested: false, hasFailed: true })
    switchNow(step)
    return true
  }
  const isIdle = op === null || isRestartOp(op) || isBefore(op.state, 'cutover')
  if (failedAttempt?.release !== release || pointer?.release === release || !isIdle) return false
  forgetAttempt(step)
  return true
}
