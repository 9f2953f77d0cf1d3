import { PPM } from '../../base/units.ts'
import { toE } from '../../evidence/fixed-point.ts'
import { evaluateGate } from '../gate/evaluate.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import type { RolloutContext } from '../progress/context.ts'
import { NextWakeup } from '../state/wakeup.ts'
import { awaitedText, findAwaited } from '../stages/blocked-rollout.ts'
import { channelMembers } from '../state/channel-members.ts'
import { isRejection } from '../state/failure-text.ts'
import { smallReasons } from '../stages/small-plan.ts'
import { hasSucceeded, smallPlanProgress } from '../progress/small-plan-progress.ts'
import { reasonsToHold, reasonsToWait } from '../stages/hold-reasons.ts'
import { stallReason } from '../stages/stall.ts'
import type { RolloutView } from '../state/decision.ts'
import type { DecideInput } from '../state/input.ts'
import { isUnderWay, type Run } from '../state/memory.ts'
import { intermittentProgress } from '../outcome/intermittent-progress.ts'
import { awaitsSigners, holdRemedy } from '../stages/open-hold.ts'
import { rulesOf } from '../../evidence/modes.ts'
import { hasFailedShadows } from '../stages/shadow-phase.ts'
import { exposureReasons } from '../progress/exposure.ts'
import { findObstacle } from './obstacle.ts'
import { resourceHolders } from '../progress/resource-hold.ts'
import { intermittentRemedy } from '../stages/intermittent-plan.ts'

/** Summarizes the live or most recent rollout for `status` and `watch`. */
export function buildRolloutView(
  input: DecideInput,
  live: ReleaseFacts | null,
  queued: readonly ReleaseFacts[]
): RolloutView {
  const members = (
    live === null ? input.pool.members(input.nowMs) : channelMembers(input, live.rollout)
  ).length
  const stored = live === null ? undefined : input.memory.runs[live.hex]
  if (live === null || stored === undefined) return { ...emptyView, members }
  const isOver = stored.phase === 'halted' || stored.phase === 'completed'
  const run: Run =
    (live.aborted || live.superseded) && !isOver ? { ...stored, phase: 'ended' } : stored
  const { rollout } = live
  const aggregate = input.pool.aggregate(live.hex)
  const { progress } = rollout.rules
  const small = progress === 'by-node'
  const context = { input, facts: live, wakeup: new NextWakeup(input.nowMs) }
  const stall = stallReason(context, run)
  const good = small
    ? input.pool.reporters(live.hex).filter(hasSucceeded).length
    : progress === 'by-reports'
      ? intermittentProgress(input, live).passed
      : aggregate.done - aggregate.failed
  const rejections =
    small && aggregate.failed > 0 ? input.pool.reporters(live.hex).filter(isRejection).length : 0
  return {
    release: live.id,
    resume: run.resume,
    phase: stall === null ? run.phase : 'stalled',
    stage: run.stage,
    stages: rollout.stagePlan.list.length,
    widthPpm: small
      ? Math.min(PPM, Math.floor((aggregate.n * PPM) / Math.max(1, rollout.policy.plan.members)))
      : (rollout.stagePlan.list[run.stage - 1]?.reachPpm ?? 0),
    small,
    canaries: aggregate.n,
    controls: aggregate.baselineEnrolled,
    failures: aggregate.failed,
    ...(rejections > 0 && { rejections: Math.min(rejections, aggregate.failed) }),
    controlsFailed: aggregate.blocks.reduce((sum, { y }) => sum + y, 0),
    good,
    unmeasured: Math.max(0, good - aggregate.measured - aggregate.held),
    members,
    e: toE(evaluateGate(aggregate, rollout).crashLg),
    reading: input.pool.verdicts(live.hex),
    ...explanation(context, run, stall),
    queued: queued.map(({ id }) => id)
  }
}

type Explanation = Pick<
  RolloutView,
  | 'reasons'
  | 'remedy'
  | 'obstacle'
  | 'hasResourceHold'
  | 'needsSigners'
  | 'awaited'
  | 'awaitedNodes'
>

/** Why the rollout does not advance, and what ends that. */
function explanation(context: RolloutContext, run: Run, stall: string | null): Explanation {
  const isBlocked = needsSigners(context, run)
  const causes = [...blockingReasons(context, run), ...exposureReasons(context, run)]
  const isByReports = rulesOf(context).progress === 'by-reports'
  const hasQueue = isBlocked && rulesOf(context).progress === 'by-node'
  const queue = hasQueue ? smallPlanProgress(context, run) : null
  const added = isBlocked && !isByReports ? [holdRemedy(context, run.stage, queue)] : []
  // A plan that advances by reports has the remedy within its reason.
  const [remedy = null] = isByReports && causes.length > 0 ? [intermittentRemedy(context)] : added
  const own = [...causes, ...added]
  const reasons = stall === null ? own : [...new Set([stall, ...own])]
  const awaited = findAwaited(context, run)
  const obstacle = findObstacle(context, run, isBlocked || remedy !== null)
  const { progress, holdsOnResourceUse } = rulesOf(context)
  const quotesHold = progress === 'by-node' || holdsOnResourceUse
  return {
    reasons,
    ...(remedy !== null && { remedy }),
    ...(obstacle !== null && { obstacle }),
    ...(quotesHold && resourceHolders(context).length > 0 && { hasResourceHold: true }),
    ...(isBlocked && { needsSigners: true }),
    awaited: awaitedText(awaited),
    ...(awaited !== null && typeof awaited !== 'string' && { awaitedNodes: awaited })
  }
}

/** Whether failures keep the next node of an open network from starting. */
function needsSigners(context: RolloutContext, run: Run): boolean {
  if (!isUnderWay(run) || !awaitsSigners(context)) return false
  if (run.phase === 'shadow') return hasFailedShadows(context)
  if (run.phase !== 'filling') return run.phase === 'hold' || run.phase === 'stalled'
  // A node that lies may never report its retry.
  const isQueue = rulesOf(context).progress === 'by-node'
  return isQueue ? smallPlanProgress(context, run).retrying.length > 0 : run.staged.solo
}

function blockingReasons(context: RolloutContext, run: Run): readonly string[] {
  if (rulesOf(context).progress === 'by-node') return smallReasons(context, run)
  const hard = reasonsToHold(context, run)
  const isWaiting = run.phase === 'hold' || run.phase === 'stalled'
  return isWaiting ? [...hard, ...reasonsToWait(context, run)] : hard
}

export const emptyView: RolloutView = {
  release: null,
  resume: 0,
  phase: 'none',
  stage: 0,
  stages: 0,
  widthPpm: 0,
  small: false,
  canaries: 0,
  controls: 0,
  failures: 0,
  controlsFailed: 0,
  good: 0,
  members: 0,
  e: 1,
  reading: { tag: 'none', voters: 0 },
  reasons: [],
  queued: []
}
