/**
 * Chooses the solo canary, a single node that upgrades before its stage opens, and opens the stage once it
 * has passed. One is needed if no shadow run (a test start) passed, or the release has a release command. A
 * fix has one among the nodes that a bad release has broken, and another among the healthy ones. A canary
 * abstains if its success proves nothing for other nodes.
 */
import { channelMembers, isGone, livenessOf } from '../state/members.ts'
import { mayHaveMembers } from '../progress/presence.ts'
import { equal } from '../../base/bytes.ts'
import { MINUTE, SECOND } from '../../base/units.ts'
import { hasAbstained, hasSucceeded, type Reporter } from '../../evidence/reports/reporter.ts'
import { runsReleaseCommand } from '../../records/authority/pace-extension.ts'
import { hasBrokenCanaries, reportedMs, wasBroken } from '../state/failures.ts'
import { withStaged, type Run } from '../state/memory.ts'
import { populationOf } from '../../evidence/stage-plan.ts'
import { pendingMembers, runningNode } from '../progress/broken-members.ts'
import { hasWithdrawn, keepsTurn } from '../progress/own-attempt.ts'
import { exposedMembers } from '../progress/exposed-members.ts'
import { findBrokenNodes } from '../progress/broken-nodes.ts'
import {
  checkpointMs,
  stageAt,
  tallyOf,
  type RolloutContext,
  type RolloutPosition
} from '../progress/context.ts'
import { assignedNodes } from '../progress/stage-size.ts'
import { checkpoint } from '../../evidence/reports/checkpoints.ts'
import { hasOpenBlockEnded } from './open-block.ts'
import { networkRules, rulesOf } from '../../evidence/modes.ts'
import type { Wait } from '../state/wait.ts'

/** The maximum number of solo canaries, tried one after another. */
export const canariesMax = 2
/** How long the first nodes may take to download a release, however short the bake. */
export const downloadWaitMs = 15 * MINUTE
/** The shortest time slot of `isOwnTimeSlot`. It leaves room for clock differences. */
const leastSlotMs = 4 * SECOND

interface SoloProgress {
  /** Canaries that failed or did not report in time. */
  readonly lost: number
  readonly isUnderWay: boolean
  /** The earliest time for the next canary. */
  readonly nextMs: number
}

/** The canaries whose result can open the current stage. */
function soloReporters(context: RolloutContext, run: Run): readonly Reporter[] {
  return tallyOf(context).active.filter(soloGroup(context, run))
}

/** Returns a function that tells by a node's stratum whether it could be the solo canary now. */
function soloGroup(
  context: RolloutContext,
  run: Run
): (node: Pick<Reporter, 'stratum'>) => boolean {
  const { input, facts } = context
  const { rollout } = facts
  if (!awaitsHealthyCanary(context)) return () => true
  if (run.staged.awaitsBroken === true) return (node) => wasBroken(rollout, node)
  if (hasBrokenCanaries(input.pool, rollout) && hasHealthyCandidate(context, run))
    return (node) => !wasBroken(rollout, node)
  const population = stageAt(context, run.stage)?.population ?? 0
  return ({ stratum }) => populationOf(stratum) === population
}

/** Whether a healthy node has upgraded, or one of the current stage is expected to. */
function hasHealthyCandidate(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const { rollout } = facts
  if (tallyOf(context).active.some((node) => !wasBroken(rollout, node))) return true
  const members = assignedNodes(input, rollout, run.stage) ?? channelMembers(input, rollout)
  const isBroken = findBrokenNodes(input, facts)
  const healthy = members.filter((member) => !isBroken(runningNode(context, member)))
  return pendingMembers(context, run, healthy).length > 0 && !isTurnOverdue(context, run.startMs)
}

/** A release command needs only one run, and a hotfix one success. */
function awaitsHealthyCanary({ facts: { rollout } }: RolloutContext): boolean {
  return !rollout.rules.isImmediate && !runsReleaseCommand(rollout.policy)
}

/** Whether a broken node has passed, which lets the other broken nodes follow. */
function isFixProven(context: RolloutContext, run: Run): boolean {
  const isFixStage = stageAt(context, run.stage)?.population === 1
  return isFixStage && soloReporters(context, run).some(hasSucceeded)
}

