/**
 * Tells what keeps a staged rollout from its next stage: missing reports, or evidence against the release.
 * Canaries are compared with baseline nodes, which stay on the old version, during the stage's bake (its
 * observation time). While a stage is blocked, a few more nodes may upgrade to provide the deciding evidence.
 */
import type { Bytes } from '../../base/bytes.ts'
import { cached } from '../../base/memoize.ts'
import { PPM } from '../../base/units.ts'
import { jitterDraw, type U64 } from '../../evidence/draws.ts'
import { rulesOf } from '../../evidence/modes.ts'
import type { Aggregate } from '../../evidence/reports/aggregator.ts'
import { checkpoint } from '../../evidence/reports/checkpoints.ts'
import { quotaOf } from '../../grounds/tally.ts'
import { evaluateGate, isNextStepSafe, thresholds } from '../gate/evaluate.ts'
import { exceedsStop, stopsOf } from '../plan/gate-extensions.ts'
import { armsAt, checkpointMs, stageAt, tallyOf, type RolloutContext } from '../progress/context.ts'
import { canaryEnrolment, hasWithdrawn, keepsTurn } from '../progress/own-attempt.ts'
import { isSafeByMeasurement, mayEndBakeEarly } from '../progress/pace.ts'
import { stageCounts, withdrawnNodes } from '../progress/presence.ts'
import { assignedNodes } from '../progress/stage-size.ts'
import { channelMembers, hasMajority, isOffline, namedNodes } from '../state/members.ts'
import type { Run } from '../state/memory.ts'
import type { Wait } from '../state/wait.ts'
import { lostCanaries } from './halt.ts'
import { intermittentBlock } from './intermittent-plan.ts'
import { hasOpenBlockEnded, isBlockedForSigners, renewedFailures } from './open-block.ts'
import { soloStall } from './solo-canary.ts'

/** What blocks the next stage, while nodes of the current stage may still upgrade. */
export function missingEvidence(context: RolloutContext, run: Run): readonly Wait[] {
  const { input, facts } = context
  const { rollout } = facts
  if (rollout.rules.isIntermittent) return []
  const aggregate = input.pool.aggregate(facts.hex)
  const planned = stageAt(context, run.stage)
  const next = stageAt(context, run.stage + 1)
  const solo = soloStall(context, run)
  if (solo !== null) return [solo]
  if (run.staged.bakeMs === null && planned !== undefined) {
    const { canaries = 0, baseline = 0 } = aggregate.stages[run.stage] ?? {}
    return [
      {
        kind: 'reporters',
        canaries: { have: canaries, need: planned.minCanaries },
        baseline: { have: baseline, need: planned.minBaseline }
      }
    ]
  }
  const waits: Wait[] = []
  const isBlockExpired = isOpenBlockOver(context, run)
  const { canariesDone: done = 0, canaries = run.staged.enrolledAtBake } =
    aggregate.stages[run.stage] ?? {}
  // The quota is of the nodes that were enrolled when the bake began and have not withdrawn.
  const withdrawn = canaries < run.staged.enrolledAtBake ? withdrawnNodes(context, run).length : 0
  const present = stageCounts(context, run)?.canaries ?? Infinity
  const expected = Math.min(run.staged.enrolledAtBake - withdrawn, present)
  const need = quotaOf(rollout.rules, expected)
  // Nodes on a broken release never wait for proof: staying is no safer.
  const needsProof = planned?.population !== 1 && !isBlockExpired
  const needsSuccess = next === undefined || (needsProof && aggregate.failed > 0)
  const lacksSuccess = needsSuccess && aggregate.done === aggregate.failed
  if (lacksSuccess) waits.push({ kind: 'success' })
  if (done < need && !isBlockExpired && !mayEndBakeEarly(context, run))
    waits.push({ kind: 'last-reports', have: done, need })
  if (needsProof && !lacksSuccess && awaitsOlderNode(context, run))
    waits.push({ kind: 'established-pass' })
  const lost = lostCanaries(context, run)
  if (lost.length > 0) waits.push({ kind: 'lost', nodes: namedNodes(input, lost) })
  if (needsProof && !isSafe(context, run, aggregate)) waits.push({ kind: 'safe-step' })
  if (next?.approve === 1 && facts.widenTo < next.stage)
    waits.push({ kind: 'widen', stage: next.stage })
  const census = input.pool.census(input.nowMs)
  if (!hasMajority(context, run) && census.before > 0 && census.nodes * 10 < census.before * 7)
    waits.push({ kind: 'shrunk-fleet', before: census.before, now: census.nodes })
  return waits
}

function isSafe(context: RolloutContext, run: Run, aggregate: Aggregate): boolean {
  const step = { stepPpm: nextStepPpm(context, run), nowMs: context.input.nowMs }
  return isSafeByMeasurement(context, run) || isNextStepSafe(aggregate, context.facts.rollout, step)
}

/** Whether only the results of later stages make the next step safe. */
export function reliesOnLaterStages(context: RolloutContext, run: Run): boolean {
  const aggregate = context.input.pool.aggregate(context.facts.hex)
  const passes = aggregate.stages
    .slice(run.stage + 1)
    .reduce((sum, { canariesDone, canariesFailed }) => sum + canariesDone - canariesFailed, 0)
  return passes > 0 && !isSafe(context, run, { ...aggregate, done: aggregate.done - passes })
}

