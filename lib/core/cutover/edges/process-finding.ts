/** Transitions for what is found out about the installed version's processes. */
import type { Event } from '../events.ts'
import type { StepBuilder } from '../step-builder.ts'
import { isWorking } from '../version-health.ts'
import { noteFailureOutput } from './failed-conversion.ts'
import { endHeldFailure, failTrial } from './held-failure.ts'
import { rollBackCommitted } from './rollback-requests.ts'
import { awaitRecovery, commit } from './trial.ts'
import { blameFailure } from '../failure-blame.ts'
import { runsOutageFix } from '../guard/member-failure.ts'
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
  endHeldFailure(step)
  const { op } = step.state
  if (finding === undefined || finding.status === 'starting') {
    if (!isWorking(step.state)) return true
    if (op?.state === 'trial' && op.deadline === null) commit(step)
    else if (op?.state === 'stuck' && op.from === null) awaitRecovery(step, op)
    return true
  }
  const { reason } = finding
  noteFailureOutput(step, release, facts.loggedConnectionError === true)
  const seen = { tag: 'finding', finding, facts, nowMs: step.nowMs } as const
  const { action } = step.follow(blameFailure(step.state, seen))
  if (op?.state === 'trial') {
    // A member holds the failure, and asks the table again as its group answers.
    const isHeld =
      step.state.group !== null && (finding.status === 'unready' || runsOutageFix(step.state))
    if (action !== 'wait' || isHeld || op.from === null)
      failTrial(step, reason, { isRunning: true })
  } else if (action !== 'wait' && lateFailureOf(step.state) === null)
    rollBackCommitted(step, reason)
  return true
}
