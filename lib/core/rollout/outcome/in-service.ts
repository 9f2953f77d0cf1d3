/**
 * Finds a channel's release in service, the newest whose rollout has completed, and what depends on that: the
 * outcomes that new signed statements record, the releases that a seeder keeps, and which release an
 * ambiguous label means.
 */
import { equal, type Bytes } from '../../base/bytes.ts'
import { networkRules } from '../../evidence/modes.ts'
import type { NamedOutcomes } from '../../records/authority/release-extensions.ts'
import { pathReleases } from '../../trust/queries/path-releases.ts'
import { refusals } from '../../trust/queries/release-permission.ts'
import type { KnownRelease } from '../../trust/state/known-statement.ts'
import { admittedReleases, namedInService } from '../../trust/state/release-order.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { followersOf } from '../state/members.ts'
import { channelReleases, type ReleaseFacts } from '../state/release-facts.ts'
import { outcomeOf, type FleetKnowledge } from './outcome.ts'

export function wasInService(input: FleetKnowledge, facts: ReleaseFacts): boolean {
  return outcomeOf('service', input, facts) === 'completed'
}

/** The newest release that completed and was not stopped since, or null if none is known. */
export function releaseInService(input: FleetKnowledge, channel: string): ReleaseFacts | null {
  const releases = channelReleases(input.trustState, channel)
  const found = releases.findLast((facts) => !facts.aborted && wasInService(input, facts))
  return found ?? null
}

export interface CompletedRelease {
  readonly release: Bytes
  readonly epoch: number
  readonly seq: number
}

/**
 * The channel's newest completed release. A node on an older release counts as behind, unlike a
 * node that is only waiting for its turn in a live rollout.
 */
export function newestCompleted(input: FleetKnowledge, channel: string): CompletedRelease | null {
  const found = channelReleases(input.trustState, channel).findLast(
    (facts) => outcomeOf('behind', input, facts) === 'completed'
  )
  if (found === undefined) return null
  const { epoch, seq } = found.known.body
  return { release: found.id, epoch, seq }
}

/**
 * The outcomes that a new statement should name: the release in service, and the newest halted
 * release after it. They cover the channel `only`, or else every channel. `agreed` has the hex ids
 * of the releases on which an open network was seen to agree earlier.
 */
export function outcomesToName(
  input: FleetKnowledge,
  only?: string,
  agreed: readonly string[] = []
): NamedOutcomes {
  const channels = new Set(input.trustState.releases.map(({ body }) => only ?? body.channel))
  const completed: Bytes[] = []
  const halted: Bytes[] = []
  for (const channel of channels) {
    const inService = releaseToName(input, channel, agreed)
    const newest = channelReleases(input.trustState, channel).findLast(
      (facts) => facts === inService || outcomeOf('known', input, facts) === 'halted'
    )
    if (inService !== null) completed.push(inService.id)
    if (newest !== undefined && newest !== inService) halted.push(newest.id)
  }
  return { completed, halted }
}

/** Nodes take a named release as proven, so neither the census nor a forged verdict may name one. */
function releaseToName(
  input: FleetKnowledge,
  channel: string,
  agreed: readonly string[]
): ReleaseFacts | null {
  const { trustsReports } = networkRules(input.pool)
  const found = channelReleases(input.trustState, channel).findLast((facts) => {
    if (facts.aborted) return false
    // The first release replaces no other and needs no proof. Its name keeps it from being pruned.
    if (facts.first && facts.known.body.seq === 1 && wasInService(input, facts)) return true
    if (trustsReports) return outcomeOf('known', input, facts) === 'completed'
    return agreed.includes(facts.hex) || outcomeOf('name', input, facts) === 'completed'
  })
  return found ?? null
}

/** The releases that a seeder keeps: each channel's newest, the one in service, and those on the way to it. */
export function releasesToSeed(trustState: TrustState, newest: number): readonly KnownRelease[] {
  const channels = new Set(trustState.releases.map(({ body }) => body.channel))
  return [...channels].flatMap((channel) => {
    const all = admittedReleases(trustState, channel)
    const usable = all.filter(({ id }) => refusals(trustState, id).aborted.length === 0)
    const inService = namedInService(usable, all)
    const kept = [...inService, ...pathReleases(trustState, channel)]
    return all.filter((release, index) => index < newest || kept.includes(release))
  })
}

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
