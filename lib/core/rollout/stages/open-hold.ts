/** How long reports may hold a rollout in an open network, where anyone can forge them. */
import { toShortZ32 } from '../../trust/z32.ts'
import { canariesOf, type RolloutContext } from '../progress/context.ts'
import { rulesOf } from '../../evidence/modes.ts'

/**
 * Whether failures hold the rollout until the signers act. In a plan that lacks the extension for
 * this, such as one signed before 0.17.0, the hold has a time limit.
 */
export function isHeldForSigners(context: RolloutContext): boolean {
  const { input, facts } = context
  const { holdsExpire, holdsForSigners } = rulesOf(context)
  if (!holdsExpire || !holdsForSigners) return false
  const hasFailed = canariesOf(context).some(
    ({ live }) => live.result === 'fail' || (live.tries > 0 && live.seq < 2)
  )
  return hasFailed || input.pool.shadows(facts.hex).failed > 0
}

/** Whether a hold of `stage` that began at `sinceMs` is over. */
export function hasOpenHoldEnded(context: RolloutContext, stage: number, sinceMs: number): boolean {
  const { facts, wakeup } = context
  if (isHeldForSigners(context)) return facts.widenTo >= Math.max(1, stage)
  return wakeup.reached(sinceMs + facts.rollout.policy.gate.openHoldMs)
}

/** The commands that end a hold which waits for the signers. Empty if there is no such hold. */
export function openHoldRemedy(context: RolloutContext, stage: number): readonly string[] {
  const { id, rollout, widenTo } = context.facts
  if (!isHeldForSigners(context) || widenTo >= Math.max(1, stage)) return []
  const { list } = rollout.stagePlan
  const flag = !rollout.rules.hasStages ? '' : stage < list.length ? ` --to ${stage + 1}` : ' --all'
  const name = toShortZ32(id)
  return [
    `to stop it, run: ota-publish abort ${name}; to go on, run: ota-publish widen ${name}${flag}`
  ]
}
