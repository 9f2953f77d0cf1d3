/**
 * Finds the members (invited nodes) that the random order assigns to a stage as its canaries. It uses the
 * census, the list of nodes that have recently announced themselves, which is only a sample in a large fleet.
 */
import { toHex } from '../../base/bytes.ts'
import type { Reporter } from '../../evidence/reports/reporter.ts'
import { armOf, populationOf } from '../../evidence/stage-plan.ts'
import { drawPosition } from '../../evidence/draws.ts'
import { stageLag, type Rollout } from '../../evidence/rollouts.ts'
import { censusMax, type CensusMember } from '../../evidence/census/census-set.ts'
import { channelMembers, type MembersInput } from '../state/members.ts'
import { cached } from '../../base/memoize.ts'

/**
 * Counts the nodes actually assigned to a stage's canary arm, or returns null if the census is
 * only an estimate. A stage expected to have ten nodes may get two, and would otherwise wait a week
 * for a third.
 */
export function countAssignedNodes(
  input: MembersInput,
  rollout: Rollout,
  stage: number
): number | null {
  const isExact = isCensusExact(channelMembers(input, rollout).length, rollout)
  return isExact ? (assignedNodes(input, rollout, stage)?.length ?? null) : null
}

/**
 * The share of the channel that does not wait for its operator or for `policy.minAge`. The number of
 * baseline reports that a stage requires (`minBaseline`) is scaled by it. It is 1 if every node waits.
 */
export function promptShare(input: MembersInput, rollout: Rollout): number {
  const members = channelMembers(input, rollout)
  return cached(shares, members, () => {
    const prompt = members.filter(({ upgradesLate }) => upgradesLate !== true).length
    return prompt === 0 ? 1 : prompt / members.length
  })
}

const shares = new WeakMap<readonly CensusMember[], number>()

/** Whether a census of this many members lists nearly all nodes of the plan. */
export function isCensusExact(members: number, { stagePlan }: Rollout): boolean {
  return members < censusMax && members * 10 >= stagePlan.nodes * 9
}

/**
 * The census members in a stage's canary arm. A release that `fixes` another has separate, earlier stages for
 * the nodes on that broken release (population 1). Null for such a stage, and for a sampled census.
 */
export function assignedNodes(
  input: MembersInput,
  rollout: Rollout,
  stage: number
): readonly CensusMember[] | null {
  const { pool, nowMs } = input
  const members = channelMembers(input, rollout)
  if (
    pool.members(nowMs).length >= censusMax ||
    rollout.stagePlan.list[stage - 1]?.population === 1
  )
    return null
  const byStage = cached(cache, members, () => new Map())
  const { fixes } = rollout.known.body
  const fixed = fixes !== null && rollout.rules.hasStages ? toHex(fixes) : null
  const repaired = fixed === null ? [] : pool.reporters(rollout.hex).filter(isInFixStage)
  return cached(byStage, `${rollout.hex} ${stage} ${repaired.length}`, () =>
    members.filter((member) => {
      // Nodes that run the broken release, or ran it before this fix, belong to the separate stages.
      if (fixed?.startsWith(member.running) || repaired.some(({ hex }) => hex === member.hex))
        return false
      const membership = pool.memberOf(member.key)
      const lag = membership === null ? 0 : stageLag(rollout, membership)
      const u = drawPosition(rollout.draw.seed, member.key)
      return armOf(rollout.stagePlan, stage, { u, population: 0, lag }) === 'canary'
    })
  )
}

function isInFixStage({ stratum }: Reporter): boolean {
  return populationOf(stratum) === 1
}

const cache = new WeakMap<readonly CensusMember[], Map<string, readonly CensusMember[]>>()
