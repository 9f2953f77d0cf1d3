/** The periods over which the followers of a public network upgrade. */
import { MINUTE } from '../../base/units.ts'
import { planRules } from '../../evidence/modes.ts'
import { followerSpreadOf } from '../../records/authority/follower-extension.ts'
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

/**
 * The period over which this many followers begin, once nothing else holds them back. It fits into
 * half of a plan's window. A plan without jitter wants no random delay, unless it gives out places.
 */
export function countSpreadMs(followers: number, policy: Policy): number {
  const isUndelayed = policy.plan.jitter === 0 && planRules(policy).turnBy !== 'place'
  if (followers <= fewFollowersMax || isUndelayed) return 0
  const windowsMs = policy.time.windows.map(({ lengthMs }) => Math.floor(lengthMs / 2))
  return Math.min(followers * MINUTE, countSpreadMaxMs, ...windowsMs)
}

/** The time from the completion of a rollout until the last of this many followers begins. */
export function followersDurationMs(
  policy: Policy,
  followers: number,
  { isRollback = false } = {}
): number {
  const { plan, gate } = policy
  const { hasBriefTurns, hasStages, spreadsFollowers } = planRules(policy)
  const bakeMs = hasStages ? plan.stages.at(-1)?.bakeMs : gate.checkpointsMs[checkpoint.success]
  const jitterMs = hasBriefTurns ? immediateTimes.spreadMs : ((bakeMs ?? 0) * plan.jitter) / 1_000
  if (!spreadsFollowers || isRollback) return jitterMs
  return Math.max(jitterMs, followerSpreadOf(policy)) + countSpreadMs(followers, policy)
}
