/** The state machine of plan `small`, in which nodes upgrade in rank order without controls. */
import { unreachable } from '../../base/assert.ts'
import { toHex } from '../../base/bytes.ts'
import { jitterDraw } from '../../evidence/draws.ts'
import type { CensusMember } from '../../evidence/census/census-set.ts'
import type { Reporter } from '../../evidence/reports/reporter.ts'
import { smallWidth } from '../plan/validate-policy.ts'
import { updateQueue } from './small-plan-queue.ts'
import { applySuspension } from './suspension.ts'
import { isFirstInstallMember, newerReleasePrefixes, upgradeOrder } from './small-plan-order.ts'
import {
  checkpointMs,
  isCovered,
  isSettled,
  suspensionReason,
  type RolloutContext
} from './context.ts'
import type { Run } from '../decide/memory.ts'

/** The progress of a small plan, recomputed at each step. */
export interface SmallPlanProgress {
  /** Members without an enrolment, next first. */
  readonly waiting: readonly CensusMember[]
  readonly good: number
  readonly inFlight: number
  /** Failed attempts across the whole rollout. */
  readonly tries: number
  /** Nodes that missed their report deadline. One is skipped; two hold the rollout. */
  readonly silent: number
  readonly retrying: boolean
  /** How many waiting nodes may start now. */
  readonly free: number
  readonly members: number
}

/** Computes the progress from the members and their reports. */
export function smallPlanProgress(context: RolloutContext, run: Run): SmallPlanProgress {
  const { input, facts } = context
  const { rollout } = facts
  const prefix = facts.hex.slice(0, 16)
  const reporters = new Map(
    input.pool.reporters(facts.hex).map((reporter) => [reporter.hex, reporter])
  )
  const order = upgradeOrder(context, input.pool.members(input.nowMs))
  const newer = newerReleasePrefixes(context)
  const waiting = order.filter(
    (member) =>
      !reporters.has(member.hex) &&
      member.running !== prefix &&
      !newer.has(member.running) &&
      !isFirstInstallMember(member, prefix) &&
      !rollout.excluded.has(member.hex) &&
      input.pool.seatOf(member.key) !== null
  )
  let good = 0
  let inFlight = 0
  let tries = 0
  let silent = 0
  let retrying = false
  for (const reporter of reporters.values()) {
    tries += reporter.live.tries
    if (reporter.conflict || reporter.live.result === 'fail') continue
    if (hasSucceeded(reporter)) {
      good++
      continue
    }
    if (context.wakeup.reached(deadlineMs(context, run, reporter))) {
      silent++
      continue
    }
    inFlight++
    if (reporter.live.tries > 0) retrying = true
  }
  const width = run.doubled ? 1 : smallWidth(good, rollout.policy.plan.members)
  const free = retrying ? 0 : Math.max(0, width - inFlight)
  const last = waiting
    .filter(({ hex }) => run.late.includes(hex))
    .toSorted((a, b) => run.late.indexOf(a.hex) - run.late.indexOf(b.hex))
  const ordered = [...waiting.filter(({ hex }) => !run.late.includes(hex)), ...last]
  const members = order.length
  return { waiting: ordered, good, inFlight, tries, silent, retrying, free, members }
}

/** One pure transition. The caller repeats it until the run stops changing. */
export function stepSmall(context: RolloutContext, run: Run): Run {
  switch (run.phase) {
    case 'waiting':
      return leaveWaiting(context, run)
    case 'filling':
    case 'hold':
      return stepActive(context, applySuspension(context, run))
    case 'pending-halt':
      return confirmHalt(context, run)
    case 'stalled':
      if (context.facts.widenTo > 0) return { ...run, phase: 'filling', doubled: true }
      if (run.crossedMs === null && mustHalt(context, smallPlanProgress(context, run)))
        return beginHalt(context, run)
      return isOpenWaitOver(context, run) ? proceedIndependently(context, run) : run
    case 'shadow':
    case 'baking':
    case 'halted':
    case 'completed':
    case 'ended':
      return run
    default:
      return unreachable(run.phase)
  }
}

