/**
 * The shadow phase: before any node upgrades, a few nodes of stage 1 run a shadow, which is a test start of
 * the release without traffic. Failures halt the rollout. If no shadow passes, one node (the solo canary)
 * upgrades alone first.
 */
import { toHex } from '../../base/bytes.ts'
import { PPM } from '../../base/units.ts'
import type { ShadowSummary } from '../../evidence/preflight/shadow-results.ts'
import type { Rollout } from '../../evidence/rollouts.ts'
import { runsReleaseCommand } from '../../records/authority/pace-extension.ts'
import { withStaged, type Run } from '../state/memory.ts'
import { countOnlineNodes, isStageEmpty } from '../progress/presence.ts'
import { applySuspension } from './suspension.ts'
import {
  isSuspended,
  rolloutPosition,
  stageAt,
  tallyOf,
  type RolloutContext,
  type RolloutPosition
} from '../progress/context.ts'
import { draftOutcome, type EvidenceUpdate } from '../reporting/own-evidence.ts'
import { reportSeq } from '../../evidence/reports/checkpoints.ts'
import { hasOpenBlockEnded } from './open-block.ts'
import { rulesOf } from '../../evidence/modes.ts'

/** With at least this many operators, failures must come from two different ones. */
const operatorsMin = 5

type ShadowState = 'open' | 'failed' | 'passed' | 'unchecked'

/**
 * The combined result of the shadows. By default two failures halt the rollout. If none passes in
 * time, or no node is left to try, the result is `unchecked`, and a solo canary goes first.
 */
function shadowState(context: RolloutContext, run: Run): ShadowState {
  const { input, facts, wakeup } = context
  const { approvals } = facts.rollout.policy
  const results = input.pool.shadows(facts.hex)
  if (isFailed(context, results)) return 'failed'
  const finished = results.ok + results.failed
  if (results.ok > 0 && finished >= requiredShadows(context, run)) return 'passed'
  const online = countOnlineNodes(context, run, 1) ?? 0
  const isOver =
    (online > 0 && finished + results.unable >= online) ||
    wakeup.reached(run.startMs + approvals.shadowWaitMs) ||
    isStageEmpty(context, run, 1)
  if (!isOver) return 'open'
  return results.ok > 0 ? 'passed' : 'unchecked'
}

/**
 * Whether enough shadows failed to halt the rollout. A first stage may be too small for that, so
 * until the release has worked anywhere, failed solo canaries count too.
 */
export function hasFailedShadows(context: RolloutContext): boolean {
  const { input, facts } = context
  const results = input.pool.shadows(facts.hex)
  if (results.failed === 0 || results.ok > 0) return isFailed(context, results)
  const { succeeded, everFailed } = tallyOf(context)
  const failed = succeeded.length > 0 ? [] : everFailed
  return isFailed(context, { ...results, failed: results.failed + failed.length })
}

/** Whether the plan requires a passed shadow, and none is to be expected. */
export function lacksRequiredShadow(context: RolloutContext, run: Run): boolean {
  const isRequired = context.facts.rollout.policy.approvals.shadow === 'require'
  return isRequired && shadowState(context, run) === 'unchecked'
}

/** Moves to the next phase, or stays while shadows are still running. */
export function leaveShadow(
  context: RolloutContext,
  previous: Run,
  fill: (run: Run, stage: number, nowMs: number) => Run
): Run {
  const { input, facts } = context
  const { nowMs } = input
  const run = applySuspension(context, previous)
  if (isSuspended(context)) return run
  const { approvals } = facts.rollout.policy
  const state = shadowState(context, run)
  if (state === 'failed') {
    if (rulesOf(context).trustsReports) return { ...run, phase: 'pending-halt', crossedMs: nowMs }
    if (!hasOpenBlockEnded(context, run.startMs)) return run
    return withStaged(fill(run, 1, nowMs), { solo: true, unchecked: true })
  }
  const isWaived = facts.rollout.rules.isImmediate && approvals.shadow !== 'require'
  if (state === 'passed' || isWaived) return fill(run, 1, nowMs)
  // A late node may find that others have already started stage 1.
  const isBegun = input.pool.aggregate(facts.hex).n > 0
  if (!isBegun && (state === 'open' || approvals.shadow === 'require')) return run
  return withStaged(fill(run, 1, nowMs), { solo: true, unchecked: true })
}

