/** Advances a rollout's state machine from local evidence or from the fleet's verdicts. */
import type { RolloutContext } from '../progress/context.ts'
import { noteDepartures } from '../progress/exposed-members.ts'
import { stepSmall } from './small-plan.ts'
import { stepStaged } from './staged-plan.ts'
import type { Run } from '../state/memory.ts'
import { stepIntermittent } from './intermittent-plan.ts'
import { rulesOf } from '../../evidence/modes.ts'

/** Enough steps for a node that was offline to catch up through all stages. */
const stepsMax = 256

/** Steps the run until it stops changing. */
export function advanceRun(context: RolloutContext, run: Run): Run {
  const { progress } = rulesOf(context)
  if (progress === 'by-reports') return stepIntermittent(context, run)
  const step = progress === 'by-node' ? stepSmall : stepStaged
  let current = noteDepartures(context, run)
  for (let i = 0; i < stepsMax; i++) {
    const next = step(context, current)
    if (next === current) return current
    current = next
  }
  return current
}
