/**
 * Moves heavy nodes to later stages of a rollout, so that a stage for 10% of the nodes does not put much more
 * than 10% of the fleet's weight at risk. A node's weight is a number in its invite, 1 by default.
 */

import { toHex, type Bytes } from '../base/bytes.ts'
import { memoize } from '../base/memoize.ts'
import { PPM } from '../base/units.ts'
import { stageOf } from './stage-plan.ts'
import { drawPosition, type U64 } from './draws.ts'
import { stageLag, type Rollout } from './rollouts.ts'
import type { PoolMember } from './membership/pool-member.ts'

/** A node key and its membership. */
export interface MemberNode {
  readonly key: Bytes
  readonly member: PoolMember
}

interface HeavyNode {
  readonly hex: string
  readonly weight: number
  readonly u: U64
  /** The stage drawn for it, or 0 if it upgrades only on completion. */
  readonly stage: number
}

/** Whether a weight is above the fleet's mean. Only such nodes are ever delayed. */
export function isHeavy(weight: number, total: Totals): boolean {
  return weight * total.nodes > total.weight
}

/** The total weight and node count, cached per list. */
export const totalWeight = memoize((memberList: readonly MemberNode[]): Totals => ({
  weight: memberList.reduce((total, { member }) => total + (member.weight ?? 1), 0),
  nodes: memberList.length
}))

interface Totals {
  readonly weight: number
  readonly nodes: number
}

/**
 * Maps the hex key of each delayed node to the stage it waits for (Infinity: completion). Heavy
 * nodes, in rollout order, fill the part of a stage's weight share that light nodes leave, so a
 * tenth of the nodes never carries half of the weight. With equal weights no node is delayed.
 */
export function heldByWeight(
  rollout: Rollout,
  memberList: readonly MemberNode[]
): ReadonlyMap<string, number> {
  const byRollout = delayCache.get(memberList) ?? new Map<string, ReadonlyMap<string, number>>()
  delayCache.set(memberList, byRollout)
  const cached = byRollout.get(rollout.hex) ?? computeDelays(rollout, memberList)
  byRollout.set(rollout.hex, cached)
  return cached
}

const delayCache = new WeakMap<readonly MemberNode[], Map<string, ReadonlyMap<string, number>>>()

function computeDelays(
  rollout: Rollout,
  memberList: readonly MemberNode[]
): ReadonlyMap<string, number> {
  const total = totalWeight(memberList)
  const delays = new Map<string, number>()
  const heavyNodes: HeavyNode[] = []
  const lightWeightByStage = new Map<number, number>()
  for (const { key, member } of memberList) {
    const { weight = 1 } = member
    const u = drawPosition(rollout.draw.seed, key)
    const stage =
      stageOf(rollout.stagePlan, { u, population: 0, lag: stageLag(rollout, member) }) ?? 0
    if (isHeavy(weight, total)) heavyNodes.push({ hex: toHex(key), weight, u, stage })
    else lightWeightByStage.set(stage, (lightWeightByStage.get(stage) ?? 0) + weight)
  }
  heavyNodes.sort((a, b) => (a.u < b.u ? -1 : a.u > b.u ? 1 : a.hex < b.hex ? -1 : 1))
  let load = 0
  let waiting: readonly HeavyNode[] = []
  for (const { stage, population, reachPpm } of rollout.stagePlan.list) {
    if (population === 1) continue
    load += lightWeightByStage.get(stage) ?? 0
    const candidates = [...waiting, ...heavyNodes.filter((node) => node.stage === stage)]
    waiting = candidates.filter((node) => {
      if ((load + node.weight) * PPM > total.weight * reachPpm) return true
      load += node.weight
      if (node.stage !== stage) delays.set(node.hex, stage)
      return false
    })
  }
  for (const { hex } of waiting) delays.set(hex, Infinity)
  return delays
}
