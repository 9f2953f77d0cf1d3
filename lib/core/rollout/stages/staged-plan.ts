/**
 * The transitions of a staged plan. A stage fills until its quota of canaries has upgraded, and then bakes
 * for a set time while their reports arrive. The rollout then widens to the next stage if the gate finds that
 * safe, and is blocked (phase `hold`) otherwise. The gate is a statistical comparison of the canaries with
 * baseline nodes, which stay on the old version.
 */
import { PPM } from '../../base/units.ts'
import type { PlannedStage } from '../../evidence/stage-plan.ts'
import { runsReleaseCommand } from '../../records/authority/pace-extension.ts'
import { completeRun } from '../outcome/proof.ts'
import { awaitsAnalyses } from '../progress/own-attempt.ts'
import { blockingLg, thresholds } from '../gate/evaluate.ts'
import { stallBakes } from '../plan/defaults.ts'
import { canaryQuota } from '../plan/presets.ts'
import { withStaged, type Run } from '../state/memory.ts'
import {
  countOnlineNodes,
  isFirstNodeExpected,
  isStageAbandoned,
  isStageEmpty,
  isStageExhausted,
  withdrawnNodes,
  departedNodes,
  stageCounts
} from '../progress/presence.ts'
import { membersAtLimit } from '../progress/exposure.ts'
import { isFirstStage, mayEndBakeEarly } from '../progress/pace.ts'
import { nodesWithFindings } from '../progress/findings.ts'
import { hasBrokenCanaries } from '../state/failures.ts'
import { hasImmediateSucceeded, waitForBrokenCanary, withHealthyCanary } from './staged-order.ts'
import { downloadWaitMs, endSoloIfPassed, soloStall } from './solo-canary.ts'
import { countAssignedNodes, promptShare } from '../progress/stage-size.ts'
import {
  awaitsOlderNode,
  blockingEvidence,
  isOpenBlockOver,
  missingEvidence,
  reliesOnLaterStages
} from './blocks.ts'
import { leaveShadow } from './shadow-phase.ts'
import {
  armsAt,
  stageAt,
  isSuspended,
  tinyNodes,
  type RolloutContext,
  type Steps
} from '../progress/context.ts'
import { hasMajority } from '../state/members.ts'
import { isBlockedForSigners, awaitsSigners } from './open-block.ts'
import { rulesOf } from '../../evidence/modes.ts'
import { hasHaltEvidence } from './halt.ts'

/** Smaller fleets may continue without passing the safety test, provided no node failed. */
const smallSampleNodes = 2_000

export const stagedPlan: Steps = {
  begin: openingStages(leaveWaiting),
  advance: openingStages((context, run) =>
    run.phase === 'shadow' ? leaveShadow(context, run, startStage) : stepActive(context, run)
  ),
  leaveStall: openingStages((context, run) => widenByQuorum(context, run) ?? run)
}

function openingStages(step: Steps['advance']): Steps['advance'] {
  return (context, run) => {
    const next = step(context, run)
    return next.stage > run.stage ? withHealthyCanary(context, next) : next
  }
}

function leaveWaiting(context: RolloutContext, run: Run): Run {
  const { input, facts } = context
  const { policy } = facts.rollout
  if (stageAt(context, 1)?.approve === 1 && facts.widenTo < 1) return run
  const verdict = input.pool.verdicts(facts.hex)
  if (verdict.tag === 'stage' && verdict.stage > 1) {
    return { ...startStage(run, verdict.stage, input.nowMs), isCatchingUp: true }
  }
  // A params release has no new program to run in a shadow.
  const isSkipped = policy.approvals.shadow === 'off' || facts.known.body.kind === 'params'
  const { rules } = facts.rollout
  const goesAlone = runsReleaseCommand(policy) || (rules.isImmediate && rules.needsFirstSuccess)
  const next = withStaged(run, { solo: run.staged.solo || goesAlone })
  if (isSkipped) return startStage(next, 1, input.nowMs)
  return { ...next, phase: 'shadow', startMs: input.nowMs }
}

function startStage(run: Run, stage: number, nowMs: number): Run {
  return withStaged(
    { ...run, phase: 'filling', stage, startMs: nowMs, heldSinceMs: null, lapsedMs: null },
    { bakeMs: null, bakeTimes: 1, reservesActive: false }
  )
}

