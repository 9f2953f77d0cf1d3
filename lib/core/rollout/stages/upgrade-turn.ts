/** Determines whether it is this node's turn to upgrade in a live rollout. */
import { toHex, type Bytes } from '../../base/bytes.ts'
import { PPM } from '../../base/units.ts'
import { jitterDraw, type U64 } from '../../evidence/draws.ts'
import type { Aggregate } from '../../evidence/reports/aggregator.ts'
import { immediateTimes } from '../plan/immediate-plan.ts'
import { earlyStageOf } from './broken-first.ts'
import { awaitsOtherCanary } from './replaced-canary.ts'
import { isSoloTurn } from './solo-canary.ts'
import {
  checkpointMs,
  stageByWeight,
  type RolloutContext,
  type RolloutPosition,
  canariesOf,
  isActive,
  turnMs
} from '../progress/context.ts'
import {
  describeQuietPeriod,
  isReportNeeded,
  isInQuietPeriod,
  effectiveStartMs
} from './returning-node.ts'
import { armText } from '../reporting/baseline-restart.ts'
import { describeAwaited } from './blocked-rollout.ts'
import { describeMirrorWait } from '../progress/mirror-only.ts'
import { haveTurnsPassed } from '../progress/presence.ts'
import { isSmallPlanTurn, smallReasons } from './small-plan.ts'
import { smallPlanProgress } from '../progress/small-plan-progress.ts'
import { evidenceToHold } from './hold-reasons.ts'
import type { Run } from '../state/memory.ts'
import { withdrawal } from '../../evidence/reports/reporter.ts'
import { cached } from '../../base/once.ts'
import { includesId } from '../state/input.ts'
import { checkpoint } from '../../evidence/reports/checkpoints.ts'
import { isImmediateTurn } from './immediate.ts'
import { intermittentPlace } from './intermittent-plan.ts'
import { suspectedHarm, undoesOutage } from '../progress/failing-member.ts'
import { populationOf } from '../../evidence/stage-plan.ts'
import { hasMembers } from '../state/channel-members.ts'
import { renewedFailures } from './open-hold.ts'

/** It is the node's turn when the first three fields are true. */
export interface Turn {
  /** The rollout has reached the node's stage, or its position in the queue. */
  readonly isAdmitted: boolean
  /** No other node is the solo canary. */
  readonly isSoloWaitOver: boolean
  readonly isJitterOver: boolean
  /** The explanation for `why`. Lazy, because it is rarely read. */
  readonly text: () => string
  /** The reason for a delay beyond the normal jitter, if any. */
  readonly delay?: string
  /** The node upgrades in its assigned stage, so its reports count. */
  readonly isCounted: boolean
  /** The node may upgrade despite a hold, to provide the evidence that resolves it. */
  readonly isAllowedUnderHold: boolean
  /** The release replaces a failing app out of turn. The node does not enrol, and keeps its place. */
  readonly isRepair?: boolean
  /** The node is broken, and so upgrades before its own stage. It is no baseline node. */
  readonly isEarly?: boolean
}

export const manualText = 'applied manually, out of turn; its reports are not counted'

/** The turn of a node that installs outside the stages, and so does not report. */
export function uncountedTurn(text: string, isJitterOver: boolean): Turn {
  return {
    isAdmitted: true,
    isSoloWaitOver: true,
    isJitterOver,
    text: () => text,
    isCounted: false,
    isAllowedUnderHold: false
  }
}

export function evaluateTurn(context: RolloutContext, run: Run, position: RolloutPosition): Turn {
  const { input, facts } = context
  if (includesId(facts.id, input.self.appliedNow))
    return { ...uncountedTurn(manualText, true), isAllowedUnderHold: true }
  if (undoesOutage(context, run))
    return {
      ...uncountedTurn('its group is down, so a rollback needs no turn', true),
      isRepair: true
    }
  const harm = suspectedHarm(context, run)
  if (harm !== null) return { ...uncountedTurn(harm, true), isAdmitted: false }
  // The nodes whose turn it is wait for this one, and the release may be its fix.
  if (input.node.blocksGroup === true && isActive(run))
    return { ...uncountedTurn('its app is failing, and others wait for it', true), isRepair: true }
  const turn = turns[facts.rollout.rules.turnBy](context, run, position)
  // Only another attempt can lift the node's own hold, and it exposes no further node.
  return run.enrolments.some(({ mark }) => mark === 'held')
    ? { ...turn, isAllowedUnderHold: true }
    : turn
}

