/**
 * The rules of an immediate rollout: a return to files that were recently in service, or one that
 * the signers have told to finish. Half of the nodes upgrade at once and then the rest, and a node
 * succeeds when its app is healthy. Failures hold and halt it as they do any other.
 */
import { SECOND, MINUTE } from '../../base/units.ts'
import { rankSpace, type U64 } from '../../evidence/draws.ts'
import { hasSucceeded, type Reporter } from '../../evidence/reports/reporter.ts'
import type { Run } from '../state/memory.ts'
import { immediateTimes } from '../plan/immediate-plan.ts'
import { isSettled, tallyOf, turnMs, type RolloutContext } from '../progress/context.ts'
import { isGone, livenessOf } from '../state/liveness.ts'
import { quotaOf } from '../../grounds/tally.ts'

/** The second half waits no longer than this for a first half that neither succeeds nor fails. */
const firstHalfMaxMs = 5 * MINUTE
/** Lets the enrolment of the last node reach the others. */
const enrolmentMs = 5 * SECOND

/** Whether a node of a staged plan may upgrade, given its position `u`. */
export function isImmediateTurn(context: RolloutContext, run: Run, u: U64): boolean {
  const { wakeup } = context
  if (run.staged.solo || u < rankSpace / 2n)
    return wakeup.reached(turnMs(context, run.stage, run.startMs))
  const secondHalfMs = run.startMs + immediateTimes.spreadMs
  if (!wakeup.reached(turnMs(context, run.stage, secondHalfMs))) return false
  const canaries = presentCanaries(context, run)
  return (
    canaries.length === 0 ||
    canaries.some(hasSucceeded) ||
    wakeup.reached(run.startMs + firstHalfMaxMs)
  )
}

/** Whether all turns of a staged plan have passed, and nine in ten nodes that took theirs succeeded. */
export function hasImmediateSucceeded(context: RolloutContext, run: Run): boolean {
  const endMs = run.startMs + 2 * immediateTimes.spreadMs + enrolmentMs
  if (run.staged.solo || run.suspension || !context.wakeup.reached(endMs)) return false
  const canaries = presentCanaries(context, run)
  const succeeded = canaries.filter(hasSucceeded).length
  const quota = Math.max(1, quotaOf(context.facts.rollout.rules, canaries.length))
  return succeeded >= quota && isSettled(context, endMs)
}

function presentCanaries(context: RolloutContext, run: Run): readonly Reporter[] {
  return tallyOf(context).active.filter(
    (node) => node.result.failures > 0 || !isGone(livenessOf(context, run, node))
  )
}
