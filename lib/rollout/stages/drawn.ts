import { armOf } from '../../crowd/bands.ts'
import { placeOf } from '../../crowd/draws.ts'
import { lagIn, type Rollout } from '../../crowd/rollouts.ts'
import { censusMax, type Member } from '../../crowd/sets/census.ts'
import type { DecideInput } from '../decide/input.ts'

/**
 * How many of the fleet a draw sends to the treated arm of a stage, counted one by one; null where
 * the census is only an estimate. A stage of ten may turn out to have two, and would wait a week
 * for the third.
 */
export function drawnInto(
  { pool, nowMs }: Pick<DecideInput, 'pool' | 'nowMs'>,
  rollout: Rollout,
  stage: number
): number | null {
  const members = pool.members(nowMs)
  const isExact = members.length < censusMax && members.length * 10 >= rollout.bands.nodes * 9
  if (!isExact || rollout.bands.list[stage - 1]?.who === 1) return null
  const held = counts.get(members) ?? new Map<string, number>()
  counts.set(members, held)
  const key = `${rollout.hex} ${stage}`
  const known = held.get(key)
  if (known !== undefined) return known
  const count = members.filter((member) => {
    const seat = pool.seatOf(member.key)
    const lag = seat === null ? 0 : lagIn(rollout, seat)
    const u = placeOf(rollout.lottery.seed, member.key)
    return armOf(rollout.bands, stage, { u, who: 0, lag }) === 'treated'
  }).length
  held.set(key, count)
  return count
}

const counts = new WeakMap<readonly Member[], Map<string, number>>()
