/** Finds the rollout that a published release has to wait for. */
import { equal, toHex } from '../../core/base/bytes.ts'
import { hasSucceeded } from '../../core/evidence/reports/reporter.ts'
import { wasInService } from '../../core/rollout/outcome/in-service.ts'
import { channelReleases, type ReleaseFacts } from '../../core/rollout/state/release-facts.ts'
import { expectedDuration } from '../../core/rollout/plan/duration.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { admittedReleases, compareOrder } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { rolledBackBy } from '../../core/rollout/plan/rollback-release.ts'
import { countedNodes } from '../fleet/rollout-state.ts'
import type { NodeRow } from '../fleet/types.ts'
import type { ChannelStatus } from '../fleet/rollout-observer.ts'
import { followersOf } from '../../core/rollout/state/members.ts'
import { type FleetKnowledge } from '../../core/rollout/outcome/outcome.ts'
import { trustRules } from '../../core/evidence/modes.ts'
import { countResults } from '../../core/grounds/tally.ts'

const endedPhases: ReadonlySet<string> = new Set(['completed', 'halted', 'ended'])

/** The earlier releases of the channel that no statement has ended, newest first. */
function mayBlock(
  trustState: TrustState,
  { body }: Pick<KnownRelease, 'body'>
): readonly KnownRelease[] {
  const ended = body.supersedes ?? body.fixes
  return channelReleases(trustState, body.channel)
    .filter(({ first, aborted, superseded }) => !first && !aborted && !superseded)
    .map(({ known }) => known)
    .filter((known) => compareOrder(known.body, body) < 0 && !(ended && equal(ended, known.id)))
    .toReversed()
}

/** Guesses without peers: the previous release, unless it has had twice the time its plan needs. */
export function likelyBlocking(
  trustState: TrustState,
  release: Pick<KnownRelease, 'body'>,
  nowMs: number
): KnownRelease | null {
  const [previous] = mayBlock(trustState, release)
  if (previous === undefined || (release.body.supersedes ?? release.body.fixes) !== null)
    return null
  const { head, policy } = previous.body
  const startMs = Math.max(head.issuedMs, policy.time.startAtMs)
  return nowMs <
    startMs + 2 * expectedDuration(policy, trustRules(trustState.trust?.body)).withoutTrafficMs
    ? previous
    : null
}

/**
 * Whether a replaced release only gave way to a newer build: no later release is a rollback or names
 * it as faulty, and either no node has tried it, or it has worked and nobody has chosen to end it.
 */
export function wasSkippedForNewer(fleet: FleetKnowledge, { id, body }: KnownRelease): boolean {
  const { trustState, pool } = fleet
  const later = admittedReleases(trustState, body.channel).filter(
    (other) => !equal(other.id, id) && compareOrder(other.body, body) >= 0
  )
  const isRepair = (other: KnownRelease): boolean =>
    rolledBackBy(trustState, other) !== null ||
    (other.body.fixes !== null && equal(other.body.fixes, id))
  if (later.length === 0 || later.some(isRepair)) return false
  if (pool.aggregate(toHex(id)).n === 0) return true
  const facts = channelReleases(trustState, body.channel).find((item) => equal(item.id, id))
  return facts !== undefined && !facts.superseded && hasWorked(fleet, facts)
}

/** Whether the release was in service, or has passed on every node that tried it. */
function hasWorked(fleet: FleetKnowledge, facts: ReleaseFacts): boolean {
  const { failed, held } = fleet.pool.aggregate(facts.hex)
  const canaries = countResults(fleet.pool.reporters(facts.hex)).active
  if (failed + held > 0 || canaries.some(({ result }) => result.kind === 'failed')) return false
  return (canaries.length > 0 && canaries.every(hasSucceeded)) || wasInService(fleet, facts)
}

/** The release that each online node is rolling out. */
function openRollouts(nodeRows: readonly NodeRow[]): readonly string[] {
  return countedNodes(nodeRows).flatMap(({ state, rollout }) =>
    rollout === null || state === 'offline' || endedPhases.has(rollout.phase)
      ? []
      : [rollout.release]
  )
}

/** The number of nodes that are rolling a release out, by their evidence or their status. */
export function countFollowers(
  fleet: FleetKnowledge,
  { id, body }: KnownRelease,
  nodeRows: readonly NodeRow[]
): number {
  const facts = channelReleases(fleet.trustState, body.channel).find((item) => equal(item.id, id))
  if (facts === undefined || facts.aborted || facts.superseded) return 0
  const reported = openRollouts(nodeRows).filter((release) => release === toZ32(id))
  return Math.max(reported.length, followersOf(fleet, facts).length)
}

/** A rollout that has produced no evidence yet shows only in the status of its nodes. */
export function blockingRelease(
  trustState: TrustState,
  release: KnownRelease,
  status: Pick<ChannelStatus, 'release' | 'nodeRows'>
): KnownRelease | null {
  const open = new Set(openRollouts(status.nodeRows))
  const earlier = mayBlock(trustState, release)
  const observed = earlier.find(({ id }) => equal(id, status.release.id))
  if (observed !== undefined || open.has(toZ32(release.id))) return observed ?? null
  return earlier.find(({ id }) => open.has(toZ32(id))) ?? null
}