export function soloProgress({ input, facts, wakeup }: RolloutContext, run: Run): SoloProgress {
  const { time } = facts.rollout.policy
  const graceMs = time.reportMs + time.migrateMs + time.startMs + time.shadowMs
  const bakeMs = checkpointMs({ input, facts, wakeup }, checkpoint.success)
  let lost = 0
  let isUnderWay = false
  let nextMs = run.startMs
  for (const reporter of soloReporters({ input, facts, wakeup }, run)) {
    if (hasSucceeded(reporter) && hasAbstained(reporter)) {
      nextMs = Math.max(
        nextMs,
        Math.min(
          reportedMs(reporter, input.trustState.network),
          reporter.receivedMs + bakeMs + graceMs
        )
      )
      continue
    }
    const hasFailed = reporter.result.kind === 'failed'
    // Another node replaces it at once. Repeated silence halts the rollout.
    if (!hasFailed && isGone(livenessOf({ input, facts, wakeup }, run, reporter))) continue
    const untilMs = reporter.receivedMs + bakeMs + (hasFailed ? 0 : graceMs)
    if (hasFailed || wakeup.reached(untilMs)) lost++
    else isUnderWay = true
    nextMs = Math.max(nextMs, untilMs)
  }
  return { lost, isUnderWay, nextMs }
}

/**
 * Opens the stage once a canary reports a measured pass, or success at the success checkpoint. In an open
 * network anyone can create keys, so silent canaries delay the others for at most `openHold`.
 */
export function endSoloIfPassed(context: RolloutContext, run: Run): Run {
  const { input, facts } = context
  if (!run.staged.solo || run.staged.awaitsBroken === true) return run
  const isExpired = !rulesOf(context).trustsReports && hasOpenBlockEnded(context, run.startMs)
  const isWaived = !facts.rollout.rules.needsFirstSuccess
  const isTooEarly = awaitsHealthyCanary(context) && stageAt(context, run.stage)?.population === 1
  const mayOpen = isWaived || (!isTooEarly && (isExpired || hasSoloPassed(context, run)))
  return mayOpen ? withStaged({ ...run, startMs: input.nowMs }, { solo: false }) : run
}

/** After a canary that has abstained, the next one goes alone too, as long as the stage has another. */
function hasSoloPassed(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const baked = soloReporters(context, run).filter(hasSucceeded)
  if (!baked.every(hasAbstained)) return true
  if (baked.length === 0) return false
  if (facts.widenTo >= run.stage && run.stage > 1) return true
  const { lost, isUnderWay, nextMs } = soloProgress(context, run)
  if (isUnderWay || lost > 0) return false
  const isListed = assignedNodes(input, facts.rollout, run.stage) !== null
  return (isListed && !hasCandidate(context, run)) || isTurnOverdue(context, nextMs)
}

/** The reason to stall after two lost canaries, or null. Only the signers can then continue. */
export function soloStall(context: RolloutContext, run: Run): Wait | null {
  if (!run.staged.solo || !rulesOf(context).trustsReports || isFixProven(context, run)) return null
  const { lost } = soloProgress(context, run)
  return lost < canariesMax ? null : { kind: 'solo-canaries-lost', count: lost }
}

/**
 * Whether this node is the next canary. The node with the lowest position should go first, but
 * nobody knows which nodes are online. A bound on the position therefore doubles every `settle`
 * period, until some node falls below it.
 */
