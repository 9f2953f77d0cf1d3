/** Tells when measured traffic makes further waiting in a stage unnecessary. */
import { isPaced } from '../../records/authority/pace-extension.ts'
import type { Run } from '../decide/memory.ts'
import { bandAt, type RolloutContext } from './context.ts'

/** In an open network anyone can create keys, so its reports never speed a rollout up (S61). */
function isStageMeasured({ input, facts }: RolloutContext, { stage }: Run): boolean {
  const aggregate = input.pool.aggregate(facts.hex)
  const counts = aggregate.stages[stage]
  if (input.pool.isOpen || counts === undefined || counts.measured === 0) return false
  // A node without a result may be confirming a regression, and the first stage has no other basis.
  const isFirst = counts.measured === aggregate.measured
  const maxPending = Math.floor(counts.treated / (isFirst ? 20 : 10))
  const survivors = counts.treated - counts.treatedFailed
  return counts.pending <= maxPending && 2 * counts.measured >= survivors
}

/** Whether a paced plan may end the stage's bake: all turns have passed, and it is measured. */
export function mayEndBakeEarly(context: RolloutContext, run: Run): boolean {
  const { policy } = context.facts.rollout
  // After a brake or pause the stage bakes in full, so that people can act (S104).
  if (!isPaced(policy) || (run.lapsedMs ?? null) !== null) return false
  if (!isStageMeasured(context, run)) return false
  const turnsMs = ((bandAt(context, run.stage)?.bakeMs ?? 0) * policy.plan.jitter) / 1_000
  return context.wakeup.reached(run.startMs + turnsMs + policy.gate.settleMs)
}

/** Measured nodes show that the next step is safe, unless over a tenth of all nodes failed. */
export function isSafeByMeasurement(context: RolloutContext, run: Run): boolean {
  const { failed, n } = context.input.pool.aggregate(context.facts.hex)
  return 10 * failed <= n && isStageMeasured(context, run)
}
