/** Names the combinations of plan and network that change the rules of a rollout. */
import type { PoolView } from '../../evidence/pool-view.ts'
import type { Rollout } from '../../evidence/rollouts.ts'
import { isPaced } from '../../records/authority/pace-extension.ts'

/** A small plan that lets several nodes upgrade at once, and makes up for it by halting sooner. */
export function isPacedSmall({ stagePlan, policy }: Rollout): boolean {
  return stagePlan.small && isPaced(policy)
}

interface Context {
  readonly input: { readonly pool: Pick<PoolView, 'isOpen'> }
  readonly facts: { readonly rollout: Rollout }
}

/** Whether early results widen a rollout. In an open network anyone can create keys, so none do. */
export function followsPace(context: Context): boolean {
  return isPaced(context.facts.rollout.policy) && !context.input.pool.isOpen
}

/** Whether a rollout completes before all evidence is in, so that later failures still halt it. */
export function haltsLate(context: Context): boolean {
  return followsPace(context) || (context.facts.rollout.isImmediate && !context.input.pool.isOpen)
}
