/**
 * Indexes the accepted releases, and the keys that may sign attestations (results of rebuilding a release),
 * brakes (temporary blocks of a rollout) and beacons (periodic summaries of the current statements). The keys
 * come from the trust, the network's signed list of keys and their roles.
 */

import { toHex } from '../../base/bytes.ts'
import type { Member, RoleName } from '../../records/authority/roles.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import type { KnownRelease } from '../../trust/state/known-statement.ts'
import { countSigners, roleMembers } from '../../trust/state/quorum.ts'

export interface RoleContext {
  readonly trustState: TrustState
  /** Members of the current trust, by hex key. */
  readonly builders: ReadonlyMap<string, Member>
  readonly brakers: ReadonlyMap<string, Member>
  readonly beacons: ReadonlyMap<string, Member>
  /** Distinct keys required for a brake to take effect, and for the state to be fresh. */
  readonly brakesNeeded: number
  readonly beaconsNeeded: number
  /** Releases by evidence subject: the first 16 bytes of the id, in hex. */
  readonly releases: ReadonlyMap<string, KnownRelease>
}

export function buildRoleContext(trustState: TrustState): RoleContext {
  return {
    trustState,
    builders: membersByKey(trustState, 'build'),
    brakers: membersByKey(trustState, 'brake'),
    beacons: membersByKey(trustState, 'beacon'),
    brakesNeeded: threshold(trustState, 'brake'),
    beaconsNeeded: threshold(trustState, 'beacon'),
    releases: new Map(settledReleases(trustState).map((release) => [subjectOf(release), release]))
  }
}

/**
 * Releases that have ever reached their quorum, so that one awaiting signatures under a new trust
 * keeps its evidence. Drafts are excluded.
 */
function settledReleases({ releases, held }: TrustState): readonly KnownRelease[] {
  const settled = [...held.values()].flatMap(({ parsed, settled: isSettled }) =>
    parsed.tag === 'release' && isSettled ? [parsed.known] : []
  )
  return [...settled, ...releases]
}

function subjectOf({ id }: KnownRelease): string {
  return toHex(id.subarray(0, 16))
}

function membersByKey({ trust }: TrustState, role: RoleName): ReadonlyMap<string, Member> {
  const members = trust === null ? [] : roleMembers(trust.body, role)
  return new Map(members.map((member) => [toHex(member.key), member]))
}

function threshold({ trust }: TrustState, role: RoleName): number {
  return trust === null ? 1 : countSigners(trust.body, role, { signers: [] }).need
}
