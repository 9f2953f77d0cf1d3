/**
 * Finds out whether an open rollout has stalled, so that it needs a person (`findStall`), whether it gives
 * way to a newer release (`yieldsTo`), and which nodes it waits for (`findAwaited`). These stalls are never
 * stored, so they end with their cause. A small plan is a queue; a staged plan fills and then bakes
 * (observes) each stage.
 */
import { equal } from '../../base/bytes.ts'
import { DAY, HOUR } from '../../base/units.ts'
import { networkRules, rulesOf } from '../../evidence/modes.ts'
import { checkpoint, reportSeq } from '../../evidence/reports/checkpoints.ts'
import type { Reporter } from '../../evidence/reports/reporter.ts'
import { isPrivate } from '../../records/authority/privacy.ts'
import { checkAttestations, checkEndorsement } from '../approval/authority-checks.ts'
import { checkVotes, isVotedDown } from '../approval/votes.ts'
import { isCandidateRelease, oldEnoughMs } from '../eligibility/operator-conditions.ts'
import { analysisSettings } from '../plan/analysis-settings.ts'
import { stallBakes } from '../plan/defaults.ts'
import {
  authorityCheckInput,
  checkpointMs,
  findSuspension,
  isActive,
  isManual,
  isSettled,
  isSuspended,
  reportDueMs,
  stageAt,
  tallyOf,
  type RolloutContext
} from '../progress/context.ts'
import { exposureWait, membersAtLimit } from '../progress/exposure.ts'
import { findingWait, nodesWithFindings } from '../progress/findings.ts'
import { mirrorWait, skipsAtMirror } from '../progress/mirror-only.ts'
import { requiresData } from '../progress/own-attempt.ts'
import {
  awaitsTester,
  haveTurnsPassed,
  isStageExhausted,
  nodesYetToUpgrade,
  stillBaking,
  withdrawnNodes
} from '../progress/presence.ts'
import {
  finalReportsAwaited,
  smallPlanProgress,
  type SmallPlanProgress
} from '../progress/small-plan-progress.ts'
import { mustWithdraw } from '../reporting/withdrawal.ts'
import { failureWait, reportedMs } from '../state/failures.ts'
import { firstStageMs } from '../state/first-stage.ts'
import {
  followersOf,
  isCensusOver,
  isGone,
  isOffline,
  livenessOf,
  namedNodes,
  presenceIntervalMs
} from '../state/members.ts'
import type { Run } from '../state/memory.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import type { AwaitedNodes, Wait } from '../state/wait.ts'
import { intermittentStall, intermittentWait } from './intermittent-plan.ts'
import { lacksRequiredShadow } from './shadow-phase.ts'
import { hasMissedTurn } from './small-plan.ts'

/** How long a rollout waits for an approval that has no deadline of its own. */
const approvalWaitMs = DAY

const openPhases: ReadonlySet<Run['phase']> = new Set([
  'waiting',
  'shadow',
  'filling',
  'baking',
  'hold'
])

/** Why the rollout has stalled, or null. A pause, a brake and a start time are not stalls. */
export function findStall(context: RolloutContext, run: Run): Wait | null {
  const { facts, wakeup } = context
  const { policy } = facts.rollout
  if (!openPhases.has(run.phase) || facts.aborted || facts.superseded) return null
  if (policy.mode.level === 'notify') return null
  const refusal = refusalReason(context)
  if (refusal !== null) return refusal
  if (run.phase === 'waiting' || run.suspension) {
    const sinceMs = Math.max(run.suspension?.sinceMs ?? run.seenMs, policy.time.startAtMs)
    const missing = missingApproval(context, run)
    const hasDeadline = missing === null || !checkVotes(context.input, facts.hex, policy).ok
    return !hasDeadline && wakeup.reached(sinceMs + approvalWaitMs) ? missing : null
  }
  const { hasStages, isIntermittent, trustsReports } = rulesOf(context)
  if (isIntermittent) return intermittentStall(context)
  if (run.phase === 'hold' && !trustsReports) return null
  const finding = findingWait(context)
  if (finding !== null && run.heldSinceMs !== null)
    return wakeup.reached(run.heldSinceMs + 4 * checkpointMs(context, checkpoint.success))
      ? finding
      : null
  const exposed = membersAtLimit(context, run)
  if (exposed.length > 0 && exposed.every((node) => isResultLost(context, run, node)))
    return exposureWait(context, run)
  const reason = hasStages ? stagedPlanStall(context, run) : smallPlanStall(context, run)
  return reason === null || isRejoining(context, run) ? null : reason
}

/** What the rollout lacks other than time and the end of a pause or brake, or null. */
function missingApproval(context: RolloutContext, run: Pick<Run, 'phase'>): Wait | null {
  const { input, facts, wakeup } = context
  const { startAtMs } = facts.rollout.policy.time
  if (startAtMs > input.nowMs && !wakeup.reached(startAtMs)) return null
  const cause = findSuspension(context)
  if (cause !== null) return isManual(cause) ? null : cause
  const needsWiden = stageAt(context, 1)?.approve === 1 && facts.widenTo < 1
  return run.phase === 'waiting' && needsWiden ? { kind: 'widen', stage: 1 } : null
}

