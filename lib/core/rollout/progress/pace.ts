/**
 * Tells when the results of other nodes make further waiting unnecessary. A paced plan may end a stage's bake
 * (its observation time) early once enough canaries have a measured pass, which is a pass based on
 * measurements and not only on staying up. The precedent says whether any node has passed before.
 */
import type { Precedent } from '../analysis/analysis.ts'
import { hasAbstained, hasSucceeded, type Reporter } from '../../evidence/reports/reporter.ts'
import { wasBroken } from '../state/failures.ts'
import { firstStageMs } from '../state/first-stage.ts'
import type { DecideInput } from '../state/input.ts'
import type { Run } from '../state/memory.ts'
import { analysisSettings } from '../plan/analysis-settings.ts'
import { isBriefBake } from '../plan/duration.ts'
import { stageAt, type RolloutContext } from './context.ts'
import { stageCounts } from './presence.ts'
import { networkRules, rulesOf } from '../../evidence/modes.ts'
import { countResults } from '../../grounds/tally.ts'

/** What the fleet has reported about a release. In an open network a success may be forged. */
export function precedentOf(pool: DecideInput['pool'], hex: string): Precedent {
  const healthy = healthyCanaries(pool, hex)
  const isUnmeasured =
    healthy === null
      ? pool.aggregate(hex).measured === 0
      : !healthy.some(({ result }) => result.finding === 'measured')
  if (!isUnmeasured || !networkRules(pool).trustsReports)
    return { isFirstStage: isUnmeasured, isFirstNode: isUnmeasured }
  const isPassed = (healthy ?? pool.reporters(hex)).some(
    (node) => hasSucceeded(node) && !hasAbstained(node)
  )
  return { isFirstStage: true, isFirstNode: !isPassed }
}

/**
 * The canaries that were healthy before, if others were broken. A node enrols before it upgrades, so
 * the first healthy one finds no precedent.
 */
function healthyCanaries(pool: DecideInput['pool'], hex: string): readonly Reporter[] | null {
  const rollout = pool.rollout(hex)
  if (!rollout || !pool.aggregate(hex).strata.some((one) => wasBroken(rollout, one))) return null
  const healthy = countResults(pool.reporters(hex)).active.filter(
    (node) => !wasBroken(rollout, node)
  )
  return healthy.length > 0 ? healthy : null
}

/** Whether a paced plan has spent its wait on the first node, so that the others follow quickly. */
export function isFirstNodeDone(context: RolloutContext): boolean {
  return (
    rulesOf(context).widensOnPasses &&
    !precedentOf(context.input.pool, context.facts.hex).isFirstNode
  )
}

/**
 * How long a node of a queue that has nothing to measure is observed: the less, the more other nodes
 * have shown. It is the whole period while over a tenth of the upgraded nodes have failed, while the
 * app's resource use or error output looks higher, and where a later failure could halt nothing.
 */
export function idleObservationMs(context: RolloutContext): number {
  const { input, facts } = context
  const { periodMs, idleMs, followMs, followMeasuredMs } = analysisSettings(facts.rollout.policy)
  const reporters = input.pool.reporters(facts.hex)
  const failed = reporters.filter(({ result }) => result.failures > 0)
  const isDoubtful = 10 * failed.length > reporters.length || input.node.analysis?.isRising === true
  if (isDoubtful || !rulesOf(context).haltsAfterCompletion) return periodMs
  if (!isFirstNodeDone(context)) return idleMs
  const isMeasured = input.pool.aggregate(facts.hex).measured > 0
  return isMeasured ? followMeasuredMs : followMs
}

/** Whether enough of the stage has a measured pass. In an open network a pass may be forged. */
function isStageMeasured(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const aggregate = input.pool.aggregate(facts.hex)
  const counts = stageCounts(context, run)
  if (!rulesOf(context).trustsReports || counts === undefined || counts.measured === 0) return false
  // A node without a result may be confirming a regression, and the first stage has no other basis.
  const isFirst = counts.measured === aggregate.measured
  const maxPending = Math.floor(counts.canaries / (isFirst ? 20 : 10))
  const survivors = counts.canaries - counts.canariesFailed
  return counts.pending <= maxPending && 2 * counts.measured >= survivors
}

/** Whether a later stage has reported the only checkpoint that its short bake could bring. */
function isStageReported(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const { policy, stagePlan } = facts.rollout
  if (!isBriefBake(policy, stagePlan.list[run.stage - 1]?.bakeMs ?? 0)) return false
  const { done, failed } = input.pool.aggregate(facts.hex)
  const counts = stageCounts(context, run)
  if (counts === undefined || counts.canaries === 0) return false
  const earlierSuccesses = done - failed - (counts.canariesDone - counts.canariesFailed)
  return earlierSuccesses > 0 && counts.pending <= Math.floor(counts.canaries / 10)
}

/** Whether no earlier stage has had a canary. Tiers may leave stage 1 empty. */
export function isFirstStage({ input, facts }: RolloutContext, { stage }: Run): boolean {
  const { stages } = input.pool.aggregate(facts.hex)
  return stages.slice(0, stage).every((counts) => counts.canaries === 0)
}

/** Whether a paced plan may end the stage's bake: all turns have passed, and it has its results. */
export function mayEndBakeEarly(context: RolloutContext, run: Run): boolean {
  const { policy } = context.facts.rollout
  // After a brake or pause the stage bakes in full, so that people can act.
  if (!rulesOf(context).widensOnPasses || (run.lapsedMs ?? null) !== null) return false
  if (!isStageMeasured(context, run) && !isStageReported(context, run)) return false
  const leastMs = isFirstStage(context, run) ? firstStageMs(context.facts) : 0
  if (leastMs > 0 && !context.wakeup.reached((run.staged.bakeMs ?? Infinity) + leastMs))
    return false
  const turnsMs = ((stageAt(context, run.stage)?.bakeMs ?? 0) * policy.plan.jitter) / 1_000
  return context.wakeup.reached(run.startMs + turnsMs + policy.gate.settleMs)
}

/** Measured nodes show that the next step is safe, unless over a tenth of all nodes failed. */
export function isSafeByMeasurement(context: RolloutContext, run: Run): boolean {
  const { failed, n } = context.input.pool.aggregate(context.facts.hex)
  return 10 * failed <= n && isStageMeasured(context, run)
}