/**
 * Whether this node should run a shadow now. The range of eligible positions doubles every
 * `settle`, so that offline or incapable nodes do not block the rollout.
 */
export function isShadowTurn(
  context: RolloutContext,
  run: Run,
  { u, member, stage }: RolloutPosition
): boolean {
  const { input, facts, wakeup } = context
  const { rollout, hex } = facts
  if (
    run.phase !== 'shadow' ||
    run.suspension ||
    stage !== 1 ||
    run.staged.isShadowReported === true
  )
    return false
  if (!input.self.member || member === null) return false
  if (rollout.excluded.has(toHex(input.self.nodeKey))) return false
  const ticks = shadowTicks(rollout, u)
  if (!wakeup.reached(run.startMs + ticks * rollout.policy.gate.settleMs)) return false
  return input.pool.lacksShadow(hex, u)
}

/** The number of settle periods until position `u` becomes eligible. */
export function shadowTicks(
  { stagePlan, policy }: Pick<Rollout, 'stagePlan' | 'policy'>,
  u: bigint
) {
  let bound = (BigInt(policy.approvals.minShadows) << 64n) / BigInt(stagePlan.nodes)
  let ticks = 0
  for (; bound <= u; bound *= 2n) ticks++
  return ticks
}

/** Reports this node's shadow result, once per resume. */
export function reportShadow(context: RolloutContext, run: Run): EvidenceUpdate {
  const { input, facts } = context
  // A queue has no shadow phase, and its early shadow runs concern only the node itself.
  const found = facts.rollout.rules.hasStages ? (input.node.shadowed ?? null) : null
  const isOwn = found !== null && toHex(found.release) === facts.hex && found.resume === run.resume
  if (!isOwn || run.staged.isShadowReported === true) return { run, evidence: [] }
  const updated = withStaged(run, { isShadowReported: true })
  const { u, stratum } = rolloutPosition(context)
  if (!input.self.member || !input.pool.lacksShadow(facts.hex, u))
    return { run: updated, evidence: [] }
  const { result, cause } = found
  const outcome = { seq: reportSeq.first, result, cause, tries: 0 }
  return {
    run: updated,
    evidence: [draftOutcome(context, { arm: 'canary', stage: 0, stratum }, outcome)]
  }
}

/** Describes the shadow results for `why`. */
export function shadowText({ input, facts }: RolloutContext, run: Run): string {
  const { ok, failed, unable, causes } = input.pool.shadows(facts.hex)
  const causeList = causes.length === 0 ? '' : ` (${causes.join(', ')})`
  const results = `${ok} passed, ${failed} failed${causeList}, ${unable} could not run`
  if (run.phase === 'shadow') return `first shadows: ${results}`
  if (run.staged.awaitsBroken === true)
    return 'a member that a stopped release has left broken upgrades first'
  if (run.staged.solo && run.staged.unchecked !== true)
    return runsReleaseCommand(facts.rollout.policy)
      ? 'one node runs the release command first'
      : 'one node upgrades first'
  if (facts.rollout.policy.approvals.shadow === 'off') return 'no shadows required'
  if (run.staged.unchecked !== true) return ok > 0 ? `shadows: ${results}` : 'shadow phase finished'
  return `unchecked, no shadow passed: ${results}${run.staged.solo ? '; one node upgrades first' : ''}`
}

function isFailed(context: RolloutContext, results: ShadowSummary): boolean {
  const { input, facts } = context
  if (results.failed < facts.rollout.policy.approvals.shadowFailuresToHalt) return false
  if (results.operators >= 2) return true
  const operators = new Set(
    input.pool.members(input.nowMs).map(({ key }) => input.pool.memberOf(key)?.operator)
  )
  return operators.size < operatorsMin
}

/** The number of shadows the policy requires, capped at the size of stage 1. */
function requiredShadows(context: RolloutContext, run: Run): number {
  const { stagePlan, policy } = context.facts.rollout
  const expected = Math.round((stagePlan.nodes * (stageAt(context, 1)?.widthPpm ?? PPM)) / PPM)
  const online = countOnlineNodes(context, run, 1) ?? expected
  return Math.max(1, Math.min(policy.approvals.minShadows, expected, online))
}
