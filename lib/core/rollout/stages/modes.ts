/** Names the combinations of plan and network that change the rules of a rollout. */
import type { PoolView } from '../../evidence/pool-view.ts'
import type { Rollout } from '../../evidence/rollouts.ts'
import { isPaced } from '../../records/authority/pace-extension.ts'

/** A small plan that lets several nodes upgrade at once, and makes up for it by halting sooner. */
export function isPacedSmall({ stagePlan, policy }: Rollout): boolean {
  return stagePlan.small && isPaced(policy)
}

/**
 * Whether the rules of a paced plan apply: early results widen it, and late failures halt it. In
 * an open network anyone can create keys, so reports do neither.
 */
export function followsPace(context: {
  readonly input: { readonly pool: Pick<PoolView, 'isOpen'> }
  readonly facts: { readonly rollout: Rollout }
}): boolean {
  return isPaced(context.facts.rollout.policy) && !context.input.pool.isOpen
}