/**
 * Whether the stage still needs a success from a node that joined long ago. A stolen invite can
 * create new nodes, and those alone must not be able to pass a release.
 */
export function awaitsOlderNode(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const { rollout } = facts
  if (rollout.reportersBeforeMs === Infinity) return false
  const isOlder = ({ key }: { readonly key: Bytes }): boolean =>
    (input.pool.memberOf(key)?.issuedMs ?? Infinity) < rollout.reportersBeforeMs

  if (tallyOf(context).passed.some(isOlder)) return false
  const candidates = assignedNodes(input, rollout, run.stage) ?? channelMembers(input, rollout)
  return candidates.some(
    (node) => isOlder(node) && !node.heldBack && !isOffline(context, run, node)
  )
}

/** The share of the fleet exposed by the next stage, or by completing the last one, in ppm. */
function nextStepPpm(context: RolloutContext, { stage }: Run): number {
  const next = stageAt(context, stage + 1)
  if (next !== undefined) return Math.round(armsAt(context, next).canariesPpm)
  const planned = stageAt(context, stage)
  return planned === undefined ? 0 : Math.round(armsAt(context, planned).baselinePpm)
}

/** Evidence against the release: worse than the baseline nodes, above the ceiling, or above a fixed threshold. */
export function blockingEvidence(context: RolloutContext, run: Run): readonly Wait[] {
  if (rulesOf(context).isIntermittent) return intermittentBlock(context)
  if (isOpenBlockOver(context, run)) return []
  const waits: Wait[] = []
  const renewed = renewedFailures(context)
  if (renewed.length > 0)
    waits.push({ kind: 'failed-after-widen', nodes: namedNodes(context.input, renewed) })
  if (run.staged.held) waits.push({ kind: 'worse-than-baseline' })
  const { hex, rollout } = context.facts
  const { ceilingLg } = evaluateGate(context.input.pool.aggregate(hex), rollout)
  if (ceilingLg >= thresholds(rollout).ceiling) waits.push({ kind: 'above-ceiling' })
  return [...waits, ...exceededStops(context)]
}

/** Whether an open network's block has ended. From then on, each node relies on its local checks. */
export function isOpenBlockOver(context: RolloutContext, { stage, staged }: Run): boolean {
  if (isBlockedForSigners(context) && stage > context.facts.widenTo && hasWorseMetrics(context))
    return false
  // A widen may come before a node has begun to block.
  const sinceMs = staged.openHeldMs ?? (isBlockedForSigners(context) ? 0 : null)
  return !rulesOf(context).trustsReports && sinceMs !== null && hasOpenBlockEnded(context, sinceMs)
}

/** Metrics carry no date, so a `widen` accepts them only up to the stage that it opens. */
function hasWorseMetrics({ input, facts: { hex, rollout } }: RolloutContext): boolean {
  const [, ...metrics] = evaluateGate(input.pool.aggregate(hex), rollout).parts
  return metrics.some(({ lg }) => lg >= thresholds(rollout).hold)
}

/** The policy's fixed thresholds that are exceeded. */
function exceededStops({ input, facts }: RolloutContext): readonly Wait[] {
  const stops = stopsOf(facts.rollout.policy) ?? []
  if (stops.length === 0) return []
  const aggregate = input.pool.aggregate(facts.hex)
  return stops.flatMap((stop) => {
    const silent = () => aggregate.silence(input.nowMs).canaries
    const bad = stop.what === 'failed' ? aggregate.failed : silent()
    if (!exceedsStop(stop, { bad, of: aggregate.n })) return []
    return { kind: 'over-limit', what: stop.what, bad, of: aggregate.n, limit: stop }
  })
}

/**
 * Two early failures cause a block, which could never halt or clear without more evidence. So nodes
 * keep upgrading one at a time in jitter order, each after the previous report is due, up to the
 * stage's number of reporters.
 */
export function mayUpgradeWhileBlocked(context: RolloutContext, run: Run): boolean {
  const { input, facts, wakeup } = context
  const { rollout } = facts
  const planned = rollout.stagePlan.list[run.stage - 1]
  const aggregate = input.pool.aggregate(facts.hex)
  if (planned === undefined) return false
  if (!input.self.member || renewedFailures(context).length > 0) return false
  // After a brake or pause, continue only once the evidence has cleared.
  if ((run.lapsedMs ?? null) !== null) return false
  const maxCanaries =
    run.staged.reservesActive === true ? planned.maxCanariesWhenBlocked : planned.maxCanaries
  if ((aggregate.stages[run.stage]?.canaries ?? 0) >= maxCanaries) return false
  if (keepsTurn(context, run) && canaryEnrolment(run)?.stage === run.stage) return true
  // A node that has withdrawn cannot enrol again, so the next one would not see it begin.
  if (hasWithdrawn(run)) return false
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
    const canaries = tallyOf(context).canaries.filter((reporter) => reporter.stage === stage)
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
