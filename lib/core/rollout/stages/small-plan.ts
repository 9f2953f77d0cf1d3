/**
 * The transitions of a small plan, for fleets too small for a statistical comparison. The nodes queue in the
 * rollout order, and each success lets more of them start. A node that lets its turn time out moves to the
 * back. A node that fails tries once more, and a second failure halts the rollout. A settle period is the
 * time that the plan allows for news to reach all nodes.
 */
import { toHex } from '../../base/bytes.ts'
import { censusInterval, type CensusMember } from '../../evidence/census/census-set.ts'
import { jitterDraw } from '../../evidence/draws.ts'
import { rulesOf } from '../../evidence/modes.ts'
import { checkpoint } from '../../evidence/reports/checkpoints.ts'
import { quotaOf } from '../../grounds/tally.ts'
import { isWidenedToAll } from '../../trust/queries/release-permission.ts'
import { completeRun } from '../outcome/proof.ts'
import { immediateTimes } from '../plan/immediate-plan.ts'
import {
  checkpointMs,
  findSuspension,
  isInformed,
  isSettled,
  isSuspended,
  reportDueMs,
  type RolloutContext,
  type Steps
} from '../progress/context.ts'
import { isAccepted } from '../progress/exposed-members.ts'
import { findingWait, nodesWithFindings } from '../progress/findings.ts'
import { isFirstNodeDone } from '../progress/pace.ts'
import {
  finalReportsAwaited,
  smallPlanProgress,
  type SmallPlanProgress
} from '../progress/small-plan-progress.ts'
import { acceptanceMs, failureWait, unacceptedAttempts } from '../state/failures.ts'
import { haveAllJoined, namedNodes } from '../state/members.ts'
import { withSmall, type Run } from '../state/memory.ts'
import type { Wait } from '../state/wait.ts'
import { hasHaltEvidence, lostCanaries } from './halt.ts'
import { awaitsSigners, isBlockedForSigners } from './open-block.ts'

/** The waiting nodes in order, and how many may start now. */
interface Queue {
  readonly waiting: readonly CensusMember[]
  readonly free: number
}

/**
 * Records since when each node has been next, and moves those that time out to the back. A node
 * applies this to itself too, or it would upgrade together with those that skipped it.
 */
function updateQueue(context: RolloutContext, run: Run, { waiting, free }: Queue): Run {
  const { input, wakeup } = context
  const { nowMs } = input
  const ownKey = toHex(input.self.nodeKey)
  const front: Record<string, number> = {}
  let late = run.small.late
  const next = waiting.slice(0, free)
  // No node needs to be skipped if all may start at once.
  const hasBacklog = waiting.length > next.length
  for (const { hex } of next) {
    const sinceMs =
      hex === ownKey ? (run.small.nextMs ?? ownTurnMs(context)) : (run.small.front[hex] ?? nowMs)
    if (hasBacklog && wakeup.reached(sinceMs + turnTimeoutMs(context, hex === ownKey))) {
      late = [...late.filter((other) => other !== hex), hex]
    } else front[hex] = sinceMs
  }
  const { [ownKey]: nextMs = null, ...others } = front
  const same =
    nextMs === run.small.nextMs && late === run.small.late && equalFront(others, run.small.front)
  return same ? run : withSmall(run, { nextMs, front: others, late })
}

/**
 * Since when this node counts as next. It confirms its turn for a settle period, in which the fleet
 * agrees on the order. In a paced plan that has happened while the first node was observed.
 */
function ownTurnMs(context: RolloutContext): number {
  const { input, facts } = context
  const isAgreed = !facts.rollout.rules.isImmediate && isFirstNodeDone(context)
  return input.nowMs - (isAgreed ? facts.rollout.policy.gate.settleMs : 0)
}

/** Whether a waiting node has let its turn pass. */
export function hasMissedTurn(context: RolloutContext, run: Run, hex: string): boolean {
  if (run.small.late.includes(hex)) return true
  const sinceMs =
    hex === toHex(context.input.self.nodeKey) ? run.small.nextMs : (run.small.front[hex] ?? null)
  return sinceMs !== null && context.wakeup.reached(sinceMs + turnTimeoutMs(context, false))
}

