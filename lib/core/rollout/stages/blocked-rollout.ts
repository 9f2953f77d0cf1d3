/** Determines which nodes a rollout waits for, and whether a newer release should wait with it. */
import { type Reporter } from '../../evidence/reports/reporter.ts'
import { networkRules, rulesOf } from '../../evidence/modes.ts'
import { isPrivate } from '../../records/authority/privacy.ts'
import { awaitsTester } from '../progress/may-have-members.ts'
import { firstStageMs } from '../state/first-stage.ts'
import { equal } from '../../base/bytes.ts'
import { HOUR } from '../../base/units.ts'
import { requiresData } from '../progress/own-analysis.ts'
import type { Run } from '../state/memory.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import {
  checkpointMs,
  isActive,
  isSettled,
  isSuspended,
  reportDueMs,
  tallyOf,
  type RolloutContext
} from '../progress/context.ts'
import { mirrorWait, skipsAtMirror } from '../progress/mirror-only.ts'
import { reportedMs } from '../state/accepted-failures.ts'
import { namedNodes } from '../state/node-names.ts'
import { haveTurnsPassed, nodesYetToUpgrade, stillBaking } from '../progress/presence.ts'
import { membersAtLimit } from '../progress/exposure.ts'
import { resourceHolders } from '../progress/resource-hold.ts'
import { finalReportsAwaited, smallPlanProgress } from '../progress/small-plan-progress.ts'
import { hasMissedTurn } from './small-plan-queue.ts'
import { oldEnoughMs } from '../eligibility/min-age.ts'
import { isCandidateRelease } from '../eligibility/operator-conditions.ts'
import { missingApproval, findStall } from './stall.ts'
import {
  followersOf,
  isOffline,
  isGone,
  livenessOf,
  presenceIntervalMs
} from '../state/liveness.ts'
import { checkpoint, reportSeq } from '../../evidence/reports/checkpoints.ts'
import { intermittentWait } from './intermittent-plan.ts'
import type { AwaitedNodes, Wait } from '../state/wait.ts'

/** Up to this fleet size a single failure is a reason to publish a fix, not background noise. */
const singleFailureNodesMax = 200
/** How long a stage waits for online nodes that let their turns pass, such as held ones. */
const lateNodesWaitMs = HOUR

/**
 * Whether the rollout has failed or cannot finish, so that a queued release replaces it. A pending
 * halt is confirmed first, because only that rolls the canaries back.
 */
export function yieldsTo(
  context: RolloutContext,
  run: Run,
  queued: readonly ReleaseFacts[]
): boolean {
  const { input, facts } = context
  if (queued.length === 0) return false
  // No node installs a release that shares its number.
  if (facts.equals > 0) return true
  if (isActive(run) && awaitsMinAge(context, queued)) return false
  if (run.phase === 'stalled' || findStall(context, run) !== null) return true
  if (run.phase === 'waiting')
    return (
      skipsAtMirror(input, facts, run, queued) ||
      isLastNode(context, run, queued) ||
      isOvertaken(context, run, queued)
    )
  const { stagePlan, rules } = facts.rollout
  if (rules.isIntermittent)
    return run.phase === 'hold' || (isActive(run) && isUntouched(context, run))
  const isFailureRare = !rules.hasStages || stagePlan.nodes <= singleFailureNodesMax
  const { ok, failed } = input.pool.shadows(facts.hex)
  const hasFailedShadow = isFailureRare && failed > 0 && ok === 0
  if (run.phase === 'shadow')
    return hasFailedShadow || (!run.suspension && isShadowOverdue(context, run))
  if (!isActive(run)) return false
  const { canaries, active, everFailed } = tallyOf(context)
  // Peers may have moved on before a retry succeeded.
  const hasBegun = queued.some(({ hex }) => input.pool.aggregate(hex).n > 0)
  const hasFailed = everFailed.some(
    ({ result }) => hasBegun || result.kind === 'failed' || result.age < reportSeq.success
  )
  if ((hasFailed && isFailureRare) || (hasFailedShadow && run.staged.solo)) return true
  if (canaries.length > 0 && active.length === 0) return true
  if (run.suspension) return false
  if (followsPeerAhead(context, run, queued)) return true
  const isOut = (node: Reporter): boolean =>
    isGone(livenessOf(context, run, node)) ||
    context.wakeup.reached(node.receivedMs + reportDueMs(context, checkpoint.success))
  const exposed = membersAtLimit(context, run)
  if (exposed.length > 0 && exposed.every(isOut)) return true
  if (!rules.hasStages)
    return run.phase === 'hold' || (isSmallPlanIdle(context, run) && knowsReports(context, run))
  if (run.phase === 'filling') return cannotFill(context, run) && knowsReports(context, run)
  const isSilent = () => input.pool.aggregate(facts.hex).silence(input.nowMs).canaries > 0
  return (
    run.phase === 'hold' && (run.staged.held || isSilent() || resourceHolders(context).length > 0)
  )
}

