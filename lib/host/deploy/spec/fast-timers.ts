/** Applies plan `fast` to a release's `ota.json`. */
import type { CheckRequirement } from '../../../core/cutover/state.ts'
import type { Policy } from '../../../core/records/authority/policy.ts'
import type { OtaJson } from '../../../core/records/ota-json/types.ts'
import { planRules } from '../../../core/evidence/modes.ts'

/**
 * Limits the trial to the plan's, and omits the checks that are only preferred if the plan has no
 * shadows. The operator's settings are merged afterwards, so they still apply.
 */
export function withFastTimers(ota: OtaJson, policy: Policy | undefined): OtaJson {
  if (policy === undefined || !planRules(policy).isFast) return ota
  const { handover, shadow, network } = ota
  const { trialMs } = policy.time
  const warmMs = Math.min(handover.warmMs, Math.floor((trialMs * 3) / 4))
  const observeMs = Math.min(handover.observeMs, trialMs - warmMs)
  const relax = (check: CheckRequirement): CheckRequirement =>
    check === 'prefer' && policy.approvals.shadow === 'off' ? 'off' : check
  return {
    ...ota,
    handover: { ...handover, warmMs, observeMs },
    shadow: { ...shadow, policy: relax(shadow.policy) },
    network: { ...network, policy: relax(network.policy) }
  }
}