function startBake(run: Run, nowMs: number, enrolledAtBake: number): Run {
  return withStaged({ ...run, phase: 'baking' }, { bakeMs: nowMs, enrolledAtBake })
}

/** Checks the block threshold (with hysteresis), then the phase's exit. */
function stepActive(context: RolloutContext, run: Run): Run {
  const { input, facts } = context
  const aggregate = input.pool.aggregate(facts.hex)
  const bounds = thresholds(facts.rollout)
  const lg = blockingLg(aggregate, facts.rollout, input.nowMs)
  const held = run.staged.held ? lg >= bounds.holdExit : lg >= bounds.hold
  const judged = held === run.staged.held ? run : withStaged(run, { held })
  const next = endSoloIfPassed(context, waitForBrokenCanary(context, judged))
  const widened = widenByQuorum(context, next)
  if (widened !== null) return widened
  const isOver = facts.rollout.rules.isImmediate && hasImmediateSucceeded(context, next)
  if (isOver && blockingEvidence(context, next).length === 0) return completeRun(context, next)
  return next.phase === 'filling' ? leaveFilling(context, next) : leaveBaking(context, next)
}

/**
 * Applies a signed `widen`. It skips waiting, but never evidence for a halt, even an unconfirmed
 * one, and cannot exceed the signed stages. Only `widen --all` skips the first bake.
 */
function widenByQuorum(context: RolloutContext, run: Run): Run | null {
  const { input, facts } = context
  if (facts.widenTo <= run.stage || run.stage < 1 || isSuspended(context)) return null
  if (hasHaltEvidence(context, run) && rulesOf(context).trustsReports) return null
  const firstMs = (stageAt(context, 1)?.bakeMs ?? 0) * run.staged.bakeTimes
  const baked =
    run.stage > 1 || (run.staged.bakeMs !== null && input.nowMs >= run.staged.bakeMs + firstMs)
  // A block keeps a stage from filling, and so from ever ending its bake.
  const mayWiden =
    baked ||
    (isBlockedForSigners(context) && !awaitsSigners(context)) ||
    facts.rollout.rules.isImmediate ||
    mayEndBakeEarly(context, run)
  return mayWiden ? startStage(run, facts.widenTo, input.nowMs) : null
}

function leaveFilling(context: RolloutContext, run: Run): Run {
  const { input, facts, wakeup } = context
  const planned = stageAt(context, run.stage)
  if (planned === undefined || run.staged.awaitsBroken === true) return followMajority(context, run)
  // A stage that cannot fill because too many members have yet to pass must neither bake nor be skipped.
  if (membersAtLimit(context, run).length > 0) return followMajority(context, run)
  const aggregate = input.pool.aggregate(facts.hex)
  const counts = stageCounts(context, run)
  const canaries = counts?.canaries ?? 0
  const baseline = counts?.baseline ?? 0
  const { nowMs } = input
  const { nodes } = facts.rollout.stagePlan
  const { canariesPpm } = armsAt(context, planned)
  // Signed quotas assume tier 0. Nodes of higher tiers are missing from the first stages.
  const isReduced = canariesPpm < planned.widthPpm
  const minCanaries = isReduced
    ? Math.min(planned.minCanaries, canaryQuota(planned.maxCanaries, (nodes * canariesPpm) / PPM))
    : planned.minCanaries
  // The broken nodes may all be off or on hold, so their stages do not wait for a solo canary.
  const mayBake = (!run.staged.solo || planned.population === 1) && !isStageAbandoned(context, run)
  const isFilled =
    mayBake &&
    canaries >= effectiveQuota(context, run, minCanaries, canaries) &&
    baseline >= baselineQuota(context, run, planned)
  if (isFilled) return startBake(run, nowMs, canaries)
  if (run.suspension) return run
  // A blocked stage cannot fill. It must neither be skipped nor stall, or no `widen` would reopen it.
  if (awaitsSigners(context) && blockingEvidence(context, run).length > 0)
    return startBake(run, nowMs, canaries)
  if (soloStall(context, run) !== null) return { ...run, phase: 'stalled' }
  // A stage that waits for a repair gets its time again, instead of being skipped or stalling.
  if (input.node.isGroupBlocked === true && isFillOverdue(context, run))
    return { ...run, startMs: nowMs }
  if (canaries === 0 && maySkip(context, run, planned)) {
    // A single node of the next stage replaces canaries that departed.
    const solo = run.staged.solo || (aggregate.done === 0 && departedNodes(context, run).length > 0)
    if (stageAt(context, run.stage + 1) !== undefined)
      return startStage(withStaged(run, { solo }), run.stage + 1, nowMs)
    return mayFinishEmpty(context, run) ? startBake(run, nowMs, 0) : run
  }
  if (!wakeup.reached(run.startMs + facts.rollout.policy.plan.fillWithinMs)) {
    return followMajority(context, run)
  }
  const isHalfFilled =
    mayBake &&
    canaries * 2 >= minCanaries &&
    baseline * 2 >= planned.minBaseline &&
    aggregate.failed === 0
  if (isHalfFilled) return withStaged(startBake(run, nowMs, canaries), { bakeTimes: 2 })
  // A stored stall would keep repaired nodes from filling the stage.
  const awaitsRepair = aggregate.failed === 0 && withdrawnNodes(context, run).length > 0
  return awaitsRepair ? run : { ...run, phase: 'stalled' }
}

