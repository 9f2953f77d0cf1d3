import { alloc } from '../../../base/bytes.ts'
import {
  endorserOf,
  withApprovalExtensions
} from '../../../records/authority/approval-extensions.ts'
import type { Policy } from '../../../records/authority/policy.ts'
import type { FindRelease } from '../../../rollout/plan/read-targeting.ts'
import { compilePlan } from '../../../rollout/plan/presets.ts'

export interface SimulatedPolicy {
  readonly policy: Policy
  /** Conditions assumed to be met. */
  readonly given: readonly string[]
}

/** Resolves any release name; the simulation does not use them. */
export const anyRelease: FindRelease = () => ({ id: alloc(32), order: { epoch: 0, seq: 0 } })

/** Removes approvals, start and end times, and targeting, which would block a simulation. */
export function toSimulatedPolicy(policy: Policy): SimulatedPolicy {
  const { plan, who, others, time, how, ext } = policy
  const allNodes = compilePlan('short', { nodes: plan.nodes }).who
  const stages = plan.stages.filter((stage) => stage.who === 0)
  const needsApproval = how.level !== 'auto' || how.consent === 'ask'
  const conditions: readonly (readonly [string, boolean])[] = [
    ['approvals', needsApproval || plan.stages.some(({ approve }) => approve !== 0)],
    ['votes', others.votesNeedPpm > 0],
    ['attestations', others.attest > 0],
    ['endorsement', endorserOf(ext) !== 'none'],
    ['for whom it is', JSON.stringify({ ...who, selector: '' }) !== JSON.stringify(allNodes)],
    ['start and end', time.startAtMs > 0 || time.endAtMs > 0],
    ['nodes of the broken release', stages.length < plan.stages.length]
  ]
  return {
    given: conditions.filter(([, isAssumed]) => isAssumed).map(([name]) => name),
    policy: {
      ...policy,
      how: { ...how, level: 'auto', consent: 'none' },
      plan: { ...plan, stages: stages.map((stage) => ({ ...stage, approve: 0 })) },
      others: { ...others, votesNeedPpm: 0, attest: 0 },
      time: { ...time, startAtMs: 0, endAtMs: 0 },
      who: allNodes,
      ext: withApprovalExtensions(ext, { ballot: null, endorser: null })
    }
  }
}
