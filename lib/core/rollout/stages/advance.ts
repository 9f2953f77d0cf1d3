/** Advances a rollout's state machine from local evidence or from the fleet's verdicts. */
import { isCovered, type RolloutContext } from './context.ts'
import { stepSmall } from './small-plan.ts'
import { stepStaged } from './staged-plan.ts'
import type { Run } from '../decide/memory.ts'

/** Enough steps for a node that was offline to catch up through all stages. */
const stepsMax = 256

/** Steps the run until it stops changing. */
export function advanceRun(context: RolloutContext, run: Run): Run {
  const step = context.facts.rollout.bands.small ? stepSmall : stepStaged
  let current = run
  for (let i = 0; i < stepsMax; i++) {
    const next = step(context, current)
    if (next === current) return current
    current = next
  }
  return current
}

/**
 * Adopts the majority's final verdict if this node was offline or lacks evidence. A node with full
 * evidence decides for itself.
 */
export function adoptMajorityVerdict(context: RolloutContext, run: Run): Run {
  const { input, facts } = context
  const verdict = input.pool.verdicts(facts.hex)
  if (verdict.tag !== 'halted' && verdict.tag !== 'completed') return run
  if (run.phase === 'halted' || run.phase === 'completed' || run.phase === 'ended') return run
  const lacksEvidence = run.isCatchingUp || run.phase === 'waiting' || !isCovered(context, run)
  if (!lacksEvidence) return run
  return verdict.tag === 'halted'
    ? { ...run, phase: 'halted', haltStage: verdict.stage, isCatchingUp: true }
    : { ...run, phase: 'completed', isCatchingUp: true }
}
