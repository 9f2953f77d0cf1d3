/**
 * The two cases in which a staged plan departs from its random order (the draw). Members that a bad release
 * has left broken go first: one of them alone (a solo canary), then one healthy node, then the other broken
 * ones. Each still reports in its own stage. The second case, an immediate rollout, is further below.
 */
import { MINUTE, SECOND } from '../../base/units.ts'
import { drawPosition, rankSpace, type U64 } from '../../evidence/draws.ts'
import { hasAbstained, hasSucceeded, type Reporter } from '../../evidence/reports/reporter.ts'
import { stageLag } from '../../evidence/rollouts.ts'
import { stageOf } from '../../evidence/stage-plan.ts'
import { quotaOf } from '../../grounds/tally.ts'
import { runsReleaseCommand } from '../../records/authority/pace-extension.ts'
import { immediateTimes } from '../plan/immediate-plan.ts'
import { doBrokenMembersGoFirst, pendingMembers, runningNode } from '../progress/broken-members.ts'
import { badReleasesBefore, helpsNodesOf } from '../progress/broken-nodes.ts'
import {
  isSettled,
  tallyOf,
  turnMs,
  type RolloutContext,
  type RolloutPosition
} from '../progress/context.ts'
import { keepsTurn } from '../progress/own-attempt.ts'
import { hasBrokenCanaries, wasBroken } from '../state/failures.ts'
import { channelMembers, isGone, livenessOf } from '../state/members.ts'
import { withStaged, type Run } from '../state/memory.ts'
import { brokenShare, canariesMax, isTurnOverdue, soloProgress } from './solo-canary.ts'

/** A release that `fixes` another has signed stages for the broken nodes. */
function appliesTo({ facts }: RolloutContext): boolean {
  return facts.rollout.rules.turnBy === 'stage' && facts.known.body.fixes === null && !facts.first
}

/** A release command must not run twice at once, so its solo canary stays the drawn one. */
function choosesSoloCanary(context: RolloutContext): boolean {
  return appliesTo(context) && !runsReleaseCommand(context.facts.rollout.policy)
}

/** A stage that opens by itself begins with a solo canary while only broken or abstaining nodes have passed. */
export function withHealthyCanary(context: RolloutContext, run: Run): Run {
  if (run.stage <= context.facts.widenTo) return run
  const baked = tallyOf(context).succeeded
  const haveAbstained = baked.length > 0 && baked.every(hasAbstained)
  const isDue = haveAbstained || (choosesSoloCanary(context) && lacksHealthyPass(context))
  return isDue ? withStaged(run, { solo: true }) : run
}

/**
 * Holds the first stage back while a broken member's result is to be expected. The wait can begin
 * until a healthy node has, because the census may arrive late. It does not begin twice.
 */
export function waitForBrokenCanary(context: RolloutContext, run: Run): Run {
  const { awaitsBroken, unchecked = false } = run.staged
  if (awaitsBroken === undefined && run.stage === 1 && run.phase === 'filling') {
    const waiting = withStaged(run, { solo: true, awaitsBroken: true })
    const begins = isBrokenCanaryExpected(context, waiting) && doBrokenMembersGoFirst(context, run)
    return begins ? waiting : run
  }
  if (awaitsBroken !== true || isBrokenCanaryExpected(context, run)) return run
  const solo = unchecked || lacksHealthyPass(context)
  return withStaged({ ...run, startMs: context.input.nowMs }, { awaitsBroken: false, solo })
}

function lacksHealthyPass(context: RolloutContext): boolean {
  const { input, facts } = context
  if (!hasBrokenCanaries(input.pool, facts.rollout)) return false
  return !tallyOf(context).active.some(
    (node) => !wasBroken(facts.rollout, node) && hasSucceeded(node)
  )
}

