/** Describes an open rollout, and a release that is queued behind one, for `status`. */
import { toHex } from '../../base/bytes.ts'
import { formatTimeSpan } from '../../base/quantities.ts'
import { PPM } from '../../base/units.ts'
import { toE } from '../../evidence/fixed-point.ts'
import { networkRules, planRules, rulesOf } from '../../evidence/modes.ts'
import { hasSucceeded } from '../../evidence/reports/reporter.ts'
import { widensOf } from '../../trust/queries/release-permission.ts'
import type { KnownRelease } from '../../trust/state/known-statement.ts'
import { toShortZ32 } from '../../trust/z32.ts'
import type { AuthorityCheckInput } from '../approval/authority-checks.ts'
import { evaluateGate } from '../gate/evaluate.ts'
import { intermittentProgress } from '../outcome/intermittent-progress.ts'
import { ampleTraffic, minPlanDurationMs, stepDurationsMs } from '../plan/duration.ts'
import { findSuspension, stageAt, type RolloutContext } from '../progress/context.ts'
import { exposureWait } from '../progress/exposure.ts'
import { findingWait } from '../progress/findings.ts'
import { smallPlanProgress } from '../progress/small-plan-progress.ts'
import { lostCanaries } from '../stages/halt.ts'
import { blockingEvidence, missingEvidence } from '../stages/blocks.ts'
import { intermittentBlock } from '../stages/intermittent-plan.ts'
import { awaitsSigners, waysOutOfBlock } from '../stages/open-block.ts'
import { hasFailedShadows } from '../stages/shadow-phase.ts'
import { smallPlanWaits } from '../stages/small-plan.ts'
import { findAwaited, findStall } from '../stages/stall.ts'
import type { RolloutView } from '../state/decision.ts'
import { isRejection } from '../state/failures.ts'
import { NextWakeup, type DecideInput } from '../state/input.ts'
import { channelMembers, namedNodes } from '../state/members.ts'
import { isUnderWay, type RolloutMemory, type Run } from '../state/memory.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import { describeWait, waitOfKind, type Wait } from '../state/wait.ts'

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
  const { hasStages, isIntermittent } = rollout.rules
  const small = !hasStages
  const context = { input, facts: live, wakeup: new NextWakeup(input.nowMs) }
  const stall = findStall(context, run)
  const good = small
    ? input.pool.reporters(live.hex).filter(hasSucceeded).length
    : isIntermittent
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
    waits: findWaits(context, run, stall),
    next: findAwaited(context, run),
    ...(isLastStep(context, run) && { isLastStep: true }),
    ...(needsSigners(context, run) && { needsSigners: true }),
    queued: queued.map(({ id }) => id)
  }
}

/** All that keeps the rollout from advancing, one of each kind. */
function findWaits(context: RolloutContext, run: Run, stall: Wait | null): readonly Wait[] {
  const waits = [
    stall,
    ...(rulesOf(context).hasStages ? stageWaits(context, run) : smallPlanWaits(context, run)),
    exposureWait(context, run),
    signersWait(context, run)
  ].filter((wait) => wait !== null)
  return waits.filter((wait) => wait.kind === 'over-limit' || waitOfKind(waits, wait.kind) === wait)
}

function stageWaits(context: RolloutContext, run: Run): readonly (Wait | null)[] {
  const { phase, stage } = run
  const isHeld = phase === 'hold' || phase === 'stalled'
  const lost = phase === 'halted' || phase === 'pending-halt' ? lostCanaries(context, run) : []
  const endsIn = rulesOf(context).isIntermittent ? 'baking' : 'hold'
  const needsWiden =
    (phase === 'waiting' || phase === endsIn || phase === 'stalled') &&
    stageAt(context, stage + 1)?.approve === 1 &&
    context.facts.widenTo <= stage
  return [
    findSuspension(context),
    ...blockingEvidence(context, run),
    findingWait(context),
    ...(isHeld ? missingEvidence(context, run) : []),
    lost.length > 0 ? { kind: 'lost', nodes: namedNodes(context.input, lost) } : null,
    needsWiden ? { kind: 'widen', stage: stage + 1 } : null
  ]
}

function signersWait(context: RolloutContext, run: Run): Wait | null {
  const { hasStages, isIntermittent } = rulesOf(context)
  const isHeld = isIntermittent && isUnderWay(run) && intermittentBlock(context).length > 0
  if (!isHeld && !needsSigners(context, run)) return null
  const queue = hasStages ? null : smallPlanProgress(context, run)
  const isRetried = queue !== null && run.phase === 'filling'
  return { kind: 'signers', isRetried, ...waysOutOfBlock(context, queue) }
}

function isLastStep(context: RolloutContext, run: Run): boolean {
  if (rulesOf(context).hasStages || !isUnderWay(run)) return false
  const { required, retrying, good, inFlight } = smallPlanProgress(context, run)
  return required.length + retrying.length === 0 && good.length + inFlight.length > 0
}

/** Whether failures keep the next node of an open network from starting. */
function needsSigners(context: RolloutContext, run: Run): boolean {
  if (!isUnderWay(run) || !awaitsSigners(context)) return false
  if (run.phase === 'shadow') return hasFailedShadows(context)
  if (run.phase !== 'filling') return run.phase === 'hold' || run.phase === 'stalled'
  // A node that lies may never report its retry.
  const isQueue = !rulesOf(context).hasStages
  return isQueue ? smallPlanProgress(context, run).retrying.length > 0 : run.staged.solo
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
  waits: [],
  next: null,
  queued: []
}

type Fleet = Pick<AuthorityCheckInput, 'pool' | 'nowMs' | 'trustState'>

/** Describes the rollout that a newer release is queued behind, and the minimum wait. */
export function describeQueueWait(
  { id, body }: KnownRelease,
  { runs }: RolloutMemory,
  fleet: Fleet,
  awaited: Wait | null = null
): string {
  const name = body.label || toShortZ32(id)
  const run = runs[toHex(id)]
  if (run === undefined) return `queued behind ${name}`
  // A widen skips some of the plan's waits, so their sum is no minimum.
  const isWidened = widensOf(fleet.trustState, id).length > 0
  const leftMs = isWidened ? 0 : minRemainingMs(body.policy, run, fleet)
  const wait = leftMs > 0 ? ` for at least ${formatTimeSpan(leftMs)}` : ''
  return `queued behind ${name}${wait}${awaited === null ? '' : `; ${describeWait(awaited)}`}`
}

/** The minimum remaining time of a rollout: its bake times, excluding the time to fill stages. */
function minRemainingMs(policy: KnownRelease['body']['policy'], run: Run, fleet: Fleet): number {
  const { nowMs } = fleet
  const { startAtMs, endAtMs } = policy.time
  const totalMs = Math.max(0, startAtMs - nowMs) + stagesLeftMs(policy, run, fleet)
  return endAtMs > 0 ? Math.min(totalMs, Math.max(0, endAtMs - nowMs)) : totalMs
}

function stagesLeftMs(
  policy: KnownRelease['body']['policy'],
  run: Run,
  { pool, nowMs }: Fleet
): number {
  const network = networkRules(pool)
  if (!planRules(policy).hasStages)
    return Math.max(0, run.startMs + minPlanDurationMs(policy, network) - nowMs)
  const sinceMs = run.staged.bakeMs ?? nowMs
  const bakes = stepDurationsMs(policy, { traffic: ampleTraffic, network }).slice(
    Math.max(0, run.stage - 1)
  )
  const [first = 0, ...later] = bakes
  return later.reduce((sum, bakeMs) => sum + bakeMs, Math.max(0, sinceMs + first - nowMs))
}