/** A precondition that has failed, as opposed to one that is not met yet. */
function refusalReason({ input, facts, wakeup }: RolloutContext): Wait | null {
  const { hex, invalid, rollout } = facts
  const { policy } = rollout
  if (invalid !== null) return { kind: 'condition', text: invalid }
  if (isVotedDown(input, hex, policy))
    return { kind: 'condition', text: checkVotes(input, hex, policy).text }
  const endorsed = checkEndorsement(input, hex, policy)
  if (!endorsed.ok && input.pool.endorsement(hex, input.nowMs).state !== 'missing')
    return { kind: 'condition', text: endorsed.text }
  const attested = checkAttestations(authorityCheckInput(input), facts)
  if (!attested.ok && attested.code === 'ATTEST_CONFLICT')
    return { kind: 'condition', text: attested.text }
  const { endAtMs } = policy.time
  return endAtMs > 0 && wakeup.reached(endAtMs) ? { kind: 'end-time' } : null
}

/** Peers learn of a repair only from the node's next report, but the node itself knows at once. */
function isRejoining(context: RolloutContext, run: Run): boolean {
  const { nodeKey } = context.input.self
  const hasWithdrawn = withdrawnNodes(context, run).some(({ key }) => equal(key, nodeKey))
  return hasWithdrawn && !mustWithdraw(context)
}

function smallPlanStall(context: RolloutContext, run: Run): Wait | null {
  const { input, facts, wakeup } = context
  const progress = smallPlanProgress(context, run)
  const { inFlight, retrying, good, required, waiting } = progress
  const busy = [...retrying, ...inFlight]
  if (busy.length > 0) return overdueReason(context, busy)
  if (required.length === 0) {
    const awaited = finalReportsAwaited(context, progress).filter(isAgedFromEnrolment)
    const reason =
      good.length === 0 ? noCanaryReason(context, run, progress) : overdueReason(context, awaited)
    if (reason !== null) return reason
  }
  const enrolledMs = input.pool.reporters(facts.hex).map(({ receivedMs }) => receivedMs)
  const dueMs = Math.max(run.startMs, ...enrolledMs) + facts.rollout.policy.plan.fillWithinMs
  if (!wakeup.reached(dueMs)) return null
  return waiting.length === 0
    ? { kind: 'success' }
    : { kind: 'not-installed', nodes: namedNodes(input, waiting) }
}

/** A node that withdrew may have upgraded long after its enrolment. */
function isAgedFromEnrolment(node: Reporter): boolean {
  return !node.reports.some(({ result }) => result.kind === 'withdrawn')
}

/** Every node has had its attempt, and none succeeded. A held node may still make one. */
function noCanaryReason(
  context: RolloutContext,
  run: Run,
  { withdrawn, silent, failed, waiting, members }: SmallPlanProgress
): Wait | null {
  const isCounted = members >= context.facts.rollout.policy.plan.members
  if (!isCounted && !isCensusOver(context, run)) return null
  if (waiting.some(({ hex }) => !withdrawn.some((node) => node.hex === hex))) return null
  if (silent.length > 0) return overdueReason(context, silent)
  if (failed.length > 0) return failureWait(context.input, failed)
  return withdrawalReason(context, withdrawn)
}

function stagedPlanStall(context: RolloutContext, run: Run): Wait | null {
  const { input, facts, wakeup } = context
  if (run.phase === 'shadow')
    return lacksRequiredShadow(context, run) ? { kind: 'required-shadow' } : null
  if (run.phase === 'filling') {
    const withdrawn = withdrawnNodes(context, run)
    const hasCanary = (input.pool.aggregate(facts.hex).stages[run.stage]?.canaries ?? 0) > 0
    const isOut = (): boolean =>
      isStageExhausted(context, run) || (!hasCanary && haveTurnsPassed(context, run))
    // A solo canary opens the stage, whose other nodes then decide whether it fills.
    if (withdrawn.length > 0 && !(run.staged.solo && hasCanary) && isOut())
      return withdrawalReason(context, withdrawn)
    const isLate = wakeup.reached(run.startMs + facts.rollout.policy.plan.fillWithinMs)
    return isLate ? { kind: 'unfilled', stage: run.stage } : null
  }
  if (run.heldSinceMs === null || !rulesOf(context).trustsReports) return null
  // Only a plan that requires measurements blocks for this long.
  const holdMs = stallBakes * (stageAt(context, run.stage)?.bakeMs ?? 0) + overdueMs(context)
  return wakeup.reached(run.heldSinceMs + holdMs) ? { kind: 'required-measurements' } : null
}

function withdrawalReason({ input }: RolloutContext, nodes: readonly Reporter[]): Wait | null {
  return nodes.length === 0 ? null : { kind: 'cannot-run', nodes: namedNodes(input, nodes) }
}

function overdueReason(context: RolloutContext, nodes: readonly Reporter[]): Wait | null {
  const { input, wakeup } = context
  const isOverdue = ({ receivedMs }: Reporter) => wakeup.reached(receivedMs + overdueMs(context))
  if (nodes.length === 0 || !nodes.every(isOverdue)) return null
  return { kind: 'overdue', nodes: namedNodes(input, nodes) }
}

/** A node that is gone is not given the time for a repeated analysis. */
function isResultLost(context: RolloutContext, run: Run, node: Reporter): boolean {
  const dueMs = isGone(livenessOf(context, run, node))
    ? reportDueMs(context, checkpoint.success)
    : overdueMs(context)
  return context.wakeup.reached(node.receivedMs + dueMs)
}

/** The time after its enrolment by which a node has a result, even after a repeated analysis. */
function overdueMs(context: RolloutContext): number {
  return (
    reportDueMs(context, checkpoint.closing) +
    2 * analysisSettings(context.facts.rollout.policy).extendedMs
  )
}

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
    run.phase === 'hold' && (run.staged.held || isSilent() || nodesWithFindings(context).length > 0)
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