/** The reasons why no node may start even though there is capacity. */
export function smallReasons(
  context: RolloutContext,
  progress: SmallPlanProgress
): readonly string[] {
  const suspension = suspensionReason(context)
  const reasons = suspension === null ? [] : [suspension]
  if (progress.silent > 1)
    reasons.push(`${progress.silent} nodes switched and did not report in time`)
  if (progress.retrying) reasons.push('a failed node is waiting to retry')
  return reasons
}

/** Whether this node may upgrade: it must still be next after two anti-entropy rounds. */
export function isSmallPlanTurn(context: RolloutContext, run: Run): boolean {
  const { input, facts, wakeup } = context
  if (run.phase !== 'filling' || run.nextMs === null || suspensionReason(context) !== null)
    return false
  // After a brake ends, wait a full bake, which in a small plan lasts until checkpoint 1.
  const lapsedMs = run.lapsedMs ?? null
  if (lapsedMs !== null && !wakeup.reached(lapsedMs + checkpointMs(context, 1))) return false
  const { settleMs } = facts.rollout.policy.gate
  return (
    wakeup.reached(run.nextMs + settleMs) && isSettled(context, run.nextMs) && input.self.member
  )
}

function leaveWaiting(context: RolloutContext, run: Run): Run {
  const { input, facts, wakeup } = context
  const { policy } = facts.rollout
  if (suspensionReason(context) !== null || !isSettled(context, run.seenMs)) return run
  if (policy.time.startAtMs > 0 && !wakeup.reached(policy.time.startAtMs)) return run
  return { ...run, phase: 'filling', stage: 1, startMs: input.nowMs }
}

function stepActive(context: RolloutContext, run: Run): Run {
  const { input, wakeup } = context
  const { nowMs } = input
  const progress = smallPlanProgress(context, run)
  if (mustHalt(context, progress)) return beginHalt(context, run)
  if (isCompleted(context, progress)) return { ...run, phase: 'completed' }
  if (!run.stood && isOpenWaitOver(context, run)) return proceedIndependently(context, run)
  const isSilent = progress.silent > (run.doubled ? progress.members : 1)
  if (run.stood || isSilent || progress.tries >= 2) {
    // Suspended time does not count towards the hold.
    const since = run.stood ? null : (run.heldSinceMs ?? nowMs)
    const onHold: Run =
      run.phase === 'hold' && run.heldSinceMs === since && run.nextMs === null
        ? run
        : { ...run, phase: 'hold', heldSinceMs: since, nextMs: null }
    if (since === null || progress.silent < 2) return onHold
    if (!wakeup.reached(since + 4 * checkpointMs(context, 1))) return onHold
    // Without failures, continue one node at a time with doubled deadlines. Otherwise stall.
    return progress.tries === 0
      ? { ...onHold, phase: 'filling', doubled: true, heldSinceMs: null }
      : { ...onHold, phase: 'stalled' }
  }
  const open: Run = run.phase === 'hold' ? { ...run, phase: 'filling', heldSinceMs: null } : run
  if (
    progress.waiting.length === 0 &&
    progress.inFlight === 0 &&
    progress.tries > 0 &&
    hasFailed(context)
  ) {
    return { ...open, phase: 'stalled', nextMs: null }
  }
  return updateQueue(context, open, progress)
}

/** Two failed attempts on any nodes halt the rollout, however many nodes succeeded. */
function mustHalt({ input }: RolloutContext, { tries }: SmallPlanProgress): boolean {
  return tries >= 2 && !input.pool.isOpen
}

/**
 * Also entered once from `stalled`: upgraded nodes may fail after the stall, and only a halt rolls
 * back the others.
 */
function beginHalt({ input }: RolloutContext, run: Run): Run {
  return { ...run, phase: 'pending-halt', crossedMs: input.nowMs, nextMs: null }
}

/**
 * With open membership anyone can create keys, so reports or silence delay a node for at most
 * `openHold` in total. It then upgrades after its own drawn delay, using local checks (S61).
 */
