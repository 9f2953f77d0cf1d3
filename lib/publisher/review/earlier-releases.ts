/** Finds the earlier releases that the review of a new one refers to. */
import { equal } from '../../core/base/bytes.ts'
import { planRules } from '../../core/evidence/modes.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import type { Release } from '../../core/records/authority/release.ts'
import { wasInService } from '../../core/rollout/outcome/in-service.ts'
import { outcomeOf, type FleetKnowledge } from '../../core/rollout/outcome/outcome.ts'
import {
  channelReleases,
  endsRolloutOf,
  type ReleaseFacts
} from '../../core/rollout/state/release-facts.ts'
import { followersOf } from '../../core/rollout/state/members.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { compareOrder } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { PublisherContext } from '../context.ts'
import { previousRelease } from '../pack/previous-release.ts'
import { loadStoredEvidence } from '../home/stored-evidence.ts'
import { isOlderRelease } from '../../core/base/version-order.ts'

export interface EarlierReleases {
  /** The newest one, whatever became of it. */
  readonly previous: KnownRelease | null
  /** The one to compare with: the release in service, or else the previous one. */
  readonly last: KnownRelease | null
  /** One with a higher version that nodes run or are about to. Null for a rollback. */
  readonly higher: KnownRelease | null
  /** The one that is rolling out, if this release waits for it. Nodes then upgrade from there. */
  readonly awaited?: KnownRelease | undefined
  /** The newest one with the same version but other files. */
  readonly namesake?: KnownRelease | undefined
  /** Set for a rollback of a release whose rollout is over, so that it ends none. */
  readonly undoesCompleted?: boolean
}

/** `pool` defaults to the evidence that the home has stored. */
export async function findEarlierReleases(
  publisher: PublisherContext,
  trustState: TrustState,
  release: Release,
  pool?: PoolView
): Promise<EarlierReleases> {
  const previous = await previousRelease(publisher, trustState, release)
  if (previous === null) return { previous, last: null, higher: null }
  const evidence = pool ?? (await loadStoredEvidence(publisher, { trustState }))
  const fleet = { trustState, pool: evidence, nowMs: publisher.clock.wallMs() }
  const [last = previous, ...coming] = standingReleases(fleet, release.channel, release)
  // Whoever ends a rollout by name knows its version.
  const ended = release.fixes ?? release.supersedes
  const higher = [last, ...coming].findLast(
    ({ id, body }) => isOlderRelease(release, body.label) && !(ended && equal(ended, id))
  )
  const isRollback = ended !== null && hasCarried(trustState, release)
  if (!isRollback) {
    const isQueued = ended === null && !planRules(release.policy).isHotfix
    const awaited = isQueued ? coming[0] : undefined
    return {
      previous,
      last,
      higher: higher ?? null,
      awaited,
      namesake: namesakeOf(trustState, release)
    }
  }
  const undoesCompleted = channelReleases(trustState, release.channel).some(
    (facts) => equal(facts.known.id, ended) && outcomeOf('known', fleet, facts) === 'completed'
  )
  return { previous, last, higher: null, undoesCompleted }
}

/**
 * The release in service, followed by those that are rolling out or queued. Without evidence, the
 * newest release that nothing has ended is taken to be in service.
 */
export function standingReleases(
  fleet: FleetKnowledge,
  channel: string,
  before?: Release
): readonly KnownRelease[] {
  const earlier = channelReleases(fleet.trustState, channel).filter(
    ({ known }) => before === undefined || compareOrder(known.body, before) < 0
  )
  const kept = earlier.filter(({ aborted }) => !aborted)
  const isReplaced = ({ known, superseded }: ReleaseFacts): boolean =>
    superseded && kept.some((later) => endsRolloutOf(fleet.trustState, later.known, known))
  const served = kept.findLastIndex((facts) => wasInService(fleet, facts))
  const standing = kept.filter(
    (facts, index) =>
      index === served ||
      (index > served && !isReplaced(facts) && outcomeOf('known', fleet, facts) !== 'halted')
  )
  const live = standing.findIndex(
    (facts, index) => index > 0 && followersOf(fleet, facts).length > 0
  )
  return standing.slice(live < 0 ? -1 : live - 1).map(({ known }) => known)
}

function earlierReleases(trustState: TrustState, release: Release): readonly KnownRelease[] {
  return channelReleases(trustState, release.channel)
    .map(({ known }) => known)
    .filter(({ body }) => compareOrder(body, release) < 0)
}

function hasFilesOf({ body }: KnownRelease, { artifacts }: Release): boolean {
  return artifacts.every(({ treeDigest }) =>
    body.artifacts.some((artifact) => equal(artifact.treeDigest, treeDigest))
  )
}

/** Whether an earlier release of the channel had these files. */
function hasCarried(trustState: TrustState, release: Release): boolean {
  return earlierReleases(trustState, release).some((known) => hasFilesOf(known, release))
}

/** New parameters do not make a new version. */
function namesakeOf(trustState: TrustState, release: Release): KnownRelease | undefined {
  if (release.label === '' || release.kind === 'params') return undefined
  const newest = earlierReleases(trustState, release).findLast(
    ({ body }) => body.label === release.label
  )
  return newest && !hasFilesOf(newest, release) ? newest : undefined
}