const turns = { stage: stagedTurn, queue: smallTurn, place: intermittentTurn, half: immediateTurn }

function intermittentTurn(context: RolloutContext, run: Run, position: RolloutPosition): Turn {
  const { isAdmitted, isConfirmed, text } = intermittentPlace(context, run, position)
  return {
    isAdmitted,
    text,
    isSoloWaitOver: true,
    isJitterOver: isConfirmed,
    delay: 'confirming its place with peers',
    isCounted: true,
    // A second attempt exposes nobody new, and may end the hold.
    isAllowedUnderHold: run.failedTries > 0
  }
}

function smallTurn(context: RolloutContext, run: Run): Turn {
  const base = {
    isSoloWaitOver: true,
    isJitterOver: true,
    isCounted: !run.isCatchingUp,
    isAllowedUnderHold: false
  }
  const enrolment = run.enrolments.find(({ arm }) => arm === 'canary')
  if (run.failedTries > 0 && run.failedMs !== null) {
    const delayMs = Math.min(
      checkpointMs(context, checkpoint.first),
      context.facts.rollout.rules.retriesSoon ? immediateTimes.retryMs : Infinity
    )
    const { rollout, widenedMs } = context.facts
    const isOverruled = rollout.rules.admitsEveryNode && widenedMs >= run.failedMs
    const isOver = isOverruled || context.wakeup.reached(run.failedMs + delayMs)
    const isAdmitted = isOver && run.phase === 'filling' && !awaitsOtherCanary(context, run)
    return {
      ...base,
      isAdmitted,
      text: () => (isAdmitted ? 'its turn to retry' : 'waiting to retry')
    }
  }
  const hasRunRelease = enrolment?.mark !== undefined
  // A node that withdrew because of its host queues again. A marked report can have the same
  // number.
  const hasWithdrawn =
    enrolment?.isReporter === true && enrolment.seq === withdrawal.seq && !hasRunRelease
  if (enrolment !== undefined && !hasWithdrawn) {
    // A second attempt exposes no further node, and its result may be what a hold waits for.
    const isAdmitted = run.phase === 'filling' || (run.phase === 'hold' && hasRunRelease)
    if (isAdmitted && awaitsOtherCanary(context, run))
      return { ...base, isAdmitted: false, text: () => 'waiting for the result of another canary' }
    return { ...base, isAdmitted, text: () => "it is this node's turn" }
  }
  if (run.phase === 'waiting')
    return {
      ...base,
      isAdmitted: false,
      text: () =>
        describeMirrorWait(context.input, context.facts, run) ??
        withAwaited(context, run, 'syncing with the fleet')
    }
  const progress = smallPlanProgress(context, run)
  const ownKey = toHex(context.input.self.nodeKey)
  const index = progress.waiting.findIndex(({ hex }) => hex === ownKey)
  const text = (): string => {
    const { free, failed, inFlight, retrying, good } = progress
    if (run.phase !== 'filling' && failed.length > 0) return smallReasons(context, run).join('; ')
    if (index < 0) return describeUnqueued(context)
    if (index < free && (run.phase !== 'hold' || run.suspension))
      return 'next in order, confirming with peers'
    const counts = `${inFlight.length + retrying.length} upgrading, ${good.length} succeeded`
    return withAwaited(context, run, `${index} ahead in the queue, ${counts}`)
  }
  return { ...base, isAdmitted: isSmallPlanTurn(context, run), text }
}

function describeUnqueued({ input, facts }: RolloutContext): string {
  if (!input.self.member) return 'this node has no invite, so it upgrades after the members'
  return facts.rollout.excluded.has(toHex(input.self.nodeKey))
    ? 'the signers have excluded its reports, so it upgrades after the other nodes'
    : 'this node is not in the census yet'
}

function withAwaited(context: RolloutContext, run: Run, text: string): string {
  const awaited = describeAwaited(context, run)
  return awaited === null ? text : `${text}; ${awaited}`
}

function isDelayed(context: RolloutContext, run: Run): boolean {
  if (run.phase === 'filling') return haveTurnsPassed(context, run)
  return run.phase === 'hold' || run.phase === 'stalled'
}

