/**
 * Decides when reports halt a rollout, before or after its completion. A small fleet's queue counts failed
 * attempts to upgrade. A staged plan asks the gate, a statistical comparison of the canaries with baseline
 * nodes on the old version, and counts failures where a stage is too small for that. A subset of the reports
 * can mislead, so a halt is pending until the node has synced with its peers.
 */
import { rulesOf } from '../../evidence/modes.ts'
import { checkpoint } from '../../evidence/reports/checkpoints.ts'
import { hasSucceeded, type Reporter } from '../../evidence/reports/reporter.ts'
import { failedAttempts, isBeyondChance } from '../../grounds/tally.ts'
import { evaluateGate, exceedsEarlierRate, thresholds } from '../gate/evaluate.ts'
import { intermittentProgress } from '../outcome/intermittent-progress.ts'
import { finalVerdictsOf, majorityVerdictOf, watchPeriodMs } from '../outcome/verdicts.ts'
import { defaultPolicy } from '../plan/defaults.ts'
import {
  checkpointMs,
  isCovered,
  isFailFastStage,
  isInformed,
  isSettled,
  stageAt,
  tallyOf,
  type RolloutContext
} from '../progress/context.ts'
import { countOnlineNodes } from '../progress/presence.ts'
import { unacceptedAttempts } from '../state/failures.ts'
import { NextWakeup } from '../state/input.ts'
import { livenessOf } from '../state/members.ts'
import { withSmall, withStaged, type Run } from '../state/memory.ts'
import { hasFailedShadows } from './shadow-phase.ts'
import { hasSoloCanaryFailed } from './solo-canary.ts'

/**
 * The upgraded nodes that vanished. The list is empty if there is no cause for concern: only one
 * node vanished, or as many other nodes vanished too, as in a partition, or more nodes run the
 * release well.
 */
export function lostCanaries(context: RolloutContext, run: Run): readonly Reporter[] {
  const { pool } = context.input
  const { rollout } = context.facts
  if (pool.presence.size === 0) return []
  const hasVanished = (node: Pick<Reporter, 'hex' | 'key'>): boolean =>
    livenessOf(context, run, node) === 'vanished'
  const { canaries } = tallyOf(context)
  const lost = canaries.filter(hasVanished)
  if (lost.length < 2) return []
  const followers = [...pool.presence.values()].filter(({ subject }) => subject === rollout.subject)
  const bystanders = followers.filter(hasVanished).length - lost.length
  const good = canaries.filter((node) => hasSucceeded(node) && !lost.includes(node)).length
  return lost.length - bystanders > Math.max(1, good) ? lost : []
}

/** Whether canary after canary has vanished, and the release has worked nowhere. */
function hasRepeatedSilence(context: RolloutContext, run: Run): boolean {
  return lostCanaries(context, run).length > 0 && tallyOf(context).succeeded.length === 0
}

/** Whether the results call for a halt. In an open network, they only block the rollout. */
export function hasHaltEvidence(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const { hasStages, widensOnPasses, isImmediate } = rulesOf(context)
  if (hasConfirmedFailures(context)) return true
  const { x, n } = input.pool.aggregate(facts.hex)
  if (!hasStages) {
    const attempts = unacceptedAttempts(input, facts)
    // A paced queue allows for unrelated failures on different nodes.
    const isTooMany = widensOnPasses ? isBeyondChance(attempts, n) : attempts >= 2
    return isTooMany || hasRepeatedSilence(context, run)
  }
  // An immediate rollout leaves the gate no baseline.
  if ((isImmediate && isBeyondChance(x, n)) || failsGate(context)) return true
  if (hasSoloCanaryFailed(context, run) || hasRepeatedSilence(context, run)) return true
  return failsFast(context) || hasFailedEverywhere(context, run) || hasFailedShadows(context)
}

function failsGate({ input, facts: { hex, rollout } }: RolloutContext): boolean {
  return evaluateGate(input.pool.aggregate(hex), rollout).haltLg >= thresholds(rollout).halt
}

/**
 * Whether enough nodes failed twice, which rules out chance and outages. In a small plan, one such
 * node suffices. In other plans, one node in a hundred, and at least one, is discounted as a
 * possibly false report.
 */
function hasConfirmedFailures(context: RolloutContext): boolean {
  const { input, facts } = context
  const { haltsAfterCompletion, hasStages } = rulesOf(context)
  if (!haltsAfterCompletion) return false
  const { confirmed, n } = input.pool.aggregate(facts.hex)
  return confirmed > (hasStages ? Math.max(1, Math.floor(n / 100)) : 0)
}

/** In tiny first stages, a second failed attempt halts. In larger ones, the first reporters would decide alone. */
function failsFast(context: RolloutContext): boolean {
  const { policy, stagePlan } = context.facts.rollout
  if (policy.gate.failFast === 'off' || !isFailFastStage(stagePlan, 1)) return false
  const { everFailed } = tallyOf(context)
  return failedAttempts(everFailed.filter(({ stage }) => isFailFastStage(stagePlan, stage))) >= 2
}

/**
 * Whether every node so far has failed, twice in total, and the stage has no other. The draw can
 * leave a first stage with too few nodes for the gate's test, whatever its expected size.
 */
function hasFailedEverywhere(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const { n, failed, stages } = input.pool.aggregate(facts.hex)
  if (facts.rollout.policy.gate.failFast === 'off' || n === 0 || failed < n) return false
  const online = countOnlineNodes(context, run, run.stage)
  if (online === null || (stages[run.stage]?.canaries ?? 0) < online) return false
  return failedAttempts(tallyOf(context).canaries) >= 2
}

