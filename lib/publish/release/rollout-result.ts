import { equal } from '../../base/bytes.ts'
import type { Code } from '../../base/error-codes.ts'
import { SECOND } from '../../base/units.ts'
import { countedNodes, type ObservedRollout } from '../fleet/rollout-state.ts'
import type { ChannelStatus } from '../network/rollout-observer.ts'
import type { KnownRelease } from '../../trust/state/known-statement.ts'
import { compareOrder } from '../../trust/state/release-order.ts'
import { toZ32 } from '../../trust/z32.ts'

/**
 * How a rollout ended. `failed` is a channel's first release, which has nothing to roll back to,
 * and `announced` one of level `notify`, which nodes do not install. A `stalled` one may go on.
 */
export type RolloutResult =
  | 'completed'
  | 'announced'
  | 'halted'
  | 'aborted'
  | 'replaced'
  | 'failed'
  | 'rejected'
  | 'stalled'

/** Longer than one round of polls, so that a stall never rests on outdated reports. */
const stallConfirmMs = 12 * SECOND

/**
 * Returns null while the release is queued or rolling out. `status` describes its channel, and
 * `outcome` is the fleet's verdict on the release itself.
 */
export function rolloutResult(
  release: KnownRelease,
  status: Pick<ChannelStatus, 'release' | 'state' | 'stateAgeMs' | 'nodeRows'>,
  outcome: ObservedRollout['outcome']
): RolloutResult | null {
  const { state } = status
  if (outcome === 'aborted') return outcome
  if (!equal(status.release.id, release.id)) {
    return compareOrder(status.release.body, release.body) > 0 ? (outcome ?? 'replaced') : null
  }
  if (state === 'completed' || state === 'halted' || state === 'failed' || state === 'rejected')
    return state
  if (state === 'ended') return 'replaced'
  const target = toZ32(release.id)
  const nodes = countedNodes(status.nodeRows).filter((node) => node.target === target)
  if (release.body.policy.mode.level === 'notify') return nodes.length > 0 ? 'announced' : null
  if (state === 'stalled') return status.stateAgeMs >= stallConfirmMs ? state : null
  return state === 'installing' && nodes.some((node) => node.state === 'failed') ? 'failed' : null
}

/** The error code for a result; null if it is a success. `status` describes the release. */
export function resultCode(
  result: RolloutResult,
  status: Pick<ChannelStatus, 'approvals' | 'attested' | 'attestNeed'> | null
): Code | null {
  if (result === 'completed' || result === 'announced') return null
  if (result === 'failed') return 'HEALTH_FAILED'
  if (result === 'rejected') return 'VOTE_NOT_MET'
  if (result !== 'stalled') return 'HALTED'
  if (status === null) return 'STALLED'
  const { approvals, attested, attestNeed } = status
  if (attested.some(({ conflicts }) => conflicts.length > 0)) return 'ATTEST_CONFLICT'
  if (attested.some(({ organisations }) => organisations.length < attestNeed))
    return 'ATTEST_QUORUM_NOT_MET'
  return approvals.endorsement?.given === false ? 'NOT_ENDORSED' : 'STALLED'
}
