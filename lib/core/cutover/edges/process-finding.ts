/** Transitions for what is found out about the installed version's processes. */
import type { Event } from '../events.ts'
import type { StepBuilder } from '../step-builder.ts'
import { isWorking } from '../version-health.ts'
import { noteFailureOutput } from './failed-conversion.ts'
import { endPendingFailure, followInTrial } from './pending-failure.ts'
import { endTrialAfterBoot, isSupervising } from './late-failure.ts'
import { rollBackCommitted } from './rollback-requests.ts'
import { awaitRecovery, commit } from './trial.ts'
import { blameFailure } from '../failure-blame.ts'
import { lateFailureOf } from '../failure-state.ts'

/** In a rollback, a healthy main process serves until the old version is back. */
export function onProcessFinding(
  step: StepBuilder,
  { live, release, finding, facts }: Extract<Event, { tag: 'process-finding' }>
): boolean {
  const { fault, slots } = step.state
  const slot = slots[live]
  if (live !== step.state.live || slot?.release !== release) return false
  step.slot(live, { ...slot, finding })
  if (fault !== null) return true
  endPendingFailure(step)
  if (finding !== undefined && finding.status !== 'starting') endTrialAfterBoot(step)
  const { op } = step.state
  if (finding === undefined || finding.status === 'starting') {
    if (!isWorking(step.state)) return true
    if (op?.state === 'trial' && op.deadline === null) commit(step)
    else if (op?.state === 'stuck' && op.from === null) awaitRecovery(step, op)
    return true
  }
  const { reason } = finding
  noteFailureOutput(step, release, facts.loggedConnectionError === true)
  // While the node switches versions, or handles a failure of the web process, those rows decide.
  const isSettled = isSupervising(step.state) && lateFailureOf(step.state) === null
  if (op?.state !== 'trial' && !isSettled) return true
  const row = blameFailure(step.state, { tag: 'finding', finding, facts, nowMs: step.nowMs })
  if (op?.state === 'trial') followInTrial(step, row, reason)
  else if (row.action === 'wait') step.follow(row)
  else rollBackCommitted(step, reason, row)
  return true
}
