import { alloc } from '../../../core/base/bytes.ts'
import {
  endorserOf,
  withApprovalExtensions
} from '../../../core/records/authority/approval-extensions.ts'
import type { Policy } from '../../../core/records/authority/policy.ts'
import type { FindRelease } from '../../../core/rollout/plan/field-readers.ts'
import { compilePlan } from '../../../core/rollout/plan/presets.ts'

export interface SimulatedPolicy {
  readonly policy: Policy
  /** Conditions assumed to be met. */
  readonly given: readonly string[]
}

/** Resolves any release name; the simulation does not use them. */
export const anyRelease: FindRelease = () => ({ id: alloc(32), order: { epoch: 0, seq: 0 } })

/** Removes approvals, start and end times, and targeting, which would block a simulation. */
export function toSimulatedPolicy(policy: Policy): SimulatedPolicy {
  const { plan, targeting, approvals, time, mode, ext } = policy
  const allNodes = compilePlan('short', { nodes: plan.nodes }).targeting
  const stages = plan.stages.filter((stage) => stage.population === 0)
  const needsApproval = mode.level !== 'auto' || mode.consent === 'ask'
  const conditions: readonly (readonly [string, boolean])[] = [
    ['approvals', needsApproval || plan.stages.some(({ approve }) => approve !== 0)],
    ['votes', approvals.votesNeedPpm > 0],
    ['attestations', approvals.attest > 0],
    ['endorsement', endorserOf(ext) !== 'none'],
    ['for whom it is', JSON.stringify({ ...targeting, selector: '' }) !== JSON.stringify(allNodes)],
    ['start and end', time.startAtMs > 0 || time.endAtMs > 0],
    ['nodes of the broken release', stages.length < plan.stages.length]
  ]
  return {
    given: conditions.filter(([, isAssumed]) => isAssumed).map(([name]) => name),
    policy: {
      ...policy,
      mode: { ...mode, level: 'auto', consent: 'none' },
      plan: { ...plan, stages: stages.map((stage) => ({ ...stage, approve: 0 })) },
      approvals: { ...approvals, votesNeedPpm: 0, attest: 0 },
      time: { ...time, startAtMs: 0, endAtMs: 0 },
      targeting: allNodes,
      ext: withApprovalExtensions(ext, { ballot: null, endorser: null })
    }
  }
}
