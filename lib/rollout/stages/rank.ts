import type { Bytes } from '../../base/bytes.ts'
import { placeOf } from '../../crowd/draws.ts'
import type { PoolView } from '../../crowd/pool-view.ts'
import { lagIn, type Rollout } from '../../crowd/rollouts.ts'
import type { Member } from '../../crowd/sets/census.ts'
import { compareOrder } from '../../trust/belief/order.ts'
import { releasesOf } from '../decide/facts.ts'
import type { Scene } from './scene.ts'

const noRelease = '0000000000000000'

/**
 * A first install is outside of any plan. But who said that it runs nothing before it knew of this
 * release has installed one since, as far as anybody knows: who passes it over goes beside it.
 */
export function isOutside({ running, about }: Member, prefix: string): boolean {
  return running === noRelease && about === prefix
}

/** Releases above this one, as a census names them: who runs one by hand waits for nothing here. */
export function newerThan({ input, facts }: Scene): ReadonlySet<string> {
  const all = releasesOf(input.believed, input.self.channel)
  const above = all.filter(({ known }) => compareOrder(known.body, facts.known.body) > 0)
  return new Set(above.map(({ hex }) => hex.slice(0, 16)))
}

/**
 * Members by declared responsibility, those above the mean weight last in a tier, then by u; sorted
 * once per list, which the pool keeps while nothing changes.
 */
export function orderOf({ input, facts }: Scene, members: readonly Member[]): readonly Member[] {
  const { rollout } = facts
  const byRollout = orders.get(members) ?? new Map<string, readonly Member[]>()
  orders.set(members, byRollout)
  const held = byRollout.get(rollout.hex)
  if (held !== undefined) return held
  const { seed } = rollout.lottery
  const order = members
    .map((member) => ({
      member,
      u: placeOf(seed, member.key),
      late: lateness(input.pool, rollout, member.key)
    }))
    .toSorted(
      (a, b) =>
        a.late - b.late || (a.u < b.u ? -1 : a.u > b.u ? 1 : a.member.hex < b.member.hex ? -1 : 1)
    )
    .map(({ member }) => member)
  byRollout.set(rollout.hex, order)
  return order
}

function lateness(pool: PoolView, rollout: Rollout, key: Bytes): number {
  const seat = pool.seatOf(key)
  const tier = seat === null ? 0 : lagIn(rollout, seat)
  return 2 * tier + (pool.isHeavy(key) ? 1 : 0)
}

const orders = new WeakMap<readonly Member[], Map<string, readonly Member[]>>()
