/** Advances a rollout's state machine from local evidence or from the fleet's verdicts. */
import type { RolloutContext } from '../progress/context.ts'
import { stepSmall } from './small-plan.ts'
import { stepStaged } from './staged-plan.ts'
import type { Run } from '../state/memory.ts'
import { isIntermittent } from '../../records/authority/pace-extension.ts'
import { stepIntermittent } from './intermittent-plan.ts'

/** Enough steps for a node that was offline to catch up through all stages. */
const stepsMax = 256

/** Steps the run until it stops changing. */
export function advanceRun(context: RolloutContext, run: Run): Run {
  const { policy, stagePlan } = context.facts.rollout
  if (isIntermittent(policy)) return stepIntermittent(context, run)
  const step = stagePlan.small ? stepSmall : stepStaged
  let current = run
  for (let i = 0; i < stepsMax; i++) {
    const next = step(context, current)
    if (next === current) return current
    current = next
  }
  return current
}
