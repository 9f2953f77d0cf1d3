/** Chooses the published release that `promote` or `rollback` issues again. */
import { equal } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { resolveReleaseArgument } from '../home/release-argument.ts'
import { narrowToCurrent, wasInService } from '../../core/rollout/outcome/in-service.ts'
import type { NarrowReleases } from '../../core/trust/queries/resolve-release.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import {
  admittedReleases,
  compareOrder,
  conflictingReleases
} from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import { channelReleases, type ReleaseFacts } from '../../core/rollout/state/release-facts.ts'
import { followersOf } from '../../core/rollout/state/members.ts'
import { type FleetKnowledge, outcomeOf } from '../../core/rollout/outcome/outcome.ts'
import { networkRules } from '../../core/evidence/modes.ts'
import { DAY } from '../../core/base/units.ts'
import { treesKey } from '../../core/records/authority/release.ts'
import { rolledBackBy } from '../../core/rollout/plan/rollback-release.ts'
import { isStartCredible } from '../../core/rollout/outcome/release-queue.ts'

export interface ReleaseHistory {
  readonly trustState: TrustState
  /** Says how the release is known to have failed in the fleet, or returns null. */
  readonly failureOf: (release: KnownRelease) => string | null
  /** Whether it was ever in service; null if that is unknown. */
  readonly wasServed: (release: KnownRelease) => boolean | null
  /** Whether nodes are rolling it out. */
  readonly isLive: (release: KnownRelease) => boolean
  readonly narrow: NarrowReleases
}

/** What the fleet's evidence says. With `isSynced`, peers have supplied all that they have. */
export function fleetHistory(fleet: FleetKnowledge, isSynced: boolean): ReleaseHistory {
  const factsOf = ({ id, body }: KnownRelease) => {
    const all = channelReleases(fleet.trustState, body.channel)
    const index = all.findIndex((facts) => equal(facts.id, id))
    return { facts: all[index], earlier: all.slice(0, index), later: all.slice(index + 1) }
  }
  const isLive = (facts: ReleaseFacts): boolean =>
    !facts.aborted &&
    !facts.superseded &&
    outcomeOf('known', fleet, facts) === null &&
    followersOf(fleet, facts).length > 0
  return {
    trustState: fleet.trustState,
    narrow: (releases) => narrowToCurrent(fleet, releases),
    failureOf(release) {
      const { facts } = factsOf(release)
      return facts && outcomeOf('known', fleet, facts) === 'halted' ? 'was halted' : null
    },
    wasServed(release) {
      const { facts, earlier, later } = factsOf(release)
      if (facts === undefined || wasInService(fleet, facts)) return facts !== undefined
      if (facts.first) return null
      if (facts.superseded || isLive(facts) || wasBlocked(fleet, facts)) return false
      const wouldBeKnown =
        isSynced || later.some((other) => outcomeOf('known', fleet, other) !== null)
      // Where an earlier outcome has survived, this one would have too. The channel's first release
      // has no outcome, so any sign that the members report takes its place.
      const hasRecords =
        earlier.some((other) => wasInService(fleet, other)) ||
        (earlier[0]?.known.body.seq === 1 &&
          [...earlier, facts, ...later].some((other) => wasReportedByMembers(fleet, other)))
      return wouldBeKnown && hasRecords ? false : null
    },
    isLive(release) {
      const { facts, earlier } = factsOf(release)
      if (facts === undefined || !isLive(facts)) return false
      return isStartCredible(fleet, [...earlier, facts], earlier.length)
    }
  }
}

/** Whether a canary's last report blocks the rollout, and no `widen` has accepted that. */
function wasBlocked({ pool }: FleetKnowledge, { hex, widenTo }: ReleaseFacts): boolean {
  const { held, failed, n } = pool.aggregate(hex)
  // A large rollout discounts one node in a hundred.
  return widenTo === 0 && held + failed > Math.floor(n / 100)
}

function wasReportedByMembers(fleet: FleetKnowledge, facts: ReleaseFacts): boolean {
  if (!networkRules(fleet.pool).knowsMembers) return false
  return fleet.pool.aggregate(facts.hex).n > 0 || outcomeOf('known', fleet, facts) !== null
}

export function releaseName({ id, body }: Pick<KnownRelease, 'id' | 'body'>): string {
  return body.label === '' ? toShortZ32(id) : `${toShortZ32(id)} "${escapeText(body.label)}"`
}

/** Says why a release should not be published again, or returns null. */
export function findObjection(
  { trustState, failureOf, wasServed }: ReleaseHistory,
  release: KnownRelease
): string | null {
  const { aborted, paused, floor } = refusals(trustState, release.id)
  if (aborted.length > 0) return 'was aborted'
  if (paused.length > 0) return 'is paused'
  if (floor !== null) return `is below the floor of ${release.body.channel}`
  const failure = failureOf(release)
  if (failure !== null) return failure
  if (conflictingReleases(trustState, release).length > 0 && wasServed(release) !== true)
    return 'has the same number as another release, so nodes did not install it'
  const fix = trustState.releases.find((other) => {
    const faulty = other.body.fixes ?? rolledBackBy(trustState, other)
    return faulty !== null && equal(faulty, release.id)
  })
  return fix === undefined ? null : `was replaced as faulty by ${releaseName(fix)}`
}

