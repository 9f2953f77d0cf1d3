/**
 * Lets a node of a queue do its shadow run while the nodes before it are measured, so that it can
 * upgrade as soon as its turn comes.
 */
import { equal } from '../../base/bytes.ts'
import { smallWidth } from '../plan/small-steps.ts'
import type { RolloutContext } from '../progress/context.ts'
import { smallPlanProgress } from '../progress/small-plan-progress.ts'
import type { Run } from '../state/memory.ts'
import { smallPlanWaits } from './small-plan.ts'
import { unacceptedAttempts } from '../state/accepted-failures.ts'

/**
 * Only the nodes of the next step take part, and only once another node has passed its shadow run.
 * A release that harms a machine even in the jail therefore still reaches one node first.
 */
export function isEarlyShadowDue(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const { policy, rules } = facts.rollout
  if (!rules.shadowsEarly || input.node.needsShadow !== true || run.phase !== 'filling')
    return false
  const { waiting, free, good, inFlight } = smallPlanProgress(context, run)
  const index = waiting.findIndex(({ key }) => equal(key, input.self.nodeKey))
  if (index < 0 || unacceptedAttempts(input, facts) > 0) return false
  if (smallPlanWaits(context, run).length > 0) return false
  const { presence } = input.pool
  // A node that sends no presence records is not waited for.
  const serving = inFlight.filter(({ hex }) =>
    facts.hex.startsWith(presence.get(hex)?.running ?? '')
  )
  const expected = good.length + serving.length
  const nextWidth = expected === 0 ? 0 : smallWidth(policy, { good: expected, measured: expected })
  return index < Math.max(free, nextWidth)
}
