/**
 * Tells which nodes of a stage are online, and so worth waiting for. The census lists the members (invited
 * nodes), and their presence records are heartbeats. A node enrols to announce its upgrade, and withdraws if
 * it cannot upgrade. A follower has no invite, and waits for a member to pass first.
 */
import { MINUTE } from '../../base/units.ts'
import type { CensusMember } from '../../evidence/census/census-set.ts'
import type { StageCount } from '../../evidence/reports/aggregator.ts'
import { reportSeq } from '../../evidence/reports/checkpoints.ts'
import type { Reporter } from '../../evidence/reports/reporter.ts'
import { checkpointsInBake } from '../../evidence/reports/rollout-evidence.ts'
import { hasTesters } from '../../records/authority/pace-extension.ts'
import { isWidenedToAll } from '../../trust/queries/release-permission.ts'
import { isRollbackRelease } from '../plan/rollback-release.ts'
import {
  channelMembers,
  hasMajority,
  hasMembers,
  isCensusOver,
  isGone,
  isOffline,
  livenessOf
} from '../state/members.ts'
import type { Run } from '../state/memory.ts'
import { isInformed, stageAt, tallyOf, type RolloutContext } from './context.ts'
import { followsOthers } from './mirror-only.ts'
import { assignedNodes, isCensusExact } from './stage-size.ts'

/** Whether the census shows that no node of a stage is online. */
export function isStageEmpty(context: RolloutContext, run: Run, stage: number): boolean {
  return countOnlineNodes(context, run, stage) === 0 && isCensusOver(context, run)
}

/**
 * The number of online nodes that a stage can expect. Null if too much of the fleet is missing,
 * because this node may be the one that is cut off.
 */
export function countOnlineNodes(context: RolloutContext, run: Run, stage: number): number | null {
  const { input, facts } = context
  const assigned = assignedNodes(input, facts.rollout, stage)
  if (assigned === null) return null
  const isOnline = (member: CensusMember): boolean => !isOffline(context, run, member)
  const online = channelMembers(input, facts.rollout).filter(isOnline)
  if (!isCensusExact(online.length, facts.rollout) && !hasMajority(context, run)) return null
  // If no node can upgrade now, the stages wait, or all nodes would later upgrade together.
  const skipsLate = online.some(({ heldBack }) => !heldBack)
  return assigned.filter((member) => isOnline(member) && !(skipsLate && member.upgradesLate)).length
}

/** The nodes of the current stage that have not enrolled, or null if they are unknown. */
export function nodesYetToUpgrade(
  context: RolloutContext,
  { stage }: Run
): readonly CensusMember[] | null {
  const assigned = assignedNodes(context.input, context.facts.rollout, stage)
  if (assigned === null) return null
  const enrolled = new Set(tallyOf(context).canaries.map(({ hex }) => hex))
  return assigned.filter(({ hex }) => !enrolled.has(hex))
}

/** Whether no node has the release yet, and one in this stage is online and free to upgrade. */
export function isFirstNodeExpected(context: RolloutContext, run: Run): boolean {
  if (context.input.pool.aggregate(context.facts.hex).n > 0) return false
  const missing = nodesYetToUpgrade(context, run) ?? []
  return missing.some((member) => !member.heldBack && !isOffline(context, run, member))
}

/** The nodes of the current stage that have withdrawn. */
export function withdrawnNodes(context: RolloutContext, run: Run): readonly Reporter[] {
  return tallyOf(context).withdrawn.filter(({ stage }) => stage === run.stage)
}

/** The canaries of the current stage that have yet to report the last checkpoint of its bake. */
export function stillBaking(context: RolloutContext, run: Run): readonly Reporter[] {
  const lastSeq = checkpointsInBake(context.facts.rollout, stageAt(context, run.stage)?.bakeMs ?? 0)
  return tallyOf(context).active.filter(
    ({ stage, result }) => stage === run.stage && result.kind !== 'failed' && result.age < lastSeq
  )
}

/** The nodes of the current stage that left or vanished before they had a result. */
export function departedNodes(context: RolloutContext, run: Run): readonly Reporter[] {
  if (context.input.pool.presence.size === 0) return []
  return stillBaking(context, run).filter(
    (node) => node.result.finding !== 'measured' && isGone(livenessOf(context, run, node))
  )
}

/** The counts of the current stage, without the nodes that departed. */
export function stageCounts(context: RolloutContext, run: Run): StageCount | undefined {
  const counts = context.input.pool.aggregate(context.facts.hex).stages[run.stage]
  const departed = departedNodes(context, run)
  if (counts === undefined || departed.length === 0) return counts
  const pending = departed.filter(
    ({ result }) => result.age === reportSeq.enrolment || result.failures > 0
  ).length
  return {
    ...counts,
    canaries: Math.max(0, counts.canaries - departed.length),
    pending: Math.max(0, counts.pending - pending)
  }
}

/** Whether all nodes that enrolled in the current stage withdrew or departed. A fix needs none. */
export function isStageAbandoned(context: RolloutContext, run: Run): boolean {
  const canaries = stageCounts(context, run)?.canaries ?? 0
  if (canaries > 0 || stageAt(context, run.stage)?.population === 1) return false
  return withdrawnNodes(context, run).length + departedNodes(context, run).length > 0
}

/** Whether the census shows that every online node of the current stage has enrolled. */
export function isStageExhausted(context: RolloutContext, run: Run): boolean {
  if (countOnlineNodes(context, run, run.stage) === null) return false
  const missing = nodesYetToUpgrade(context, run) ?? []
  return missing.every((member) => isOffline(context, run, member))
}

/** Whether a stage has had time to fill, or to be skipped because it is empty. */
export function haveTurnsPassed(context: RolloutContext, run: Run, graceMs = 0): boolean {
  const { plan, time } = context.facts.rollout.policy
  const bakeMs = stageAt(context, run.stage)?.bakeMs ?? 0
  const turnsMs = bakeMs * Math.max(0.5, plan.jitter / 1_000)
  return context.wakeup.reached(run.startMs + turnsMs + time.reportMs + graceMs)
}

/** How long a follower that has just started or connected waits for a sync. */
export const returnSyncMs = MINUTE

/**
 * Whether a follower must expect a member to go first. After a restart it remembers the open stage,
 * but its census may be empty until it has synced. Without members, only other peers can tell it so.
 */
export function mayHaveMembers(context: RolloutContext, { seenMs }: Run): boolean {
  const { input, facts, wakeup } = context
  if (hasTesters(facts.rollout.policy) || hasMembers(input, facts.rollout)) return true
  if (!followsOthers(input, facts)) return false
  if (wakeup.synced(input.network, seenMs, { anyPeer: true })) return false
  // A plan for one node must also reach a node that has no peers.
  if (facts.rollout.policy.plan.nodes <= 1)
    return !wakeup.reached((input.network.changedMs ?? -Infinity) + returnSyncMs)
  return !isInformed(context, seenMs)
}

/** Whether the followers wait for a first pass. A rollback needs none, and `widen --all` waives it. */
export function awaitsTester(context: RolloutContext, run: Run): boolean {
  const { trustState } = context.input
  const { id, known } = context.facts
  if (tallyOf(context).passed.length > 0 || isWidenedToAll(trustState, id)) return false
  return !isRollbackRelease(trustState, known) && mayHaveMembers(context, run)
}