/** Returns the run with a pending halt, or null if the results call for none. */
export function beginHalt(context: RolloutContext, run: Run): Run | null {
  const { input, wakeup } = context
  if (!rulesOf(context).trustsReports || !hasHaltEvidence(context, run)) return null
  // Nodes may fail after a stall, or a partition may heal, and only a halt rolls back the others.
  if (run.phase === 'stalled') {
    // New evidence wakes the node anyway, and a stall can last weeks, so poll rarely.
    wakeup.reached(input.nowMs + checkpointMs(context, checkpoint.success))
    if (!isCovered({ ...context, wakeup: new NextWakeup(input.nowMs) }, run)) return null
    // An earlier halt has timed out for lack of a sync.
    if (run.crossedMs !== null && !isSettled(context, run.crossedMs)) return null
  }
  return withSmall({ ...run, phase: 'pending-halt', crossedMs: input.nowMs }, { nextMs: null })
}

/** Ends a pending halt: in a halt, in a block if further reports refute it, or in a stall if they stay away. */
export function confirmHalt(context: RolloutContext, run: Run): Run {
  const { input, facts, wakeup } = context
  const { policy, rules } = facts.rollout
  const crossedMs = run.crossedMs ?? input.nowMs
  if (!hasHaltEvidence(context, run)) {
    if (run.stage === 0) return { ...run, phase: 'shadow', crossedMs: null }
    const held: Run = { ...run, phase: 'hold', crossedMs: null, heldSinceMs: input.nowMs }
    return withStaged(held, { held: rules.hasStages })
  }
  if (isHaltConfirmed(context, run, crossedMs)) return { ...run, phase: 'halted' }
  const stepMs = rules.hasStages
    ? (stageAt(context, run.stage)?.bakeMs ?? 0)
    : checkpointMs(context, checkpoint.success)
  const timeoutMs = Math.max(stepMs, 4 * policy.gate.settleMs)
  return wakeup.reached(crossedMs + timeoutMs) ? { ...run, phase: 'stalled' } : run
}

/**
 * A sync brings all reports of a queue. Time can add to that only in stages, whose baseline goes on
 * reporting, and where silent nodes may return.
 */
function isHaltConfirmed(context: RolloutContext, run: Run, crossedMs: number): boolean {
  const { rules, policy } = context.facts.rollout
  const needsTime = rules.hasStages || hasRepeatedSilence(context, run)
  if (needsTime && !context.wakeup.reached(crossedMs + policy.gate.settleMs)) return false
  return isSettled(context, crossedMs) && isCovered(context, run)
}

/** Halts a completed rollout whose nodes have failed in the hours since. */
export function haltIfFailedLate(context: RolloutContext, run: Run): Run {
  const { input, facts } = context
  const { stagePlan } = facts.rollout
  if (run.phase !== 'completed') return run
  // A node that began with the channel's first release had no rollout, and new nodes install it anyway.
  if (facts.first && facts.known.body.seq === 1 && run.isCatchingUp) return run
  const { nowMs } = input
  const halted: Run = {
    ...run,
    phase: 'halted',
    haltStage: stagePlan.list.length,
    learnedMs: nowMs
  }
  if (isHaltedByLateReports(context, run)) return halted
  if (!rulesOf(context).haltsAfterCompletion) return run
  if (majorityVerdictOf(input, facts).tag === 'halted') return halted
  // A node that learned of the completion from verdicts cannot date the failures, unless one that
  // saw it has halted.
  const canDate = !run.isCatchingUp || finalVerdictsOf(input, facts).halted.length > 0

  const hasFailed =
    canDate &&
    isWatched(context, run) &&
    (hasConfirmedFailures(context) || isWorseThanBefore(context, run))
  if (!hasFailed) return run.crossedMs === null ? run : { ...run, crossedMs: null }
  const crossedMs = run.crossedMs ?? nowMs
  if (isHaltConfirmed(context, run, crossedMs)) return halted
  return run.crossedMs === null ? { ...run, crossedMs } : run
}

/** An intermittent plan keeps its own rule for a halt. Its checkpoints are days apart, so the default plan's watch applies. */
function isHaltedByLateReports(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  if (!facts.rollout.rules.isIntermittent) return false
  const watchMs = defaultPolicy.gate.checkpointsMs[checkpoint.watch] ?? 0
  if (input.nowMs >= (run.learnedMs ?? 0) + watchMs) return false
  return intermittentProgress(input, facts).phase === 'halted' && isInformed(context, run.seenMs)
}

/**
 * The gate goes on judging a completed rollout. Few nodes are left in its baseline, so failures beyond
 * chance are also compared with those that the old version had during the rollout.
 */
function isWorseThanBefore(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const { rollout } = facts
  const aggregate = input.pool.aggregate(facts.hex)
  if (rollout.rules.hasStages && failsGate(context)) return true
  const completedMs = run.learnedMs ?? input.nowMs
  // A node that missed the rollout does not know how long it took.
  const ratio = run.isCatchingUp ? 1 : (input.nowMs - completedMs) / (completedMs - run.seenMs + 1)
  return (
    isBeyondChance(aggregate.x, aggregate.n) &&
    exceedsEarlierRate(aggregate, rollout, Math.max(1, ratio))
  )
}

/** Whether a completed rollout can still halt. */
export function isWatched(context: RolloutContext, { learnedMs }: Run): boolean {
  return context.input.nowMs < (learnedMs ?? 0) + watchPeriodMs(context.facts)
}