/**
 * Each node has its own timers, so one of them is the first to give up a rollout. Among members, its
 * first record on the queued release ends that rollout. In an open network the record could be forged,
 * so the others follow only if the rollout is not getting on for them either. A forged failure has
 * the same effect, which is why this applies only where one failure is enough.
 */
function followsPeerAhead(
  context: RolloutContext,
  run: Run,
  queued: readonly ReleaseFacts[]
): boolean {
  const { input, facts } = context
  const { pool, nowMs, self, trustState } = input
  if (networkRules(pool).trustsReports) return false
  const isAhead = ({ key, hex }: Pick<Reporter, 'key' | 'hex'>): boolean =>
    !equal(key, self.nodeKey) && pool.presence.get(hex)?.state === 'started'
  if (facts.rollout.stagePlan.nodes > singleFailureNodesMax) return false
  if (!queued.some((next) => followersOf(input, next).some(isAhead))) return false
  // By the signed date, because a node that has restarted received the enrolment much later.
  const isOverdue = (canary: Reporter): boolean =>
    canary.result.age === reportSeq.enrolment &&
    reportedMs(canary, trustState.network) + reportDueMs(context, checkpoint.success) < nowMs
  const { canaries } = tallyOf(context)
  return run.phase === 'hold' || canaries.length === 0 || canaries.some(isOverdue)
}

/**
 * Whether no node has begun this or a queued release, and this one has yet to have its chance under
 * `policy.minAge`. If all nodes wait, frequent releases would otherwise replace each other for ever.
 */
function awaitsMinAge(context: RolloutContext, queued: readonly ReleaseFacts[]): boolean {
  const { input, facts, wakeup } = context
  const atMs = oldEnoughMs(input, facts)
  if (atMs === null || !isCandidateRelease(input, facts)) return false
  const hasBegun = [facts, ...queued].some(({ hex }) => input.pool.aggregate(hex).n > 0)
  return !hasBegun && !wakeup.reached(atMs + reportDueMs(context, checkpoint.closing))
}

/** A node that has just restarted holds no reports, so any rollout seems idle until it has synced. */
function knowsReports({ input: { network }, wakeup }: RolloutContext, { seenMs }: Run): boolean {
  if (wakeup.synced(network, seenMs, { anyPeer: true })) return true
  return wakeup.reached((network.changedMs ?? -Infinity) + presenceIntervalMs)
}

function isUntouched(context: RolloutContext, run: Run): boolean {
  return tallyOf(context).canaries.length === 0 && isSettled(context, run.seenMs)
}

/** Whether this node has no peer to sync with, and a queued release is planned for it alone. */
function isLastNode(context: RolloutContext, run: Run, queued: readonly ReleaseFacts[]): boolean {
  if (queued.at(-1)?.rollout.policy.plan.nodes !== 1 || isSettled(context, run.seenMs)) return false
  return context.wakeup.reached(run.seenMs + checkpointMs(context, checkpoint.first))
}

/** Whether the rollout still awaits an approval, while the newest release has all of its own. */
function isOvertaken(context: RolloutContext, run: Run, queued: readonly ReleaseFacts[]): boolean {
  const { input, facts } = context
  const newest = queued.at(-1)
  if (newest === undefined || missingApproval(context, run) === null) return false
  const next = { ...context, facts: newest }
  if (isSuspended(next) || missingApproval(next, run) !== null) return false
  // The approval may only be on its way to this node.
  return isSettled(context, run.seenMs) && input.pool.reporters(facts.hex).length === 0
}

/** A plan that requires a shadow waits for one indefinitely. */
function isShadowOverdue({ facts, wakeup }: RolloutContext, run: Run): boolean {
  return wakeup.reached(run.startMs + facts.rollout.policy.approvals.shadowWaitMs)
}

/**
 * Whether all turns of a stage have passed, and only offline or late nodes could complete its
 * quota.
 */