/**
 * A follower's failure warns nobody, so it stays one stage behind the members, and never goes before
 * one of them has passed. A stage that the signers open by hand includes its followers.
 */
function followerTurn(context: RolloutContext, run: Run, { stage }: RolloutPosition): Turn {
  const { input, facts, wakeup } = context
  const { done, failed } = input.pool.aggregate(facts.hex)
  const reached = Math.max(
    done > failed ? run.stage - 1 : 0,
    Math.min(run.stage, facts.widenTo > 1 ? facts.widenTo : 0)
  )
  const isAdmitted = isActive(run) && stage !== null && stage <= reached
  const text =
    describeMirrorWait(input, facts, run) ??
    `this node has no invite, so it upgrades after the members${stage === null ? '' : ` of stage ${stage}`}`
  const isJitterOver = isAdmitted && wakeup.reached(turnMs(context, run.stage, run.startMs))
  return { ...uncountedTurn(text, isJitterOver), isAdmitted, isSoloWaitOver: !run.staged.solo }
}

function stagedTurn(context: RolloutContext, run: Run, position: RolloutPosition): Turn {
  const early = earlyStageOf(context, run, position)
  // Staying on a release that this one fixes is no safer.
  if (
    position.member === null &&
    populationOf(position.stratum) === 0 &&
    hasMembers(context.input, context.facts.rollout)
  )
    return followerTurn(context, run, { ...position, stage: early ?? position.stage })
  const { stage } = position
  if (early !== null && early <= run.stage && (stage ?? Infinity) >= run.stage && isActive(run))
    return earlyTurn(context, run, position, early)
  const text = () =>
    describeMirrorWait(context.input, context.facts, run) ??
    (isDelayed(context, run)
      ? withAwaited(context, run, positionText(context, run, position))
      : positionText(context, run, position))
  const isAdmitted = isActive(run) && stage !== null && stage <= run.stage
  // Jitter applies only in the node's own stage or the one its weight allows, not to late nodes.
  const isOwn = stage === run.stage
  const hasJitter = isOwn || stageByWeight(context) === run.stage
  // A node back from a long absence may have to postpone its turn.
  const isLater = isAdmitted && isOwn && effectiveStartMs(context, run) > run.startMs
  const waits = isLater && isReportNeeded(context, run, position)
  const opened = waits ? { ...run, startMs: effectiveStartMs(context, run) } : run
  const isJitterOver =
    isAdmitted && (!hasJitter || context.wakeup.reached(turnMs(context, run.stage, opened.startMs)))
  const isSoloWaitOver = !run.staged.solo || isSoloTurn(context, run, position)
  const isCounted = isOwn && !run.isCatchingUp && !isInQuietPeriod(context, run)
  const isAllowedUnderHold = isCounted && isJitterOver && mayUpgradeUnderHold(context, run)
  const turn = { isAdmitted, isSoloWaitOver, isJitterOver, text, isCounted, isAllowedUnderHold }
  const delay = waits ? describeQuietPeriod(context, run) : null
  return delay === null ? turn : { ...turn, delay }
}

/** The turn of a broken node whose `early` stage has opened. */
function earlyTurn(
  context: RolloutContext,
  run: Run,
  position: RolloutPosition,
  early: number
): Turn {
  const isFirst = run.staged.awaitsBroken === true
  const hasBegun = run.enrolments.some(({ arm }) => arm === 'canary')
  const hasJitter = early === run.stage && !isFirst && !hasBegun
  const isJitterOver = !hasJitter || context.wakeup.reached(turnMs(context, early, run.startMs))
  const isCounted = position.stage !== null && !run.isCatchingUp && !isInQuietPeriod(context, run)
  const isOwn = position.stage === run.stage && isCounted && isJitterOver
  return {
    isAdmitted: true,
    isSoloWaitOver: !run.staged.solo || isSoloTurn(context, run, position),
    isJitterOver,
    text: () => 'a stopped release has left this node broken, so it is among the first',
    isCounted,
    isAllowedUnderHold: isFirst || hasBegun || (isOwn && mayUpgradeUnderHold(context, run)),
    isEarly: true
  }
}