/**
 * How long a node has to take its turn. It gives up before its peers skip it, so that they learn of
 * a last-moment start in time.
 */
function turnTimeoutMs(context: RolloutContext, isSelf: boolean): number {
  const { policy, rules } = context.facts.rollout
  if (rules.isImmediate) return immediateTimes.turnMs - (isSelf ? immediateTimes.provenMs : 0)
  const { settleMs } = policy.gate
  // A node confirms its turn for a settle period, and must not give it up meanwhile.
  const turnMs = Math.max(checkpointMs(context, checkpoint.success), settleMs)
  return 2 * (turnMs + (isSelf ? 0 : settleMs))
}

function equalFront(
  a: Readonly<Record<string, number>>,
  b: Readonly<Record<string, number>>
): boolean {
  const keys = Object.keys(a)
  return keys.length === Object.keys(b).length && keys.every((key) => a[key] === b[key])
}

export const smallPlan: Steps = {
  begin: ({ input }, run) => ({ ...run, phase: 'filling', stage: 1, startMs: input.nowMs }),
  advance: (context, run) => stepActive(context, restartAfterWiden(context, run)),
  leaveStall(context, run) {
    if (context.facts.widenTo > 0)
      return withSmall({ ...run, phase: 'filling' }, { hasDoubledDeadlines: true })
    return isOpenWaitOver(context, run) ? proceedIndependently(context, run) : run
  }
}

/** Why no further node may start, even though the plan would allow more at a time. */
export function smallPlanWaits(context: RolloutContext, run: Run): readonly Wait[] {
  const { input } = context
  const { silent, retrying, failed } = smallPlanProgress(context, run)
  const lost = lostCanaries(context, run)
  const waits: readonly (Wait | null)[] = [
    findSuspension(context),
    silent.length > 1 ? { kind: 'silent', nodes: namedNodes(input, silent) } : null,
    lost.length > 0 ? { kind: 'lost', nodes: namedNodes(input, lost) } : null,
    retrying.length > 0 ? { kind: 'retry', nodes: namedNodes(input, retrying) } : null,
    failed.length > 0 ? failureWait(input, failed) : null,
    findingWait(context)
  ]
  return waits.filter((wait) => wait !== null)
}

/**
 * Whether this node may upgrade. The node must still be next in the queue after two rounds of
 * syncing with its peers, so that it does not overlook a node that has just started.
 */
export function isSmallPlanTurn(context: RolloutContext, run: Run): boolean {
  const { input, facts, wakeup } = context
  if (run.phase !== 'filling' || run.small.nextMs === null || isSuspended(context)) return false
  if (facts.rollout.rules.isImmediate)
    return isBriefTurnConfirmed(context, run, run.small.nextMs) && input.self.member
  // After a brake ends, wait a full bake, which in a small plan lasts until the success checkpoint.
  const lapsedMs = run.lapsedMs ?? null
  if (lapsedMs !== null && !wakeup.reached(lapsedMs + checkpointMs(context, checkpoint.success)))
    return false
  if (waitsForUnseenMembers(context, run)) return false
  const { settleMs } = facts.rollout.policy.gate
  const isAgreed =
    input.self.shortLived === true ||
    (facts.rollout.rules.isPacedQueue && haveAllJoined(context)) ||
    wakeup.reached(run.small.nextMs + settleMs)
  return isAgreed && isSettled(context, run.small.nextMs) && input.self.member
}

/**
 * A sync takes two rounds, and with a single peer the second could end after the turn. The first may
 * then be the last one before the turn. After a node has been skipped, a sync during its turn will do.
 */
function isBriefTurnConfirmed(context: RolloutContext, run: Run, nextMs: number): boolean {
  const { roundMs, turnMs } = immediateTimes
  const followsSkip = syncsAhead(context) && run.small.late.length > 0
  if (isInformed(context, followsSkip ? nextMs - turnMs : nextMs)) return true
  return context.wakeup.reached(nextMs + roundMs) && isInformed(context, nextMs - roundMs)
}

