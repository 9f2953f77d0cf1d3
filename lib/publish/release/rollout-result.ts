import { equal } from '../../base/bytes.ts'
import { countedNodes, type ObservedRollout } from '../fleet/rollout-state.ts'
import type { ChannelStatus } from '../network/rollout-observer.ts'
import type { KnownRelease } from '../../trust/state/known-statement.ts'
import { compareOrder } from '../../trust/state/release-order.ts'
import { toZ32 } from '../../trust/z32.ts'

/** How a rollout ended. `failed` is a channel's first release, which has nothing to roll back to. */
export type RolloutResult = 'completed' | 'halted' | 'aborted' | 'replaced' | 'failed'

/**
 * Returns null while the release is queued or rolling out. `status` describes its channel, and
 * `outcome` is the fleet's verdict on the release itself.
 */
export function rolloutResult(
  release: KnownRelease,
  status: Pick<ChannelStatus, 'release' | 'state' | 'nodeRows'>,
  outcome: ObservedRollout['outcome']
): RolloutResult | null {
  const { state } = status
  if (outcome === 'aborted') return outcome
  if (!equal(status.release.id, release.id)) {
    return compareOrder(status.release.body, release.body) > 0 ? (outcome ?? 'replaced') : null
  }
  if (state === 'completed' || state === 'halted' || state === 'failed') return state
  if (state === 'ended') return 'replaced'
  const target = toZ32(release.id)
  const hasFailure = countedNodes(status.nodeRows).some(
    (node) => node.state === 'failed' && node.target === target
  )
  return state === 'installing' && hasFailure ? 'failed' : null
}
