/** Decides which release is meant by a label that several releases share. */
import { equal } from '../../base/bytes.ts'
import type { KnownRelease } from '../../trust/state/known-statement.ts'
import { followersOf } from '../state/liveness.ts'
import { releaseInService } from './in-service.ts'
import { outcomeOf, type FleetKnowledge } from './outcome.ts'
import { channelReleases, type ReleaseFacts } from '../state/release-facts.ts'

interface Meaning {
  readonly release: KnownRelease
  /** `unreported`: nothing has ended its rollout, but no node is known to follow it either. */
  readonly role: 'live' | 'unreported' | 'in-service'
}

/**
 * Narrows the releases that share a label to the release that is rolling out, or else the release
 * in service. Several releases remain if none is rolling out or in service, or if several channels
 * have such a release. Releases of the channel `preferred` hide those of other channels.
 */
export function narrowToCurrent(
  fleet: FleetKnowledge,
  releases: readonly KnownRelease[],
  preferred?: string
): readonly KnownRelease[] {
  const own = releases.filter(({ body }) => body.channel === preferred)
  const candidates = own.length > 0 ? own : releases
  const channels = [...new Set(candidates.map(({ body }) => body.channel))]
  const meanings = channels.flatMap((channel) => meaningIn(fleet, channel, candidates) ?? [])
  const lastMs = Math.max(...meanings.map(({ release }) => release.body.head.issuedMs))
  // A channel without nodes never reports, so its releases must not outrank later ones.
  const live = meanings.filter(
    ({ role, release }) =>
      role === 'live' || (role === 'unreported' && release.body.head.issuedMs === lastMs)
  )
  const chosen = live.length > 0 ? live : meanings
  return chosen.length > 0 ? chosen.map(({ release }) => release) : candidates
}

function meaningIn(
  fleet: FleetKnowledge,
  channel: string,
  candidates: readonly KnownRelease[]
): Meaning | null {
  const isCandidate = ({ id }: ReleaseFacts): boolean =>
    candidates.some((candidate) => equal(candidate.id, id))
  const all = channelReleases(fleet.trustState, channel)
  const inService = releaseInService(fleet, channel)
  const later = all
    .slice(inService === null ? 0 : all.indexOf(inService) + 1)
    .filter(({ aborted, superseded }) => !aborted && !superseded)
  const isHalted = (facts: ReleaseFacts): boolean => outcomeOf('known', fleet, facts) === 'halted'
  // A halted release awaits an abort or a resume until another is published.
  const open = later.filter(
    (facts) => isCandidate(facts) && (!isHalted(facts) || facts === later.at(-1))
  )
  const live = open.findLast((facts) => isHalted(facts) || followersOf(fleet, facts).length > 0)
  if (live !== undefined) return { release: live.known, role: 'live' }
  const newest = open.at(-1)
  if (newest !== undefined) return { release: newest.known, role: 'unreported' }
  return inService && isCandidate(inService)
    ? { release: inService.known, role: 'in-service' }
    : null
}