function cannotFill(context: RolloutContext, run: Run): boolean {
  if (run.staged.awaitsBroken === true) return false
  if (run.staged.solo && context.input.pool.aggregate(context.facts.hex).n > 0) return false
  if (!haveTurnsPassed(context, run)) return false
  const missing = nodesYetToUpgrade(context, run)
  if (missing === null) return false
  const areOffline = missing.every((member) => isOffline(context, run, member))
  return areOffline || haveTurnsPassed(context, run, lateNodesWaitMs)
}

/** Whether every node has had its turn and no further report is expected. */
function isSmallPlanIdle(context: RolloutContext, run: Run): boolean {
  const { wakeup } = context
  const progress = smallPlanProgress(context, run)
  const { inFlight, required, ready, good } = progress
  // A plan that requires data never skips a node, even one that has been retired.
  if (requiresData(context) && inFlight.length > 0) {
    return inFlight.every(({ receivedMs }) =>
      wakeup.reached(receivedMs + reportDueMs(context, checkpoint.closing))
    )
  }
  // It completes as soon as the node has synced, and must not end without its verdict.
  const isDone =
    required.length + progress.silent.length + finalReportsAwaited(context, progress).length === 0
  if (good.length > 0 && isDone) return false
  const awaited = good.length > 0 ? required : ready
  return (
    inFlight.length === 0 &&
    awaited.every(({ hex }) => hasMissedTurn(context, run, hex)) &&
    finalReportsAwaited(context, progress).every(({ receivedMs }) =>
      wakeup.reached(receivedMs + reportDueMs(context, checkpoint.closing))
    ) &&
    // An empty queue at the start only means that the census is incomplete.
    (progress.members > 0 || wakeup.reached(run.startMs + reportDueMs(context, checkpoint.success)))
  )
}

/** What the next step of an open rollout needs other than time, or null. */
export function findAwaited(context: RolloutContext, run: Run): Wait | null {
  const { input, facts } = context
  const nodesTo = (action: AwaitedNodes['action'], nodes: Parameters<typeof namedNodes>[1]) =>
    nodes.length === 0
      ? null
      : ({ kind: 'nodes', action, nodes: namedNodes(input, nodes) } as const)
  const isHere = (node: Pick<Reporter, 'hex' | 'key'>): boolean =>
    !isGone(livenessOf(context, run, node))
  if (run.phase === 'waiting') {
    const mirror = mirrorWait(input, facts, run)
    if (mirror !== null) return mirror
    if (input.network.peers > 0 || facts.rollout.policy.plan.nodes <= 1) return null
    const members = input.pool.members(input.nowMs)
    const others = members.filter(({ key }) => !equal(key, input.self.nodeKey))
    return nodesTo('connect', others.filter(isHere))
  }

  const { rules } = facts.rollout
  if (rules.isIntermittent)
    return isActive(run) ? (testerWait(context, run) ?? intermittentWait(context)) : null
  if (run.staged.awaitsBroken === true && isActive(run)) return { kind: 'broken-member' }
  if (rules.hasStages && (isActive(run) || run.phase === 'stalled')) {
    const isFilling =
      run.staged.bakeMs === null && !(run.staged.solo && input.pool.aggregate(facts.hex).n > 0)
    const missing = (isFilling ? (nodesYetToUpgrade(context, run) ?? []) : []).filter(isHere)
    return (
      nodesTo('upgrade', missing) ?? nodesTo('report', stillBaking(context, run).filter(isHere))
    )
  }
  if (!isActive(run)) return null
  const progress = smallPlanProgress(context, run)
  const { retrying, inFlight, required, waiting, silent, withdrawn, free } = progress
  if (progress.firstStageLeftMs > 0)
    return { kind: 'first-stage', forMs: firstStageMs(facts), leftMs: progress.firstStageLeftMs }
  const next = required.length > 0 && run.phase !== 'hold' ? waiting.slice(0, free) : []
  return (
    nodesTo('retry', retrying) ??
    nodesTo('report', inFlight) ??
    nodesTo('upgrade', next) ??
    nodesTo('report', [...silent, ...finalReportsAwaited(context, progress)]) ??
    nodesTo('recover', withdrawn) ??
    nodesTo('upgrade', waiting) ??
    testerWait(context, run)
  )
}

/** The signers of a hotfix expect it to reach everyone at once, and an app may have no tester. */
function testerWait(context: RolloutContext, run: Run): Wait | null {
  const { isHotfix, isIntermittent, knowsMembers } = rulesOf(context)
  const hasFollowers = knowsMembers && !isPrivate(context.facts.known.body)
  const isTold = (isHotfix || isIntermittent) && hasFollowers
  return isTold && awaitsTester(context, run) ? { kind: 'tester' } : null
}