function isFillOverdue(context: RolloutContext, run: Run): boolean {
  const { facts, wakeup } = context
  if (wakeup.reached(run.startMs + facts.rollout.policy.plan.fillWithinMs)) return true
  return isFirstNodeExpected(context, run) && wakeup.reached(run.startMs + downloadWaitMs)
}

/** Whether this is the last stage, and the release has succeeded in an earlier one. */
function mayFinishEmpty(context: RolloutContext, run: Run): boolean {
  const { done, failed } = context.input.pool.aggregate(context.facts.hex)
  return stageAt(context, run.stage + 1) === undefined && done > failed
}

/**
 * Whether to skip a stage in which no node has enrolled. The draw can leave a tiny stage empty. In
 * a larger one silence is not chance, so the census must confirm it. A few withdrawals say more
 * about those hosts than about the next stage's.
 */
function maySkip(context: RolloutContext, run: Run, planned: PlannedStage): boolean {
  const { facts, wakeup } = context
  const isTiny =
    facts.rollout.stagePlan.nodes * armsAt(context, planned).canariesPpm <= tinyNodes * PPM
  const isEmpty = isStageEmpty(context, run, run.stage)
  if (isEmpty && (isTiny || hasMajority(context, run))) return true
  const withdrawn = withdrawnNodes(context, run).length + departedNodes(context, run).length
  const isGivenUp = withdrawn > 0 && withdrawn <= tinyNodes && isStageExhausted(context, run)
  if (isGivenUp && stageAt(context, run.stage + 1)?.approve !== 1) return true
  if (!(isTiny || isEmpty) || !wakeup.reached(run.startMs + planned.bakeMs / 2)) return false
  return !isFirstNodeExpected(context, run) || wakeup.reached(run.startMs + downloadWaitMs)
}

/** Caps the quota at half the online nodes of later stages, if presence records show who they are. */
function baselineQuota(context: RolloutContext, run: Run, { minBaseline }: PlannedStage): number {
  // Broken nodes that have upgraded early are missing from the baseline.
  if (minBaseline === 0 || hasBrokenCanaries(context.input.pool, context.facts.rollout)) return 0
  if (!hasMajority(context, run))
    return Math.floor(minBaseline * promptShare(context.input, context.facts.rollout))
  const later = context.facts.rollout.stagePlan.list.slice(run.stage)
  const online = later.reduce(
    (sum, { stage }) => sum + (countOnlineNodes(context, run, stage) ?? 0),
    0
  )
  return Math.min(minBaseline, Math.floor(online / 2))
}

/** Caps the quota at half the nodes actually assigned to the stage, if that number is known. */
function effectiveQuota(
  context: RolloutContext,
  run: Run,
  minCanaries: number,
  canaries: number
): number {
  if (canaries >= minCanaries) return minCanaries
  const drawn =
    countOnlineNodes(context, run, run.stage) ??
    countAssignedNodes(context.input, context.facts.rollout, run.stage)
  if (drawn === null)
    return Math.ceil(minCanaries * promptShare(context.input, context.facts.rollout))
  return Math.min(minCanaries, Math.max(1, Math.ceil(drawn / 2)))
}

