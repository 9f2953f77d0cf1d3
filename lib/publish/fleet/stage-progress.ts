import { pluralize } from '../../base/format-text.ts'
import { formatShare } from '../../base/quantities.ts'
import type { Rollout } from '../../evidence/rollouts.ts'
import type { RolloutView } from '../../rollout/decide/decision.ts'
import { smallWidth } from '../../rollout/plan/validate-policy.ts'
import type { RolloutState } from './rollout-state.ts'
import type { RolloutSummary, Stage } from './types.ts'

interface ProgressInput {
  readonly rollout: Pick<Rollout, 'policy' | 'bands'>
  readonly view: Pick<RolloutView, 'stage' | 'good'>
  readonly state: RolloutState
  readonly nodes: number
  /** Time spent so far in the current stage's observation period. */
  readonly elapsedMs: number
}

interface Steps {
  readonly steps: readonly Omit<Stage, 'state'>[]
  readonly current: number
}

/** A rollout's stages, and the time that they still take if nothing holds them. */
export function stageProgress(input: ProgressInput): Pick<RolloutSummary, 'stages' | 'leftMs'> {
  const { state, elapsedMs } = input
  const { steps, current } = input.rollout.bands.small ? smallSteps(input) : stagedSteps(input)
  const stages = steps.map((step, index): Stage => {
    if (state === 'completed' || index < current) return { ...step, state: 'done' }
    return { ...step, state: index === current ? 'current' : 'pending' }
  })
  if (state !== 'filling' && state !== 'baking') return { stages, leftMs: null }
  const totalMs = steps.slice(current).reduce((sum, { durationMs }) => sum + durationMs, 0)
  return { stages, leftMs: totalMs - Math.min(elapsedMs, steps[current]?.durationMs ?? 0) }
}

function stagedSteps({ rollout, view }: ProgressInput): Steps {
  const steps = rollout.bands.list.map(({ reachPpm, bakeMs }) => ({
    reach: formatShare(reachPpm),
    durationMs: bakeMs
  }))
  return { steps, current: Math.max(0, view.stage - 1) }
}

/** A small plan has no signed stages, so its batches are shown instead. */
function smallSteps({ rollout, view, nodes }: ProgressInput): Steps {
  const { plan, gate } = rollout.policy
  const [, firstMs = 0, finalMs = 0] = gate.checkpointsMs
  const ends: number[] = []
  for (let good = 0; good < nodes; ends.push(good)) {
    good = Math.min(nodes, good + Math.max(1, smallWidth(good, plan.members)))
  }
  const steps = ends.map((end) => ({
    reach: pluralize(end, 'node'),
    durationMs: gate.settleMs + (end === nodes ? finalMs : firstMs)
  }))
  return { steps, current: ends.filter((end) => end <= view.good && end < nodes).length }
}
