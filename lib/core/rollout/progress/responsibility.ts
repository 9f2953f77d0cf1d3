/**
 * Compares the nodes of a rollout by the `responsibility` that their apps report. That is a number by which
 * more important nodes, such as a cluster's leader, upgrade later.
 */
import { toHex } from '../../base/bytes.ts'
import type { Rollout } from '../../evidence/rollouts.ts'
import { channelMembers } from '../state/members.ts'
import type { DecideInput } from '../state/input.ts'

/** The responsibility from which a node is in each tier. */
export const tierThresholds = [0, 34, 67] as const

/** Stages could not fill if more than this share of the fleet waited for their end. */
const lastShareMax = 0.1

/**
 * The responsibility of each of these nodes, by its key in hex. Null if it gives them no order, or
 * if one reports none: that node follows the drawn order, and two orders would wait for each other.
 */
export function responsibilitiesOf(
  { network, pool }: DecideInput,
  { policy }: Rollout,
  members: ReturnType<typeof channelMembers>
): ReadonlyMap<string, number> | null {
  const reported = network.responsibilities?.()
  if (reported === undefined || policy.mode.order === 'random') return null
  const values = new Set(members.map(({ hex }) => reported.get(hex)))
  if (values.size < 2 || values.has(undefined)) return null
  // A node cannot go earlier than the tier of its invite allows.
  return new Map(
    members.map(({ hex, key }) => [
      hex,
      Math.max(reported.get(hex) ?? 0, tierThresholds[pool.memberOf(key)?.lag ?? 0])
    ])
  )
}

/** Whether this node has the most responsibility in a staged plan, and so waits for its completion. */
export function followsAllStages(input: DecideInput, rollout: Rollout): boolean {
  const { hasStages, isIntermittent } = rollout.rules
  if (!hasStages || isIntermittent || rollout.policy.mode.order === 'random') return false
  const reported = input.network.responsibilities?.()
  const ownKey = toHex(input.self.nodeKey)
  const own = reported?.get(ownKey) ?? 0
  if (own === 0) return false
  // A canary must be able to retry.
  if (input.memory.runs[rollout.hex]?.enrolments.some(({ arm }) => arm === 'canary')) return false
  const others = channelMembers(input, rollout)
    .filter(({ hex }) => hex !== ownKey)
    .flatMap(({ hex }) => reported?.get(hex) ?? [])
  const equals = others.filter((value) => value === own).length
  const isMost = others.length > 0 && others.every((value) => value <= own)
  return isMost && equals < lastShareMax * others.length
}