/** Two nodes that overlook each other do little harm, unless one of them must go first. */
function syncsAhead({ facts: { rollout, isRollback } }: RolloutContext): boolean {
  return rollout.rules.isImmediate && (!rollout.rules.needsFirstSuccess || isRollback)
}

/** Keeps the node that follows the next ones in sync, in case one of them is skipped. */
function prepareTurn(context: RolloutContext, { waiting, free }: SmallPlanProgress): void {
  const { self, nowMs } = context.input
  if (syncsAhead(context) && free > 0 && waiting[free]?.hex === toHex(self.nodeKey))
    isInformed(context, nowMs - immediateTimes.roundMs)
}

function isClockWrong({ input }: RolloutContext): boolean {
  return (input.network.clockErrorMs ?? 0) !== 0
}

/**
 * A clock that is hours ahead takes the census for expired, so the node seems to be the first. It
 * leaves the first node of the others the time to report.
 */
function waitsForUnseenMembers(context: RolloutContext, run: Run): boolean {
  if (!isClockWrong(context)) return false
  const { members, good } = smallPlanProgress(context, run)
  if (good.length > 0 || members >= context.facts.rollout.stagePlan.nodes) return false
  return !context.wakeup.reached(run.startMs + reportDueMs(context, checkpoint.success))
}

function stepActive(context: RolloutContext, run: Run): Run {
  const { input, wakeup } = context
  const { nowMs } = input
  const progress = smallPlanProgress(context, run)
  const hasFailed = hasBlockingFailure(context, progress)
  const isHeld = nodesWithFindings(context).length > 0
  if (!hasFailed && !isHeld && hasEnded(context, run, progress)) return completeRun(context, run)
  if (!run.suspension && isOpenWaitOver(context, run)) return proceedIndependently(context, run)
  const { isPaced, trustsReports } = rulesOf(context)
  const mayRecover = isPaced && progress.inFlight.length > 0
  if (hasFailed && !mayRecover && trustsReports)
    return withSmall({ ...run, phase: 'stalled' }, { nextMs: null })
  const silent = [...progress.silent, ...lostCanaries(context, run)].filter(
    (node) => !isAccepted(context, node)
  ).length
  const isSilent = silent > (run.small.hasDoubledDeadlines ? progress.members : 1)
  const isBlocked = isSilent || hasFailed || isHeld
  if (run.suspension || isBlocked || hasHaltEvidence(context, run)) {
    // Suspended time does not count towards the block.
    const since = run.suspension ? null : (run.heldSinceMs ?? nowMs)
    const blocked: Run =
      run.phase === 'hold' && run.heldSinceMs === since && run.small.nextMs === null
        ? run
        : withSmall({ ...run, phase: 'hold', heldSinceMs: since }, { nextMs: null })
    if (since === null || isHeld || silent < 2) return blocked
    if (!wakeup.reached(since + 4 * checkpointMs(context, checkpoint.success))) return blocked
    // Without failures, go on one node at a time, within the limit on unpassed members. Otherwise stall.
    if (unacceptedAttempts(input, context.facts) > 0)
      return trustsReports ? { ...blocked, phase: 'stalled' } : blocked
    return withSmall(
      { ...blocked, phase: 'filling', heldSinceMs: null },
      { hasDoubledDeadlines: true }
    )
  }
  const open: Run = run.phase === 'hold' ? { ...run, phase: 'filling', heldSinceMs: null } : run
  prepareTurn(context, progress)
  return updateQueue(context, open, progress)
}

/**
 * A failure that gets no retry stops the next node. Among members a `widen` lifts that for good,
 * because further failures halt the rollout. In an open network they have to block it again.
 */
function hasBlockingFailure(context: RolloutContext, progress: SmallPlanProgress): boolean {
  if (context.facts.widenTo === 0) return !areFailuresTolerated(context, progress)
  return !rulesOf(context).trustsReports && progress.failed.length > 0
}

