import { armOf } from '../../evidence/stage-bands.ts'
import { drawPosition } from '../../evidence/draws.ts'
import { stageLag, type Rollout } from '../../evidence/rollouts.ts'
import { censusMax, type CensusMember } from '../../evidence/census/census-set.ts'
import type { DecideInput } from '../decide/input.ts'

/**
 * Counts the nodes actually assigned to a stage's treated arm, or returns null if the census is
 * only an estimate. A stage expected to have ten nodes may get two, and would otherwise wait a week
 * for a third.
 */
export function countAssignedNodes(
  { pool, nowMs }: Pick<DecideInput, 'pool' | 'nowMs'>,
  rollout: Rollout,
  stage: number
): number | null {
  const members = pool.members(nowMs)
  const isExact = members.length < censusMax && members.length * 10 >= rollout.bands.nodes * 9
  if (!isExact || rollout.bands.list[stage - 1]?.who === 1) return null
  const byStage = cache.get(members) ?? new Map<string, number>()
  cache.set(members, byStage)
  const key = `${rollout.hex} ${stage}`
  const cached = byStage.get(key)
  if (cached !== undefined) return cached
  const count = members.filter((member) => {
    const seat = pool.seatOf(member.key)
    const lag = seat === null ? 0 : stageLag(rollout, seat)
    const u = drawPosition(rollout.lottery.seed, member.key)
    return armOf(rollout.bands, stage, { u, who: 0, lag }) === 'treated'
  }).length
  byStage.set(key, count)
  return count
}

const cache = new WeakMap<readonly CensusMember[], Map<string, number>>()
