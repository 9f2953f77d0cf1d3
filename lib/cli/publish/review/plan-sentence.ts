import { pluralize } from '../../../base/format-text.ts'
import { formatDuration } from '../../../base/quantities.ts'
import type { Policy } from '../../../records/authority/policy.ts'
import { minPlanDurationMs } from '../../../rollout/plan/validate-policy.ts'

/** Says how a plan proceeds and how long it is expected to take. */
export function planSentence(policy: Policy): string {
  return `${stepsText(policy)}; at least ${formatDuration(minPlanDurationMs(policy))}`
}

function stepsText({ plan }: Policy): string {
  if (plan.small) return plan.members === 1 ? '1 node' : `${plan.members} nodes, one first`
  const [first] = plan.stages
  const start = plan.stages.length > 1 ? `, ${(first?.sharePpm ?? 0) / 10_000} % first` : ''
  return `${pluralize(plan.nodes, 'node')} in ${pluralize(plan.stages.length, 'stage')}${start}`
}
