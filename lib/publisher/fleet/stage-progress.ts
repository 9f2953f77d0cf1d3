import { pluralize } from '../../core/base/format-text.ts'
import { formatShare } from '../../core/base/quantities.ts'
import { MINUTE } from '../../core/base/units.ts'
import type { Rollout } from '../../core/evidence/rollouts.ts'
import type { RolloutView } from '../../core/rollout/state/decision.ts'
import { stepDurationsMs } from '../../core/rollout/plan/duration.ts'
import { smallSteps } from '../../core/rollout/plan/small-steps.ts'
import type { RolloutState } from './rollout-state.ts'
import type { RolloutSummary, Stage } from './types.ts'
import { planRules } from '../../core/evidence/modes.ts'

interface ProgressInput {
  readonly rollout: Pick<Rollout, 'policy' | 'stagePlan'>
  readonly view: Pick<RolloutView, 'stage' | 'good'>
  readonly state: RolloutState
  readonly nodes: number
  /** Whether nodes measure traffic, which shortens the steps of a paced plan; null if unknown. */
  readonly hasTraffic: boolean | null
  /** Time spent so far in the current stage's observation period. */
  readonly elapsedMs: number
}

interface Steps {
  readonly steps: readonly Omit<Stage, 'state'>[]
  readonly current: number
}

/** A rollout's stages, and the time that they still take if nothing holds them. */
export function stageProgress(
  input: ProgressInput
): Pick<RolloutSummary, 'stages' | 'leftMs' | 'idleLeftMs'> {
  if (input.hasTraffic === null) {
    const idleLeftMs = stageProgress({ ...input, hasTraffic: false }).leftMs
    return { ...stageProgress({ ...input, hasTraffic: true }), idleLeftMs }
  }
  const { state, elapsedMs } = input
  const { hasStages, progress } = planRules(input.rollout.policy)
  const { steps, current } = hasStages ? stagedSteps(input) : batchSteps(input)
  const stages = steps.map((step, index): Stage => {
    if (state === 'completed' || index < current) return { ...step, state: 'done' }
    return { ...step, state: index === current ? 'current' : 'pending' }
  })
  // An intermittent stage counts from its planned opening, which slow earlier stages have missed.
  const plannedMs = steps.slice(0, current + 1).reduce((sum, step) => sum + step.durationMs, 0)
  const isOverdue =
    progress === 'by-reports'
      ? elapsedMs > 2 * plannedMs
      : elapsedMs > 2 * (steps[current]?.durationMs ?? 0) + MINUTE
  if ((state !== 'filling' && state !== 'baking') || isOverdue) return { stages, leftMs: null }
  const totalMs = steps.slice(current).reduce((sum, { durationMs }) => sum + durationMs, 0)
  return { stages, leftMs: totalMs - Math.min(elapsedMs, steps[current]?.durationMs ?? 0) }
}

function stagedSteps({ rollout, view, hasTraffic }: ProgressInput): Steps {
  const durations = stepDurationsMs(rollout.policy, { hasTraffic: hasTraffic === true })
  const steps = rollout.stagePlan.list.map(({ reachPpm }, i) => ({
    reach: formatShare(reachPpm),
    durationMs: durations[i] ?? 0
  }))
  return { steps, current: Math.max(0, view.stage - 1) }
}

/** A small plan has no signed stages, so its batches are shown instead. */
function batchSteps({ rollout: { policy }, view, nodes, hasTraffic }: ProgressInput): Steps {
  const durations = stepDurationsMs(policy, { hasTraffic: hasTraffic === true, nodes })
  const ends: number[] = []
  for (const width of smallSteps(policy, { isMeasured: hasTraffic === true, nodes })) {
    ends.push((ends.at(-1) ?? 0) + width)
  }
  const steps = ends.map((end, i) => ({
    reach: pluralize(end, 'node'),
    durationMs: durations[i] ?? 0
  }))
  return { steps, current: ends.filter((end) => end <= view.good && end < nodes).length }
}