/** `name` is a label, an id, or a channel for its newest release. */
export function selectPromotion(
  trustState: TrustState,
  name: string,
  to: string,
  narrow?: NarrowReleases
): KnownRelease {
  const others = trustState.releases.filter(({ body }) => body.channel !== to)
  const release =
    admittedReleases(trustState, name)[0] ?? findNamed(trustState, others, name, narrow)
  if (release.body.channel !== to) return release
  throw new OtaError('USAGE', `release ${releaseName(release)} is already on ${to}`, {
    hint: 'name another channel with --to, or return to it with: ota-publish rollback'
  })
}

/**
 * Without `name`, the target is the last release in service with other files. If the newest release
 * is a rollback it is its own target, so that repeating the command does not go back further.
 * `ended` is the release whose rollout must end, which the newest may be queued behind.
 */
export function selectRollback(
  history: ReleaseHistory,
  channel: string,
  name: string | null
): Readonly<Record<'current' | 'target' | 'ended', KnownRelease>> {
  const { trustState } = history
  const [current, ...earlier] = admittedReleases(trustState, channel)
  if (current === undefined)
    throw new OtaError('NOTHING_TO_DO', `channel ${channel} has no release`)
  const isSame = ({ body }: KnownRelease): boolean =>
    treesKey(body.artifacts) === treesKey(current.body.artifacts)
  const isRollback = rolledBackBy(trustState, current) !== null
  const ended = [current, ...earlier].find(history.isLive) ?? current
  const isGood = (release: KnownRelease): boolean =>
    !isSame(release) &&
    findObjection(history, release) === null &&
    history.wasServed(release) !== false
  if (name === null) {
    const target = isRollback ? current : earlier.find(isGood)
    if (target !== undefined) return { current, target, ended }
    throw new OtaError('NOTHING_TO_DO', `channel ${channel} has no earlier good release`)
  }
  // A rollback never targets the current files, so a shared label means the last release in service.
  const target = findNamed(trustState, [current, ...earlier], name, (releases) => {
    const served = earlier.find((release) => releases.includes(release) && isGood(release))
    // A repeated command must not go back further.
    if (isRollback && releases.includes(current)) return [current]
    return served === undefined ? releases : [served]
  })
  if (target.body.channel !== channel) {
    throw new OtaError('USAGE', `release ${releaseName(target)} is not on ${channel}`, {
      hint: `pass --channel ${target.body.channel}`
    })
  }
  if (!isSame(target)) return { current, target, ended: ended === target ? current : ended }
  if (isRollback) return { current, target: current, ended }
  throw new OtaError('USAGE', `release ${releaseName(target)} is the current one of ${channel}`, {
    hint: 'name the release to return to, or none for the previous one'
  })
}

/** The rollout that a hotfix names as superseded, or null if all are over. */
export function selectUnfinished(fleet: FleetKnowledge, channel: string): KnownRelease | null {
  const { isLive } = fleetHistory(fleet, false)
  const all = channelReleases(fleet.trustState, channel)
  const isOver = (facts: ReleaseFacts): boolean =>
    facts.first || outcomeOf('known', fleet, facts) !== null
  const open = all
    .slice(all.findLastIndex(isOver) + 1)
    .filter(({ aborted, superseded }) => !aborted && !superseded)
    .map(({ known }) => known)
  return open.findLast(isLive) ?? open.at(-1) ?? null
}

/** Files that left service longer ago may no longer suit the database or other services. */
const recentDays = 30

/** Why a rollback to `target` must go through stages, or null if all nodes may return at once. */
export function whyRollbackIsStaged(
  history: ReleaseHistory,
  target: KnownRelease,
  nowMs: number
): string | null {
  const { trustState, wasServed } = history
  const objection = findObjection(history, target)
  if (objection !== null) return `it ${objection}`
  if (!(wasServed(target) ?? target.body.seq === 1))
    return 'it is not known to have been in service'
  const later = admittedReleases(trustState, target.body.channel).filter(
    ({ body }) => compareOrder(body, target.body) > 0
  )
  if (later.some(({ body }) => body.kind === 'stateful'))
    return "the app's state has been migrated since"
  const isOld = later.some(
    (release) =>
      release.body.head.issuedMs < nowMs - recentDays * DAY &&
      treesKey(release.body.artifacts) !== treesKey(target.body.artifacts) &&
      findObjection(history, release) === null &&
      wasServed(release) !== false
  )
  return isOld ? `it left service over ${recentDays} days ago` : null
}

/** A label may name several of the `preferred` releases if they have the same files. */
function findNamed(
  trustState: TrustState,
  preferred: readonly KnownRelease[],
  name: string,
  narrow: NarrowReleases = (releases) => releases
): KnownRelease {
  const labelled = preferred
    .filter(({ body }) => body.label === name)
    .toSorted((a, b) => b.body.head.issuedMs - a.body.head.issuedMs)
  const trees = new Set(labelled.map(({ body }) => treesKey(body.artifacts)))
  if (labelled[0] !== undefined && trees.size === 1) return labelled[0]
  const wanted = resolveReleaseArgument(trustState, name, (releases) => {
    const own = releases.filter((release) => preferred.includes(release))
    return narrow(own.length > 0 ? own : releases)
  })
  const release = trustState.releases.find(({ id }) => equal(id, wanted))
  if (release !== undefined) return release
  throw new OtaError('THRESHOLD_NOT_MET', `release ${toShortZ32(wanted)} has no quorum`)
}