function isBrokenCanaryExpected(context: RolloutContext, run: Run): boolean {
  const { rollout } = context.facts
  if (run.stage !== 1 || !choosesSoloCanary(context)) return false
  if (tallyOf(context).active.some((node) => hasSucceeded(node) || !wasBroken(rollout, node)))
    return false
  const { lost, isUnderWay, nextMs } = soloProgress(context, run)
  if (isUnderWay) return true
  return lost < canariesMax && hasBrokenCandidate(context, run) && !isTurnOverdue(context, nextMs)
}

/** Whether a broken member could take the release and report on it. */
function hasBrokenCandidate(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const { rollout, known } = facts
  const badReleaseOf = badReleasesBefore(input, facts)
  const helped = channelMembers(input, rollout).filter((member) => {
    const bad = badReleaseOf(runningNode(context, member))
    return bad !== null && helpsNodesOf(known.body, bad.known.body)
  })
  return pendingMembers(context, run, helped).some(({ hex, key }) => {
    const membership = input.pool.memberOf(key)
    if (membership === null || rollout.excluded.has(hex)) return false
    const place = { u: drawPosition(rollout.draw.seed, key), lag: stageLag(rollout, membership) }
    return stageOf(rollout.stagePlan, { ...place, population: 0 }) !== null
  })
}

/**
 * The stage in which this node upgrades because it is broken, or null if only its own stage applies.
 * The broken nodes take the front of the order, so a stage reaches at most about twice its share.
 */
export function earlyStageOf(
  context: RolloutContext,
  run: Run,
  position: RolloutPosition
): number | null {
  const { rollout } = context.facts
  if (!wasBroken(rollout, position) || !appliesTo(context)) return null
  if (run.staged.awaitsBroken === true) return position.stage === null ? null : 1
  // A canary must be able to retry.
  if (keepsTurn(context, run)) return 1
  if (tallyOf(context).succeeded.length === 0 || !doBrokenMembersGoFirst(context, run)) return null
  const u = BigInt(Math.floor(Number(position.u) * brokenShare(context)))
  return stageOf(rollout.stagePlan, { u, population: 0, lag: position.lag })
}

// An immediate rollout returns to files that were recently in service, or the signers have told it to finish.
// Half of the nodes upgrade at once and then the rest, and a node succeeds when its app is healthy.

/** The second half waits no longer than this for a first half that neither succeeds nor fails. */
const firstHalfMaxMs = 5 * MINUTE
/** Lets the enrolment of the last node reach the others. */
const enrolmentMs = 5 * SECOND

/** Whether a node of a staged plan may upgrade, given its position `u`. */
export function isImmediateTurn(context: RolloutContext, run: Run, u: U64): boolean {
  const { wakeup } = context
  if (run.staged.solo || u < rankSpace / 2n)
    return wakeup.reached(turnMs(context, run.stage, run.startMs))
  const secondHalfMs = run.startMs + immediateTimes.spreadMs
  if (!wakeup.reached(turnMs(context, run.stage, secondHalfMs))) return false
  const canaries = presentCanaries(context, run)
  return (
    canaries.length === 0 ||
    canaries.some(hasSucceeded) ||
    wakeup.reached(run.startMs + firstHalfMaxMs)
  )
}

/** Whether all turns of a staged plan have passed, and nine in ten nodes that took theirs succeeded. */
export function hasImmediateSucceeded(context: RolloutContext, run: Run): boolean {
  const endMs = run.startMs + 2 * immediateTimes.spreadMs + enrolmentMs
  if (run.staged.solo || run.suspension || !context.wakeup.reached(endMs)) return false
  const canaries = presentCanaries(context, run)
  const succeeded = canaries.filter(hasSucceeded).length
  const quota = Math.max(1, quotaOf(context.facts.rollout.rules, canaries.length))
  return succeeded >= quota && isSettled(context, endMs)
}

function presentCanaries(context: RolloutContext, run: Run): readonly Reporter[] {
  return tallyOf(context).active.filter(
    (node) => node.result.failures > 0 || !isGone(livenessOf(context, run, node))
  )
}
