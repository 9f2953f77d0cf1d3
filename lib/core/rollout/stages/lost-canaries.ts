/** Judges the nodes that fell silent after they upgraded: the release may have taken them down. */
import { hasSucceeded, type Reporter } from '../../evidence/reports/reporter.ts'
import type { Run } from '../state/memory.ts'
import { tallyOf, type RolloutContext } from '../progress/context.ts'
import { livenessOf } from '../state/liveness.ts'

/**
 * The upgraded nodes that vanished. The list is empty if there is no cause for concern: only one
 * node vanished, or as many other nodes vanished too, as in a partition, or more nodes run the
 * release well.
 */
export function lostCanaries(context: RolloutContext, run: Run): readonly Reporter[] {
  const { pool } = context.input
  const { rollout } = context.facts
  if (pool.presence.size === 0) return []
  const hasVanished = (node: Pick<Reporter, 'hex' | 'key'>): boolean =>
    livenessOf(context, run, node) === 'vanished'
  const { canaries } = tallyOf(context)
  const lost = canaries.filter(hasVanished)
  if (lost.length < 2) return []
  const followers = [...pool.presence.values()].filter(({ subject }) => subject === rollout.subject)
  const bystanders = followers.filter(hasVanished).length - lost.length
  const good = canaries.filter((node) => hasSucceeded(node) && !lost.includes(node)).length
  return lost.length - bystanders > Math.max(1, good) ? lost : []
}

/** Whether canary after canary has vanished, and the release has worked nowhere. */
export function hasRepeatedSilence(context: RolloutContext, run: Run): boolean {
  return lostCanaries(context, run).length > 0 && tallyOf(context).succeeded.length === 0
}
