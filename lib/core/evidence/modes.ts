/**
 * Derives named rules from a rollout's signed plan and the kind of network, so that no other file interprets
 * the plan's flags: how the next nodes are chosen, what ends a step, and whether reports can be trusted. To
 * widen is to open the next stage. A pass is a node's report that the release works.
 */

import { cached } from '../base/memoize.ts'
import { HOUR, MINUTE } from '../base/units.ts'
import * as extension from '../records/authority/pace-extension.ts'
import { isFastPlan, type Policy } from '../records/authority/policy.ts'
import type { Trust } from '../records/authority/trust.ts'

/** The rules that follow from the signed plan, and from `widen --all`. */
export interface PlanRules {
  /**
   * How the next nodes are chosen:
   *
   * - `queue`: the members take turns, and the rollout waits for the result of each.
   * - `stage`: a draw puts the nodes into growing stages, and a sample of each reports.
   * - `half`: the same in an immediate rollout, in which half of the nodes go at once.
   * - `place`: a stage has a number of places, which the nodes that turn up claim.
   */
  readonly turnBy: 'queue' | 'stage' | 'half' | 'place'
  /** False for a queue, which has too few nodes for a control group, a sample or a majority. */
  readonly hasStages: boolean
  /** The nodes are rarely online at the same time. They use `place`, and keep the reports on disk. */
  readonly isIntermittent: boolean
  /** A step ends as soon as it has its results. If false, it also lasts at least the plan's time. */
  readonly isPaced: boolean
  /** Nodes keep comparing the versions after their result. False only if intermittent and not paced. */
  readonly isWatched: boolean
  /** Several nodes of the queue upgrade at once. */
  readonly isPacedQueue: boolean
  /** Every node's turn is now, and a healthy app is a pass: a rollback, a hotfix or `widen --all`. */
  readonly isImmediate: boolean
  /** The rollout is paced or immediate, so it widens before all reports are in. */
  readonly widensEarly: boolean
  /** `release --now`. Its files have run nowhere yet, and it ends all earlier rollouts. */
  readonly isHotfix: boolean
  /** For trying Upswell out. Its short timers catch only failures that show within seconds. */
  readonly isFast: boolean
  /** One node must succeed before a second one starts. */
  readonly needsFirstSuccess: boolean
  /** A node does its shadow run (a test start without traffic) while it waits for its turn. */
  readonly shadowsEarly: boolean
  /** A failure in an open network blocks the rollout until the signers widen it. */
  readonly blocksForSigners: boolean
  /** If no node can report, installations are spread over this time, so that an abort can spare some. */
  readonly unreportedSpreadMs: number
}

/** The rules that follow from who may join the network. */
export interface NetworkRules {
  /** The members can be listed and counted. */
  readonly knowsMembers: boolean
  /**
   * Anyone can create keys in an open network, so its reports, verdicts and votes only delay a
   * rollout. They neither end it nor speed it up, and a block expires unless it awaits the signers.
   */
  readonly trustsReports: boolean
}

export interface Rules extends PlanRules, NetworkRules {
  /** The rollout is paced, and other nodes' passes may shorten a node's wait. */
  readonly widensOnPasses: boolean
  /** Failures in the hours after its completion still halt it. */
  readonly haltsAfterCompletion: boolean
}

const resolved = {
  asSigned: new WeakMap<Policy, PlanRules>(),
  widened: new WeakMap<Policy, PlanRules>()
}

/** The rules of a plan. A `Rollout` carries them, with the effect of `widen --all`. */
export function planRules(policy: Policy, { isWidenedToAll = false } = {}): PlanRules {
  return cached(isWidenedToAll ? resolved.widened : resolved.asSigned, policy, () => {
    const hasStages = !policy.plan.small
    const isIntermittent = extension.isIntermittent(policy)
    const isPaced = extension.isPaced(policy)
    const isImmediate = extension.isImmediate(policy) || isWidenedToAll
    const isHotfix = extension.isHotfix(policy)
    const isFast = isFastPlan(policy)
    // Two release commands must not overlap, and a rollback's old files may no longer suit the database.
    const isFirstAtRisk =
      extension.runsReleaseCommand(policy) ||
      (extension.isCheckedRollback(policy) && !isWidenedToAll)
    const byStages = isIntermittent ? 'place' : isImmediate ? 'half' : 'stage'
    return {
      turnBy: hasStages ? byStages : 'queue',
      hasStages,
      isIntermittent,
      isPaced,
      isWatched: isPaced || !isIntermittent,
      isPacedQueue: isPaced && !hasStages,
      isImmediate,
      widensEarly: isPaced || isImmediate,
      isHotfix,
      isFast,
      needsFirstSuccess: !isImmediate || isHotfix || isFirstAtRisk,
      shadowsEarly: isPaced && !hasStages && !isImmediate,
      blocksForSigners: extension.hasLastingBlock(policy),
      unreportedSpreadMs: isFast ? 10 * MINUTE : HOUR
    }
  })
}

interface Network {
  readonly isOpen: boolean
}

const enrolled: NetworkRules = { knowsMembers: true, trustsReports: true }
const open: NetworkRules = { knowsMembers: false, trustsReports: false }

export function networkRules(pool: Network): NetworkRules {
  return pool.isOpen ? open : enrolled
}

/** The rules of the network with this trust (signed list of keys). Without one, invites are assumed. */
export function trustRules(trust: Pick<Trust, 'membership'> | undefined): NetworkRules {
  return networkRules({ isOpen: trust?.membership === 'open' })
}

interface Context {
  readonly input: { readonly pool: Network }
  readonly facts: { readonly rollout: { readonly rules: PlanRules } }
}

const joined = { open: new WeakMap<PlanRules, Rules>(), enrolled: new WeakMap<PlanRules, Rules>() }

/** All rules of a rollout in its network. */
export function rulesOf({ input: { pool }, facts: { rollout } }: Context): Rules {
  const [plan, network] = [rollout.rules, networkRules(pool)]
  return cached(pool.isOpen ? joined.open : joined.enrolled, plan, () => ({
    ...plan,
    ...network,
    widensOnPasses: plan.isPaced && network.trustsReports,
    haltsAfterCompletion: (plan.isWatched || plan.isImmediate) && network.trustsReports
  }))
}
