import type { Decision } from '../../core/rollout/state/decision.ts'
import type { DecideInput } from '../../core/rollout/state/input.ts'

export const noReportersText =
  'no member can report on this release, so its rollout cannot advance; ' +
  'give at least one installation an invite (ota-publish invite)'

/** Whether this node waits for the results of members, and its peers know of none. */
export function lacksReporters({ pool, self, network }: DecideInput, decision: Decision): boolean {
  if (decision.act.tag !== 'wait' || pool.memberOf(self.nodeKey) !== null) return false
  const { phase, members, canaries, controls } = decision.view
  const isActive = ['shadow', 'filling', 'hold', 'stalled'].includes(phase)
  return (
    isActive && members + canaries + controls === 0 && network.peers > 0 && network.settledSince(0)
  )
}
