import { PPM } from '../../../base/units.ts'
import type { Policy, Stage } from '../../../records/authority/policy.ts'
import { minPlanDurationMs } from '../../../rollout/plan/duration.ts'
import { smallSteps } from '../../../rollout/plan/small-steps.ts'
import { pluralize } from '../../../base/format-text.ts'
import { formatDuration } from '../../../base/quantities.ts'

/** Describes a rollout plan and its minimum duration. */
export function planLine(policy: Policy): string {
  const { plan } = policy
  const minDuration = formatDuration(minPlanDurationMs(policy))
  if (plan.small) {
    const nodes = pluralize(plan.members, 'node')
    return `plan small for ${nodes}: widths ${widths(policy)}; at least ${minDuration}`
  }
  const shares = plan.stages.map(stageText).join(' ')
  return `plan for ${pluralize(plan.nodes, 'node')}: ${shares}; at least ${minDuration}`
}

/** Returns a short description such as `plan small` or `plan 3 stages`. */
export function planSummary({ plan }: Policy): string {
  if (plan.small) return 'plan small'
  return `plan ${plan.stages.length === 1 ? 'one stage' : `${plan.stages.length} stages`}`
}

function widths(policy: Policy): string {
  const steps = smallSteps(policy, { isMeasured: true })
  return steps.length > 12 ? `${steps.slice(0, 12).join(' ')} …` : steps.join(' ')
}

function stageText({ sharePpm, approve }: Stage): string {
  const percent = Math.round((sharePpm / PPM) * 10_000) / 100
  return approve === 0 ? `${percent} %` : `${percent} % (needs approval)`
}
