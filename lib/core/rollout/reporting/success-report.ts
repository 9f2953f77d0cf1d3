/** Chooses a node's next `ok` report. */
import type { AnalysisMark } from '../../evidence/reports/analysis-mark.ts'
import { checkpointsInBake } from '../../evidence/reports/rollout-evidence.ts'
import { isPaced } from '../../records/authority/pace-extension.ts'
import { analysisOutcome, hasResourceHold, isAnalysing } from '../analysis/gate-input.ts'
import { analysisSettings } from '../analysis/settings.ts'
import type { OwnEnrolment } from '../decide/memory.ts'
import { checkpointMs, type RolloutContext } from '../stages/context.ts'
import { isFirstNodeDone } from '../stages/pace.ts'
import { isResourceHoldOverridden } from '../stages/resource-hold.ts'

export interface SuccessReport {
  readonly seq: number
  readonly mark?: AnalysisMark
}

/** In a small plan, 1 is not a success, 2 is, and 3 also ends the closing wait on every version. */
const smallSeq = { success: 2, final: 3 }
/** A hold needs a later number to be lifted. */
const lastHoldSeq = 4

/** The report that is due for a version started at `sinceMs`, `checkpoints` checkpoints ago. */
export function dueSuccessReport(
  context: RolloutContext,
  enrolled: OwnEnrolment,
  checkpoints: number,
  sinceMs: number
): SuccessReport | null {
  const outcome = analysisOutcome(context)
  if (outcome !== 'measured' && outcome !== 'unmeasured') return null
  const next = enrolled.seq + 1
  if (isHolding(context, enrolled)) {
    if (enrolled.mark === 'held') return null
    if (next <= lastHoldSeq) return { seq: next, mark: 'held' }
  }
  // No failure can follow the last report, so that waits until none could halt the rollout.
  const watchedMs = 4 * analysisSettings(context.facts.rollout.policy).watchMs
  const isTooEarly = checkpoints === 5 && !context.wakeup.reached(sinceMs + watchedMs)
  const isEarly = outcome === 'measured' || hasFollowed(context, sinceMs)
  const reached = reachedSeq(context, isTooEarly ? 4 : checkpoints, isEarly)
  if (reached === 0) return null
  const mark = outcome === 'measured' ? 'measured' : undefined
  const seq = mark === enrolled.mark ? reached : Math.max(reached, next)
  if (seq < next || seq > 5) return null
  return mark === undefined ? { seq } : { seq, mark }
}

function isHolding(context: RolloutContext, { stage }: OwnEnrolment): boolean {
  const isOver = context.input.memory.runs[context.facts.hex]?.phase === 'completed'
  return hasResourceHold(context) && !isOver && !isResourceHoldOverridden(context, stage)
}

/**
 * Whether a node of a small plan that has nothing to measure has been observed for long enough. It
 * waits as long as the first while over a tenth of the upgraded nodes have failed.
 */
function hasFollowed(context: RolloutContext, sinceMs: number): boolean {
  const { policy, bands } = context.facts.rollout
  if (!bands.small || !isFirstNodeDone(context)) return false
  const reporters = context.input.pool.reporters(context.facts.hex)
  if (10 * reporters.filter(({ live }) => live.tries > 0).length > reporters.length) return false
  return context.wakeup.reached(sinceMs + analysisSettings(policy).followMs)
}

/** The number that the node has earned, or 0. A paced plan takes an early result at once. */
function reachedSeq({ facts }: RolloutContext, checkpoints: number, hasResult: boolean): number {
  const { policy, bands } = facts.rollout
  const isEarly = hasResult && isPaced(policy)
  if (!bands.small) return Math.max(checkpoints, isEarly ? 1 : 0)
  if (!isEarly && checkpoints < smallSeq.success) return 0
  return Math.max(checkpoints, isPaced(policy) ? smallSeq.final : smallSeq.success)
}

/**
 * Whether a control's next report, which implies this one, follows long before its first is overdue.
 * Controls send most of a rollout's evidence, and plan `fast` has checkpoints seconds apart.
 */
export function isSoonReplaced(
  context: RolloutContext,
  { stage }: OwnEnrolment,
  seq: number
): boolean {
  const { rollout } = context.facts
  if (seq >= checkpointsInBake(rollout, rollout.bands.list[stage - 1]?.bakeMs ?? 0)) return false
  return checkpointMs(context, seq) <= rollout.policy.time.reportMs / 2
}

/** Tells a small plan, shortly before it would skip this node, that the analysis takes longer. */
export function dueDelayReport(
  context: RolloutContext,
  { seq, enrolMs }: OwnEnrolment
): SuccessReport | null {
  const { policy, bands } = context.facts.rollout
  if (!bands.small || seq > 0 || !isAnalysing(context)) return null
  const { migrateMs, startMs, shadowMs } = policy.time
  const dueMs = enrolMs + checkpointMs(context, 1) + migrateMs + startMs + shadowMs
  return context.wakeup.reached(dueMs) ? { seq: 1, mark: 'analysing' } : null
}
