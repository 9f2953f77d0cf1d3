import { releaseInService, type FleetKnowledge } from '../../core/rollout/decide/in-service.ts'
import { channelReleases, type ReleaseFacts } from '../../core/rollout/decide/release-facts.ts'
import { toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import { adoption, type ObservedRollout, type RolloutState } from './rollout-state.ts'
import type { RolloutSummary } from './types.ts'

/**
 * The release in service by the fleet's verdicts. If no node runs that one, as before the first
 * verdict or after a rollback by hand, it is the earlier release that most nodes run.
 */
export function findInService(
  fleet: FleetKnowledge,
  current: ReleaseFacts,
  observed: ObservedRollout,
  state: RolloutState
): NonNullable<RolloutSummary['inService']> | null {
  const { channel } = current.known.body
  const describe = ({ id, known }: ReleaseFacts) => ({
    release: toZ32(id),
    label: known.body.label || toShortZ32(id),
    running: adoption({ ...observed, release: toZ32(id) }).running
  })
  const decided = state === 'completed' ? current : releaseInService(fleet, channel)
  if (decided !== null && describe(decided).running > 0) return describe(decided)
  const others = channelReleases(fleet.trustState, channel).filter(({ hex }) => hex !== current.hex)
  const used = others.filter(({ id }) =>
    observed.nodes.some(({ release }) => release === toZ32(id))
  )
  const [commonest] = used.map(describe).toSorted((a, b) => b.running - a.running)
  return commonest ?? (decided === null || decided.first ? null : describe(decided))
}