/** Each node reports in its own stage, although the rollout has jumped to the last. */
function immediateTurn(context: RolloutContext, run: Run, position: RolloutPosition): Turn {
  const { stage, u } = position
  const isAdmitted = isActive(run) && stage !== null
  const isJitterOver = isAdmitted && isImmediateTurn(context, run, u)
  const isCounted = isAdmitted && !run.isCatchingUp && !isInQuietPeriod(context, run)
  return {
    isAdmitted,
    isSoloWaitOver: !run.staged.solo || isSoloTurn(context, run, position),
    isJitterOver,
    text: () => (stage === null ? 'upgrades after all other nodes' : 'every node upgrades now'),
    isCounted,
    isAllowedUnderHold: isCounted && isJitterOver && mayUpgradeUnderHold(context, run)
  }
}

function positionText(context: RolloutContext, run: Run, { stage, u }: RolloutPosition): string {
  const share = Number((u * 1_000n) >> 64n) / 10
  const reach = (context.facts.rollout.stagePlan.list[run.stage - 1]?.reachPpm ?? 0) / (PPM / 100)
  const where =
    stage === null
      ? `position ${share.toFixed(1)} %, kept as baseline until the last bake ends`
      : `position ${share.toFixed(1)} %, stage ${stage}; ` +
        `stage ${run.stage} reaches ${reach.toFixed(1)} %`
  const quietPeriod = describeQuietPeriod(context, run)
  return `${where}${armText(context, run)}${quietPeriod === null ? '' : `; ${quietPeriod}`}`
}

/**
 * Two early failures cause a hold, which could never halt or clear without more evidence. So nodes
 * keep upgrading one at a time in jitter order, each after the previous report is due, up to the
 * stage's number of reporters.
 */
function mayUpgradeUnderHold(context: RolloutContext, run: Run): boolean {
  const { input, facts, wakeup } = context
  const { rollout } = facts
  const planned = rollout.stagePlan.list[run.stage - 1]
  const aggregate = input.pool.aggregate(facts.hex)
  if (planned === undefined || evidenceToHold(context, run).length === 0) return false
  if (!input.self.member || renewedFailures(context).length > 0) return false
  // After a brake or pause, continue only once the evidence has cleared.
  if ((run.lapsedMs ?? null) !== null) return false
  const maxCanaries =
    run.staged.reservesActive === true ? planned.maxCanariesOnHold : planned.maxCanaries
  if ((aggregate.stages[run.stage]?.canaries ?? 0) >= maxCanaries) return false
  if (run.enrolments.some(({ arm, stage }) => arm === 'canary' && stage === run.stage)) return true
  const last = lastSwitched(context, run.stage)
  if (last === null) return true
  const openMs = last.receivedMs + checkpointMs(context, checkpoint.first)
  if (!wakeup.reached(openMs)) return false
  const { settleMs } = rollout.policy.gate
  // The eligible range doubles every `settle`, because the next nodes may be offline.
  const arm = Math.max(1, Math.floor((rollout.stagePlan.nodes * planned.widthPpm) / PPM))
  const behind = delayOf(context, run.stage, input.self.nodeKey) - last.delay
  let ticks = 0
  while (ticks < 64 && ((1n << 64n) << BigInt(ticks)) / BigInt(arm) < behind) ticks++
  return wakeup.reached(openMs + ticks * settleMs)
}

interface Switched {
  readonly receivedMs: number
  readonly delay: U64
}

/** The latest enrolment time and the largest jitter draw among a stage's canaries. */
function lastSwitched(context: RolloutContext, stage: number): Switched | null {
  const aggregate = context.input.pool.aggregate(context.facts.hex)
  const byStage = cached(cache, aggregate, () => new Map())
  return cached(byStage, stage, () => {
    const canaries = canariesOf(context).filter((reporter) => reporter.stage === stage)
    if (canaries.length === 0) return null
    const delays = canaries.map(({ key }) => delayOf(context, stage, key))
    return {
      receivedMs: Math.max(...canaries.map(({ receivedMs }) => receivedMs)),
      delay: delays.reduce((a, b) => (a > b ? a : b))
    }
  })
}

const cache = new WeakMap<Aggregate, Map<number, Switched | null>>()

function delayOf({ facts }: RolloutContext, stage: number, nodeKey: Bytes): U64 {
  return jitterDraw({ draw: facts.rollout.draw, stage, nodeKey })
}
