/** Understands the stage numbers of scripts from when the default plan had more stages. */
import { isIntermittent, isPaced } from '../../core/records/authority/pace-extension.ts'
import type { Policy } from '../../core/records/authority/policy.ts'
import { compilePlan, withFixes } from '../../core/rollout/plan/presets.ts'

const sharesOf = ({ plan }: Policy): string => plan.stages.map(({ sharePpm }) => sharePpm).join()

/**
 * The widest stage that reaches no more nodes than `stage` did in the longer plan. Null if that plan
 * had no such stage, or the policy has stages of its own.
 */
export function translateFormerStage(policy: Policy, stage: number): number | null {
  if (!isPaced(policy) && !isIntermittent(policy)) return null
  const { nodes, stages } = policy.plan
  const isFix = stages.some(({ population }) => population === 1)
  const adapt = (preset: Policy): Policy => (isFix ? withFixes(preset) : preset)
  const current = adapt(compilePlan('auto', { nodes, isIntermittent: isIntermittent(policy) }))
  const former = adapt(compilePlan('auto', { nodes }, { hasShortSteps: true }))
  const wanted = former.plan.stages[stage - 1]
  if (wanted === undefined || sharesOf(current) !== sharesOf(policy)) return null
  const index = stages.findLastIndex(
    ({ population, sharePpm }) => population === wanted.population && sharePpm <= wanted.sharePpm
  )
  return index < 1 ? null : index + 1
}
