/**
 * The halt rules of paced and immediate rollouts, which widen before all evidence is in. They
 * also apply after the rollout has completed.
 */
import { finalVerdictsOf, majorityVerdictOf, watchPeriodMs } from '../outcome/verdicts.ts'
import type { Run } from '../state/memory.ts'
import { type RolloutContext, isHaltConfirmed } from '../progress/context.ts'
import { rulesOf } from '../../evidence/modes.ts'
import { evaluateGate, exceedsEarlierRate, thresholds } from '../gate/evaluate.ts'

/**
 * Whether enough nodes failed twice, which rules out chance and outages. In a small plan, one such
 * node suffices. In other plans, one node in a hundred, and at least one, is discounted as a
 * possibly false report.
 */
export function hasConfirmedFailures(context: RolloutContext): boolean {
  const { input, facts } = context
  const { haltsAfterCompletion, discountsRareFailures } = rulesOf(context)
  if (!haltsAfterCompletion) return false
  const { confirmed, n } = input.pool.aggregate(facts.hex)
  return confirmed > (discountsRareFailures ? Math.max(1, Math.floor(n / 100)) : 0)
}

/**
 * Whether more of the `upgraded` nodes failed than chance explains. If one in a hundred fails for
 * unrelated reasons, each limit is reached in under 0.2 % of rollouts.
 */
export function isBeyondChance(failed: number, upgraded: number): boolean {
  if (upgraded <= 6) return failed >= 2
  return failed >= (upgraded <= 24 ? 3 : Math.max(4, Math.ceil(upgraded / 10)))
}

/** Halts a completed rollout whose nodes have failed in the hours since. */
export function haltIfFailedLate(context: RolloutContext, run: Run): Run {
  const { input, facts } = context
  const { stagePlan } = facts.rollout
  if (run.phase !== 'completed' || !rulesOf(context).haltsAfterCompletion) return run
  // A node that began with the channel's first release had no rollout, and new nodes install it anyway.
  if (facts.first && facts.known.body.seq === 1 && run.isCatchingUp) return run
  const { nowMs } = input
  const halted: Run = {
    ...run,
    phase: 'halted',
    haltStage: stagePlan.list.length,
    learnedMs: nowMs
  }
  if (majorityVerdictOf(input, facts).tag === 'halted') return halted
  // A node that learned of the completion from verdicts cannot date the failures, unless one that
  // saw it has halted.
  const canDate = !run.isCatchingUp || finalVerdictsOf(input, facts).halted.length > 0

  const hasFailed =
    canDate &&
    isWatched(context, run) &&
    (hasConfirmedFailures(context) || isWorseThanBefore(context, run))
  if (!hasFailed) return run.crossedMs === null ? run : { ...run, crossedMs: null }
  const crossedMs = run.crossedMs ?? nowMs
  if (isHaltConfirmed(context, run, crossedMs)) return halted
  return run.crossedMs === null ? { ...run, crossedMs } : run
}

/**
 * The gate goes on judging a completed rollout. Few nodes are left in its baseline, so failures beyond
 * chance are also compared with those that the old version had during the rollout.
 */
function isWorseThanBefore({ input, facts }: RolloutContext, run: Run): boolean {
  const { rollout } = facts
  const aggregate = input.pool.aggregate(facts.hex)
  const { hasStages } = rollout.rules
  if (hasStages && evaluateGate(aggregate, rollout).haltLg >= thresholds(rollout).halt) return true
  const completedMs = run.learnedMs ?? input.nowMs
  // A node that missed the rollout does not know how long it took.
  const ratio = run.isCatchingUp ? 1 : (input.nowMs - completedMs) / (completedMs - run.seenMs + 1)
  return (
    isBeyondChance(aggregate.x, aggregate.n) &&
    exceedsEarlierRate(aggregate, rollout, Math.max(1, ratio))
  )
}

/** Whether a completed rollout can still halt. */
export function isWatched(context: RolloutContext, { learnedMs }: Run): boolean {
  return context.input.nowMs < (learnedMs ?? 0) + watchPeriodMs(context.facts)
}
