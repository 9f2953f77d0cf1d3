/** Delays the reports of a node that returns after more than a week offline. */
import { PPM } from '../../base/units.ts'
import type { Run } from '../state/memory.ts'
import { quietMs, reportsFromMs } from '../reporting/absence.ts'
import { isReporter } from '../reporting/own-evidence.ts'
import {
  armsAt,
  stageAt,
  tinyNodes,
  type RolloutContext,
  type RolloutPosition
} from '../progress/context.ts'
import { formatTimeSpan } from '../../base/quantities.ts'

/**
 * When the node may report on the current stage, in either arm, or null for no delay. There is none
 * in small plans, which need every node, in tiny stages, which would be skipped, or with a short
 * fill deadline, which would stall.
 */
function quietEndMs(context: RolloutContext, run: Run): number | null {
  const fromMs = reportsFromMs(context.input)
  const planned = fromMs === null ? undefined : stageAt(context, run.stage)
  if (planned === undefined) return null
  const { stagePlan, policy, rules } = context.facts.rollout
  const isTiny = stagePlan.nodes * armsAt(context, planned).canariesPpm <= tinyNodes * PPM
  const isBrief = policy.plan.fillWithinMs <= 2 * quietMs
  return !rules.hasStages || isTiny || isBrief ? null : fromMs
}

/** Whether the node is still in its quiet period and so belongs to no arm. */
export function isInQuietPeriod(context: RolloutContext, run: Run): boolean {
  const fromMs = quietEndMs(context, run)
  return fromMs !== null && !context.wakeup.reached(fromMs)
}

/** The stage's effective start for this node: no earlier than it may report. */
export function effectiveStartMs(context: RolloutContext, run: Run): number {
  return Math.max(run.startMs, quietEndMs(context, run) ?? 0)
}

/**
 * Whether the rollout needs this node's report, for a stage's quota or as its only canary. If so,
 * the node postpones its upgrade until it may report. Otherwise a fleet that was entirely offline
 * would upgrade without reports, and stall. Other nodes, including those leaving a broken release,
 * do not wait.
 */
export function isReportNeeded(
  context: RolloutContext,
  run: Run,
  position: RolloutPosition
): boolean {
  if (run.staged.solo) return true
  const quota = stageAt(context, run.stage)?.minCanaries ?? 0
  return quota > 0 && isReporter(context, { arm: 'canary', stage: run.stage, position })
}

/** Describes the quiet period for `why`, or returns null. */
export function describeQuietPeriod(context: RolloutContext, run: Run): string | null {
  const { input } = context
  if (!isInQuietPeriod(context, run)) return null
  const left = formatTimeSpan((quietEndMs(context, run) ?? input.nowMs) - input.nowMs)
  return `offline for more than a week, reporting resumes in ${left}`
}