/** The time for which the signers were awaited does not count towards `openHold`, or as a turn. */
function restartAfterWiden(context: RolloutContext, run: Run): Run {
  const { input, facts, wakeup } = context
  const { trustsReports, blocksForSigners } = rulesOf(context)
  const atMs = acceptanceMs(facts)
  if (trustsReports || run.startMs >= atMs || !wakeup.reached(atMs) || !blocksForSigners) return run
  return withSmall({ ...run, startMs: input.nowMs }, { front: {} })
}

/** A paced plan goes on if three nodes have succeeded for each that failed without a retry. */
function areFailuresTolerated(
  { facts }: RolloutContext,
  { failed, good }: SmallPlanProgress
): boolean {
  return failed.length === 0 || (facts.rollout.rules.isPaced && good.length >= 3 * failed.length)
}

/**
 * With open membership anyone can create keys, so reports or silence only delay a node. When
 * the block has ended, it upgrades after its own drawn delay, using local checks.
 */
export function isOpenWaitOver(context: RolloutContext, { startMs, stage }: Run): boolean {
  const { input, facts, wakeup } = context
  if (rulesOf(context).trustsReports || stage === 0) return false
  const { draw, policy } = facts.rollout
  const turnMs = (policy.gate.checkpointsMs[checkpoint.success] ?? 0) * policy.plan.members
  const u = jitterDraw({ draw, stage, nodeKey: input.self.nodeKey })
  const drawnMs = Number((BigInt(turnMs) * u) >> 64n)
  const isFinishing = isBlockedForSigners(context) && isWidenedToAll(input.trustState, facts.id)
  const holdMs = isFinishing ? 0 : policy.gate.openBlockMs
  return !awaitsSigners(context) && wakeup.reached(startMs + drawnMs + holdMs)
}

function proceedIndependently({ input }: RolloutContext, run: Run): Run {
  if (run.phase === 'filling' && run.small.nextMs !== null) return run
  const nextMs = run.small.nextMs ?? input.nowMs
  return withSmall({ ...run, phase: 'filling', heldSinceMs: null }, { nextMs })
}

/** Complete when all required members succeeded and the last one has reached the closing checkpoint. */
function hasEnded(context: RolloutContext, run: Run, progress: SmallPlanProgress): boolean {
  const { input, facts, wakeup } = context
  const { good, inFlight, retrying, required, silent } = progress
  const started = good.length + inFlight.length + retrying.length
  if (good.length < Math.max(1, quotaOf(facts.rollout.rules, started))) return false
  if (progress.firstStageLeftMs > 0) return false
  // Nobody can revoke a node of an open network, so a few that never take their turns are left behind.
  const mayLeaveBehind = !rulesOf(context).knowsMembers && required.length <= good.length
  if (!required.every(({ hex }) => mayLeaveBehind && hasMissedTurn(context, run, hex))) return false
  // With a wrong clock, a node cannot tell who is absent, and waits for the verdict of the others.
  if (isClockWrong(context) && good.length < facts.rollout.stagePlan.nodes) return false
  const live = new Set(input.pool.members(input.nowMs).map(({ hex }) => hex))
  // A node that has just returned counts as waiting, even before its own census appears. The entry
  // may never appear: a restored home or a clone signs a second one, which cancels both.
  const { census } = input.memory
  const isSigned =
    census?.interval === censusInterval(input.nowMs) && census.reportedAnchors.includes(facts.hex)
  if (input.self.member && !isSigned && !live.has(toHex(input.self.nodeKey))) return false
  // A live node that never reports is awaited only until the last checkpoint.
  const isReportAwaited = silent.some(
    ({ hex, receivedMs }) =>
      live.has(hex) && !wakeup.reached(receivedMs + checkpointMs(context, checkpoint.last))
  )
  if (isReportAwaited || finalReportsAwaited(context, progress).length > 0) return false
  // A node that has just started knows only itself, so require synced evidence.
  return isSettled(context, Math.max(...good.map(({ receivedMs }) => receivedMs)))
}
