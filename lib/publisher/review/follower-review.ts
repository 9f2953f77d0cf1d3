/** Says what a release means for the followers, who are in no other figure of its review. */
import { pluralize } from '../../core/base/format-text.ts'
import { formatDuration } from '../../core/base/quantities.ts'
import { followerSpreadOf } from '../../core/records/authority/policy-extensions.ts'
import type { Policy } from '../../core/records/authority/policy.ts'
import {
  countSpreadMs,
  fewFollowersMax,
  followersDurationMs,
  isUrgent
} from '../../core/rollout/plan/follower-spread.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'
import type { Release } from '../../core/records/authority/release.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { earlierCopies } from '../../core/rollout/plan/rollback-release.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { PublisherContext } from '../context.ts'
import {
  canHaveFollowers,
  rememberedFollowers,
  type FollowerCount
} from '../members/known-followers.ts'
import type { FollowerReview, ReleaseReview } from './review.ts'

export interface FollowerFacts {
  readonly policy: Policy
  /** Null if the network can have no followers. */
  readonly count: FollowerCount | null
  readonly isFirst: boolean
  readonly isRollback: boolean
  readonly hasStopLimit: boolean
}

type Build = Pick<ReleaseReview['artifacts'][number], 'otaJson'>

interface KnownNetwork {
  readonly publisher: PublisherContext
  readonly trust: Trust | null
  readonly trustState: TrustState | null
  /** Without a count from peers, the followers that the home remembers are reviewed. */
  readonly followers?: FollowerCount | null
}

export async function reviewKnownFollowers(
  { publisher, trust, trustState, followers }: KnownNetwork,
  release: Release,
  { isFirst, builds }: { readonly isFirst: boolean; readonly builds: readonly Build[] }
): Promise<FollowerReview> {
  const { policy, channel, fixes, supersedes } = release
  const isPublic = trust === null ? !isPrivate(release) : canHaveFollowers(trust)
  const isReturn = trustState !== null && earlierCopies(trustState, release).length > 0
  return reviewFollowers({
    policy,
    count: isPublic ? (followers ?? (await rememberedFollowers(publisher, channel))) : null,
    isFirst,
    isRollback: isReturn && (fixes ?? supersedes) !== null,
    hasStopLimit: builds.some(({ otaJson }) => otaJson?.handover.maxUnavailable !== undefined)
  })
}

export function reviewFollowers(facts: FollowerFacts): FollowerReview {
  const { policy, count, isFirst, isRollback } = facts
  const isPlanned = followerSpreadOf(policy) > 0
  const total = count?.total ?? 0
  const untimed = { total, durationMs: null, text: null }
  if (count === null) {
    const text = 'followerSpread has no effect: only a public network has followers'
    return { ...untimed, warnings: isPlanned ? [text] : [] }
  }
  const warnings = facts.hasStopLimit && total > 0 ? [uncoveredText(total)] : []
  if (isFirst || (total === 0 && !isPlanned)) return { ...untimed, warnings }
  const durationMs = followersDurationMs(policy, total, { isRollback })
  const isSpread =
    (isPlanned && !isUrgent(policy, facts)) || countSpreadMs(total, policy, facts) > 0
  const who = total === 0 ? 'none known here; any' : `${total} known, which`
  const when = durationMs === 0 ? 'directly' : `within ${formatDuration(durationMs)}`
  const text = `${who} ${total === 1 ? 'upgrades' : 'upgrade'} ${when} after the members`
  if (!isSpread && total > fewFollowersMax)
    warnings.push(
      `this release is not spread, so ${total} followers restart at nearly the same time`
    )
  return { total, durationMs, text, warnings }
}

function uncoveredText(total: number): string {
  return `handover.maxUnavailable does not cover ${pluralize(total, 'node')} without an invite: followers take no turns, and can be down together; invite those that belong to the cluster`
}