function isOpenWaitOver(
  { input, facts, wakeup }: RolloutContext,
  { startMs, stage }: Run
): boolean {
  if (!input.pool.isOpen || stage === 0) return false
  const { lottery, policy } = facts.rollout
  const turnMs = (policy.gate.checkpointsMs[1] ?? 0) * policy.plan.members
  const u = jitterDraw({ lottery, stage, nodeKey: input.self.nodeKey })
  const drawnMs = Number((BigInt(turnMs) * u) >> 64n)
  return wakeup.reached(startMs + policy.gate.openHoldMs + drawnMs)
}

function proceedIndependently({ input }: RolloutContext, run: Run): Run {
  if (run.phase === 'filling' && run.nextMs !== null) return run
  return { ...run, phase: 'filling', heldSinceMs: null, nextMs: run.nextMs ?? input.nowMs }
}

/** Complete when all live members succeeded and the last one has reached checkpoint 2. */
function isCompleted(context: RolloutContext, progress: SmallPlanProgress): boolean {
  const { input, facts, wakeup } = context
  if (progress.good === 0 || progress.inFlight > 0 || progress.retrying) return false
  // Nodes held by their operators must not block the channel forever.
  if (progress.waiting.some((member) => !member.heldBack)) return false
  // A live node that never reports blocks the channel only until the last checkpoint.
  const reporters = input.pool.reporters(facts.hex).filter((reporter) => {
    const hasResult = hasSucceeded(reporter) || reporter.live.result === 'fail'
    return (
      !reporter.conflict &&
      (hasResult || !wakeup.reached(reporter.receivedMs + checkpointMs(context, 4)))
    )
  })
  const live = new Set(input.pool.members(input.nowMs).map(({ hex }) => hex))
  // A node that has just returned counts as waiting, even before its own census appears.
  if (input.self.member && !live.has(toHex(input.self.nodeKey))) return false
  if (reporters.some((reporter) => live.has(reporter.hex) && !hasSucceeded(reporter))) return false
  const last = reporters.reduce((latest, reporter) => Math.max(latest, reporter.receivedMs), 0)
  if (!reporters.every((reporter) => reporter.receivedMs < last || reporter.live.seq >= 3))
    return false
  // A node that has just started knows only itself, so require synced evidence.
  return isSettled(context, last)
}

function hasFailed({ input, facts }: RolloutContext): boolean {
  return input.pool.reporters(facts.hex).some(({ live }) => live.result === 'fail')
}

function confirmHalt(context: RolloutContext, run: Run): Run {
  const { input, facts, wakeup } = context
  const crossedMs = run.crossedMs ?? input.nowMs
  if (smallPlanProgress(context, run).tries < 2) {
    return { ...run, phase: 'hold', crossedMs: null, heldSinceMs: input.nowMs }
  }
  const { settleMs } = facts.rollout.policy.gate
  const isOver = wakeup.reached(crossedMs + settleMs)
  if (isOver && isSettled(context, crossedMs) && isCovered(context, run)) {
    return { ...run, phase: 'halted' }
  }
  const timeoutMs = Math.max(checkpointMs(context, 1), 4 * settleMs)
  return wakeup.reached(crossedMs + timeoutMs) ? { ...run, phase: 'stalled' } : run
}

/** Success is an `ok` at checkpoint 1 or later. Checkpoint 0 only announces a retry. */
export function hasSucceeded({ live, conflict }: Reporter): boolean {
  return !conflict && live.result === 'ok' && live.seq >= 2
}

function deadlineMs(context: RolloutContext, run: Run, { receivedMs, live }: Reporter): number {
  const { time } = context.facts.rollout.policy
  const graceMs = time.reportMs + time.migrateMs + time.startMs + time.shadowMs
  const retryMs = live.tries > 0 ? checkpointMs(context, 0) + checkpointMs(context, 1) + graceMs : 0
  return receivedMs + (checkpointMs(context, 1) + graceMs) * (run.doubled ? 2 : 1) + retryMs
}
