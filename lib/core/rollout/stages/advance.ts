/**
 * The state machine of a `Run`, one node's state for a rollout. All plans begin, pause and halt alike. The
 * other transitions come from the plan: stages for a large fleet, or a queue for a small one.
 */
import {
  isActive,
  isSuspended,
  mayStart,
  type RolloutContext,
  type Steps
} from '../progress/context.ts'
import { noteDepartures } from '../progress/exposed-members.ts'
import type { Run } from '../state/memory.ts'
import { beginHalt, confirmHalt } from './halt.ts'
import { stepIntermittent } from './intermittent-plan.ts'
import { smallPlan } from './small-plan.ts'
import { stagedPlan } from './staged-plan.ts'
import { applySuspension } from './suspension.ts'

/** Enough transitions for a node that was offline to catch up through all stages. */
const transitionsMax = 256

/** Advances the run until it stops changing. */
export function advanceRun(context: RolloutContext, run: Run): Run {
  const { rules } = context.facts.rollout
  if (rules.isIntermittent) return stepIntermittent(context, run)
  const steps = rules.hasStages ? stagedPlan : smallPlan
  let current = noteDepartures(context, run)
  for (let i = 0; i < transitionsMax; i++) {
    const next = transition(context, current, steps)
    if (next === current) return current
    current = next
  }
  return current
}

function transition(context: RolloutContext, run: Run, steps: Steps): Run {
  if (run.phase === 'waiting')
    return !isSuspended(context) && mayStart(context, run) ? steps.begin(context, run) : run
  if (run.phase === 'shadow') return steps.advance(context, run)
  if (run.phase === 'pending-halt') return confirmHalt(context, run)
  if (run.phase === 'stalled') return beginHalt(context, run) ?? steps.leaveStall(context, run)
  if (!isActive(run)) return run
  const current = applySuspension(context, run)
  return beginHalt(context, current) ?? steps.advance(context, current)
}