export function isSoloTurn(context: RolloutContext, run: Run, position: RolloutPosition): boolean {
  const { input, facts, wakeup } = context
  if (keepsTurn(context, run) || isFixProven(context, run)) return true
  // A broken node needs no healthy one to go before it.
  if (facts.known.body.fixes === null && !soloGroup(context, run)(position))
    return run.staged.awaitsBroken !== true && tallyOf(context).succeeded.length > 0
  // A follower's result would tell nobody anything.
  if (input.pool.memberOf(input.self.nodeKey) === null && mayHaveMembers(context, run)) return false
  const { lost, isUnderWay, nextMs } = soloProgress(context, run)
  if (lost >= canariesMax || isUnderWay || !wakeup.reached(nextMs)) return false
  // A node that has withdrawn, or whose stage has passed, cannot enrol. The others would not see it begin.
  const isUnseen = hasWithdrawn(run) || (position.stage ?? run.stage) < run.stage
  if (isUnseen && hasCandidate(context, run) && !isTurnOverdue(context, nextMs)) return false

  // Only one node may replace a lost canary, and two that begin together would not see each other.
  const isReplacement =
    facts.rollout.rules.turnBy === 'stage' &&
    position.stage === run.stage &&
    run.staged.awaitsBroken !== true &&
    exposedMembers(context, run).length > 0
  const exclusive = mustGoAlone(context) || isReplacement ? isOwnTimeSlot(context, run) : null
  if (exclusive !== null) return exclusive
  const { settleMs } = facts.rollout.policy.gate
  const ticks = Math.floor((input.nowMs - nextMs) / settleMs)
  wakeup.reached(nextMs + (ticks + 1) * settleMs)
  const share = run.staged.awaitsBroken === true ? brokenShare(context) : 1
  const nodes = Math.max(1, Math.round(share * facts.rollout.stagePlan.nodes))
  return position.u < ((1n << 64n) << BigInt(Math.min(64, ticks))) / BigInt(nodes)
}

/** Whether a member that has yet to enrol could be the next solo canary. */
function hasCandidate(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const isBroken = findBrokenNodes(input, facts)
  const members =
    run.staged.awaitsBroken === true
      ? channelMembers(input, facts.rollout).filter((one) => isBroken(runningNode(context, one)))
      : (assignedNodes(input, facts.rollout, run.stage) ?? [])
  return pendingMembers(context, run, members).length > 0
}

/** The share of the members that are broken, or were so before they took the release. */
export function brokenShare(context: RolloutContext): number {
  const { input, facts } = context
  const members = channelMembers(input, facts.rollout)
  const isBroken = findBrokenNodes(input, facts)
  const upgraded = tallyOf(context).active.filter((node) => wasBroken(facts.rollout, node))
  const keys = new Set(upgraded.map(({ hex }) => hex))
  const broken = members.filter((one) => keys.has(one.hex) || isBroken(runningNode(context, one)))
  return broken.length / Math.max(1, members.length)
}

/** Whether every node has had its turn as the solo canary since `sinceMs`, and time to download. */
export function isTurnOverdue({ facts, wakeup }: RolloutContext, sinceMs: number): boolean {
  const { stagePlan, policy } = facts.rollout
  const doublings = 32 - Math.clz32(stagePlan.nodes - 1)
  const turnsMs = doublings * policy.gate.settleMs
  return wakeup.reached(sinceMs + turnsMs + downloadWaitMs)
}

/**
 * Several nodes can fall below the bound at once, so the stage's nodes take time slots in rotation. A
 * node starts only in the first quarter of its slot, and the others learn of it in the rest. Null
 * if the census does not list the stage.
 */
function isOwnTimeSlot({ input, facts, wakeup }: RolloutContext, run: Run): boolean | null {
  const assigned = assignedNodes(input, facts.rollout, run.stage) ?? []
  if (assigned.length === 0 || !networkRules(input.pool).knowsMembers) return null
  const slotMs = Math.max(leastSlotMs, 2 * facts.rollout.policy.gate.settleMs)
  const slot = Math.floor(input.nowMs / slotMs)
  wakeup.reached((slot + 1) * slotMs)
  const owner = assigned.toSorted((a, b) => (a.hex < b.hex ? -1 : 1))[slot % assigned.length]
  const isOwn = owner !== undefined && equal(owner.key, input.self.nodeKey)
  return isOwn && input.nowMs - slot * slotMs < slotMs / 4
}

/** Two release commands must not overlap, nor two validators lose their votes together. */
function mustGoAlone(context: RolloutContext): boolean {
  const { policy } = context.facts.rollout
  return runsReleaseCommand(policy) || tallyOf(context).active.some(hasAbstained)
}

/** Whether such a solo canary has failed twice. That halts under every plan, before a second one does. */
export function hasSoloCanaryFailed(context: RolloutContext, run: Run): boolean {
  if (!run.staged.solo || !mustGoAlone(context)) return false
  return tallyOf(context).active.some(({ result }) => result.failures > 1)
}