function leaveBaking(context: RolloutContext, run: Run): Run {
  const { input, facts, wakeup } = context
  const planned = stageAt(context, run.stage)
  if (planned === undefined || run.staged.bakeMs === null) return run
  if (run.suspension)
    return run.phase === 'hold' ? run : { ...run, phase: 'hold', heldSinceMs: null }
  // An empty last stage still bakes, but any other needs a node to observe.
  if (isStageAbandoned(context, run) && !mayFinishEmpty(context, run))
    return withStaged({ ...run, phase: 'filling', heldSinceMs: null }, { bakeMs: null })
  const jumped = followMajority(context, run)
  if (jumped !== run) return jumped
  const isHeld = nodesWithFindings(context).length > 0
  const hard = blockingEvidence(context, run)
  const isBaked =
    mayEndBakeEarly(context, run) ||
    wakeup.reached(
      run.staged.bakeMs + effectiveBakeMs(context, run, planned.bakeMs) * run.staged.bakeTimes
    )
  const soft = isBaked ? missingEvidence(context, run) : []
  if (!isHeld && hard.length === 0 && soft.length === 0) {
    const baking: Run = run.phase === 'hold' ? { ...run, phase: 'baking', heldSinceMs: null } : run
    if (!isBaked) return baking
    if (stageAt(context, run.stage + 1) === undefined) return completeRun(context, baking)
    // The nodes that have widened with too few reports bake twice, and sign no stage to follow.
    const followsSmallSample = !rulesOf(context).trustsReports && reliesOnLaterStages(context, run)
    const widened = startStage(baking, run.stage + 1, input.nowMs)
    return withStaged(widened, { bakeTimes: followsSmallSample ? 2 : 1 })
  }
  const since = run.heldSinceMs ?? input.nowMs
  // Waiting alone may never decide, so call up the reserve reporters after one more bake.
  const reservesActive =
    run.staged.reservesActive === true || wakeup.reached(since + planned.bakeMs)
  const isSame =
    run.phase === 'hold' &&
    run.heldSinceMs === since &&
    run.staged.reservesActive === reservesActive
  const { trustsReports } = rulesOf(context)
  const open = trustsReports ? {} : { openHeldMs: run.staged.openHeldMs ?? since }
  const onHold: Run = isSame
    ? run
    : withStaged({ ...run, phase: 'hold', heldSinceMs: since }, { ...open, reservesActive })
  const mayStall = trustsReports || isOpenBlockOver(context, onHold)
  if (awaitsSigners(context)) return onHold
  if (!wakeup.reached(since + stallBakes * planned.bakeMs)) return onHold
  if (hard.length === 0 && (isHeld || awaitsAnalyses(context, run.stage))) return onHold
  const hasNoFailures = hard.length === 0 && input.pool.aggregate(facts.hex).failed === 0
  const next = stageAt(context, run.stage + 1)
  // A small sample cannot pass the safety test. Continue if nothing failed, otherwise stall.
  const isSmallSample = facts.rollout.stagePlan.nodes < smallSampleNodes
  if (hasNoFailures && next?.approve === 0 && isSmallSample && !awaitsOlderNode(context, run))
    return withStaged(startStage(run, run.stage + 1, input.nowMs), { bakeTimes: 2 })
  return mayStall ? { ...onHold, phase: 'stalled' } : onHold
}

/** The first non-empty stage bakes at least as long as stage 1. */
function effectiveBakeMs(context: RolloutContext, run: Run, bakeMs: number): number {
  return isFirstStage(context, run) ? Math.max(bakeMs, stageAt(context, 1)?.bakeMs ?? 0) : bakeMs
}

/** A node that was offline jumps to the stage reported by the majority of voters. */
function followMajority({ input, facts }: RolloutContext, run: Run): Run {
  if (!run.isCatchingUp) return run
  const verdict = input.pool.verdicts(facts.hex)
  return verdict.tag === 'stage' && verdict.stage > run.stage
    ? startStage(run, verdict.stage, input.nowMs)
    : run
}
