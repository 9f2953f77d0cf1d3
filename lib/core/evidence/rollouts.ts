/**
 * Derives each release's rollout parameters from the trust state (all signed statements that the node has
 * accepted). `draw` seeds the random order of the nodes, and `resume` counts how often the signers have
 * resumed the rollout. A stratum is a group of nodes that are compared with each other.
 */

import { toHex, type Bytes } from '../base/bytes.ts'
import { memoize } from '../base/memoize.ts'
import { DAY, HOUR } from '../base/units.ts'
import type { Policy } from '../records/authority/policy.ts'
import { strataOf } from '../records/authority/policy-extensions.ts'
import type { TrustState } from '../trust/state/trust-state.ts'
import { releaseSeed } from '../trust/state/release-draw.ts'
import type { KnownRelease } from '../trust/state/known-statement.ts'
import { admittedReleases, compareOrder } from '../trust/state/release-order.ts'
import { excludedKeys, isWidenedToAll, resumeNumber } from '../trust/queries/release-permission.ts'
import { planStages, type StagePlan, populationOf, type NodePosition } from './stage-plan.ts'
import { type RolloutDraw, drawPosition } from './draws.ts'
import type { PoolMember } from './membership/pool-member.ts'
import { planRules, type PlanRules } from './modes.ts'

/** The parameters for interpreting evidence on a release: its draw, plan and eligibility rules. */
export interface Rollout {
  readonly known: KnownRelease
  readonly id: Bytes
  readonly hex: string
  /** Subject of its evidence: the first 16 bytes of the id, in hex. */
  readonly subject: string
  readonly draw: RolloutDraw
  readonly policy: Policy
  readonly stagePlan: StagePlan
  readonly resume: number
  readonly rules: PlanRules
  /** The release's platforms, sorted. Nodes are compared only within a platform. */
  readonly platforms: readonly string[]
  /** Label selectors that subdivide each platform. Empty if there would be too many groups. */
  readonly strata: readonly string[]
  /** Reporting keys that a resume excluded, in hex. */
  readonly excluded: ReadonlySet<string>
  /**
   * A stolen invite must not vote a release through. Newer certificates than this cannot widen
   * a stage that has older nodes, and newer ones than `votersBeforeMs` cannot outvote older ones.
   */
  readonly reportersBeforeMs: number
  readonly votersBeforeMs: number
}

/** The rollouts of all admitted releases, by hex id. Memoised per trust state. */
export const rolloutsOf = memoize((trustState: TrustState): ReadonlyMap<string, Rollout> => {
  const rollouts = trustState.releases.map((known) => buildRollout(trustState, known))
  return new Map(rollouts.map((rollout) => [rollout.hex, rollout]))
})

/** Certificate age requirements are waived in networks younger than this. */
const youngNetworkMs = 7 * DAY

function buildRollout(trustState: TrustState, known: KnownRelease): Rollout {
  const { body, id } = known
  const hex = toHex(id)
  const resume = resumeNumber(trustState, id)
  const issuedMs = body.head.issuedMs
  const rules = planRules(body.policy, { isWidenedToAll: isWidenedToAll(trustState, id) })
  const waived = !rules.hasStages || issuedMs - foundedMs(trustState) < youngNetworkMs
  const previous = admittedReleases(trustState, body.channel).find(
    (other) => compareOrder(other.body, body) < 0
  )
  const reporterCutoffMs = Math.max(
    previous?.body.head.issuedMs ?? 0,
    issuedMs - youngNetworkMs + 1
  )
  const platforms = [...new Set(body.artifacts.map(({ platform }) => platform))].toSorted()
  return {
    known,
    id,
    hex,
    subject: hex.slice(0, 32),
    draw: { seed: releaseSeed(known), resume },
    policy: body.policy,
    stagePlan: planStages(body.policy),
    resume,
    rules,
    platforms,
    strata: labelSelectors(body.policy, platforms.length),
    excluded: new Set(excludedKeys(trustState, id).map(toHex)),
    reportersBeforeMs: waived ? Infinity : reporterCutoffMs,
    votersBeforeMs: waived ? Infinity : issuedMs - HOUR + 1
  }
}

/**
 * A stratum has four bits for platform and label together. Labels are dropped if they do not fit.
 */
function labelSelectors({ ext }: Policy, platforms: number): readonly string[] {
  const selectors = strataOf(ext)
  if (typeof selectors === 'string') return []
  return (selectors.length + 1) * Math.max(1, platforms) <= groupsMax ? selectors : []
}

const groupsMax = 16

/** Number of comparison groups: platforms times labels, including one for unmatched nodes. */
export function groupCount({ platforms, strata }: Pick<Rollout, 'platforms' | 'strata'>): number {
  return Math.min(groupsMax, Math.max(1, platforms.length) * (strata.length + 1))
}

/** Stages by which a node is delayed: its tier, or 0 if the plan's order is purely random. */
export function stageLag({ policy }: Rollout, { lag }: Pick<PoolMember, 'lag'>): 0 | 1 | 2 {
  return policy.mode.order === 'random' ? 0 : lag
}

/** Where a member that reports this stratum stands in the rollout order. */
export function positionOf(
  rollout: Rollout,
  nodeKey: Bytes,
  member: PoolMember,
  stratum: number
): NodePosition {
  const u = drawPosition(rollout.draw.seed, nodeKey)
  return { u, population: populationOf(stratum), lag: stageLag(rollout, member) }
}

/** When the network was created: the date of its first list of keys, or 0 if the node lacks that. */
function foundedMs({ trusts }: TrustState): number {
  const first = trusts.find(({ body }) => body.version === 1)
  return first?.body.issuedMs ?? 0
}
