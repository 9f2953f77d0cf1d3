/** The periods over which the followers of a public network upgrade. */
import { MINUTE } from '../../base/units.ts'
import { planRules } from '../../evidence/modes.ts'
import { followerSpreadOf } from '../../records/authority/policy-extensions.ts'
import { checkpoint } from '../../evidence/reports/checkpoints.ts'
import type { Policy } from '../../records/authority/policy.ts'
import { immediateTimes } from './immediate-plan.ts'

/** Up to this number, a single follower is 5 % of them, so no spread could keep that limit. */
export const fewFollowersMax = 20

/**
 * On average 3.3 % of the followers begin in a minute, which leaves room for chance. Anyone can
 * forge followers, so this is also the longest that their number can delay an upgrade.
 */
const countSpreadMaxMs = 30 * MINUTE
/** A rollback or a hotfix must arrive soon, and still not stop every follower at once. */
const urgentSpreadMaxMs = 5 * MINUTE

interface Urgency {
  readonly isRollback?: boolean
}

/** Whether followers skip the plan's `followerSpread`, and spread over a few minutes at most. */
export function isUrgent(policy: Policy, { isRollback = false }: Urgency): boolean {
  return isRollback || planRules(policy).isImmediate
}

/**
 * The period over which this many followers begin, once nothing else holds them back. It fits into
 * half of a plan's window. A plan without jitter wants no random delay, unless it gives out places.
 */
export function countSpreadMs(followers: number, policy: Policy, urgency: Urgency = {}): number {
  const isUndelayed = policy.plan.jitter === 0 && planRules(policy).turnBy !== 'place'
  if (followers <= fewFollowersMax || isUndelayed) return 0
  const windowsMs = policy.time.windows.map(({ lengthMs }) => Math.floor(lengthMs / 2))
  const maxMs = isUrgent(policy, urgency) ? urgentSpreadMaxMs : countSpreadMaxMs
  return Math.min(followers * MINUTE, maxMs, ...windowsMs)
}

/** The time from the completion of a rollout until the last of this many followers begins. */
export function followersDurationMs(
  policy: Policy,
  followers: number,
  urgency: Urgency = {}
): number {
  const { plan, gate } = policy
  const { isImmediate, hasStages } = planRules(policy)
  const bakeMs = hasStages ? plan.stages.at(-1)?.bakeMs : gate.checkpointsMs[checkpoint.success]
  const jitterMs = isImmediate ? immediateTimes.spreadMs : ((bakeMs ?? 0) * plan.jitter) / 1_000
  const plannedMs = isUrgent(policy, urgency) ? 0 : followerSpreadOf(policy)
  return Math.max(jitterMs, plannedMs) + countSpreadMs(followers, policy, urgency)
}
