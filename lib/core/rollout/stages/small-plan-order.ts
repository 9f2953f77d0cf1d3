/** Determines which members take part in a small plan, and in which order. */
import type { Bytes } from '../../base/bytes.ts'
import { drawPosition } from '../../evidence/draws.ts'
import type { PoolView } from '../../evidence/pool-view.ts'
import { stageLag, type Rollout } from '../../evidence/rollouts.ts'
import { type CensusMember, noRelease } from '../../evidence/census/census-set.ts'
import { compareOrder } from '../../trust/state/release-order.ts'
import { channelReleases } from '../decide/release-facts.ts'
import type { RolloutContext } from './context.ts'

/**
 * Whether a member is doing a first install, which is outside the plan. Without a presence record,
 * one that reported running nothing before it knew of this release may have installed another since.
 */
export function isFirstInstallMember(
  { input, facts }: RolloutContext,
  { hex, running, about }: CensusMember
): boolean {
  const record = input.pool.presence.get(hex)
  if (record !== undefined) return record.running === noRelease
  return running === noRelease && facts.hex.startsWith(about)
}

/** Census prefixes of the newer releases. Nodes that run one are not part of this rollout. */
export function newerReleasePrefixes({ input, facts }: RolloutContext): ReadonlySet<string> {
  const all = channelReleases(input.trustState, input.self.channel)
  const newer = all.filter(({ known }) => compareOrder(known.body, facts.known.body) > 0)
  return new Set(newer.map(({ hex }) => hex.slice(0, 16)))
}

/**
 * Sorts members by tier, then with above-average weights last, then by drawn position. Cached per
 * member list, which the pool reuses while it is unchanged.
 */
export function upgradeOrder(
  { input, facts }: RolloutContext,
  members: readonly CensusMember[]
): readonly CensusMember[] {
  const { rollout } = facts
  const byRollout = cache.get(members) ?? new Map<string, readonly CensusMember[]>()
  cache.set(members, byRollout)
  const cached = byRollout.get(rollout.hex)
  if (cached !== undefined) return cached
  const { seed } = rollout.lottery
  const order = members
    .map((member) => ({
      member,
      u: drawPosition(seed, member.key),
      late: orderGroup(input.pool, rollout, member.key)
    }))
    .toSorted(
      (a, b) =>
        a.late - b.late || (a.u < b.u ? -1 : a.u > b.u ? 1 : a.member.hex < b.member.hex ? -1 : 1)
    )
    .map(({ member }) => member)
  byRollout.set(rollout.hex, order)
  return order
}

function orderGroup(pool: PoolView, rollout: Rollout, key: Bytes): number {
  const seat = pool.seatOf(key)
  const tier = seat === null ? 0 : stageLag(rollout, seat)
  return 2 * tier + (pool.isHeavy(key) ? 1 : 0)
}

const cache = new WeakMap<readonly CensusMember[], Map<string, readonly CensusMember[]>>()
