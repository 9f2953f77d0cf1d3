/** Builds the output of `ota-node versions` from the census, the nodes' periodic reports of what they run. */
import { toHex } from '../../core/base/bytes.ts'
import type { FleetSummary, FleetGroup, Share } from '../../core/evidence/census/fleet-summary.ts'
import { censusPlatforms } from '../../core/rollout/reporting/census.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { Authority } from '../../core/authority/authority.ts'
import type { Clock } from '../../core/base/ports.ts'
import type { Pool } from '../../core/evidence/pool.ts'

interface FleetSources {
  readonly pool: Pool
  readonly authority: Pick<Authority, 'trustState'>
  readonly clock: Clock
}

/** A labelled share of the fleet. Shares and their 95 % margins of error are in ppm. */
export interface LabelledShare {
  readonly name: string
  /** The full z-base-32 id, if this is an admitted release. */
  readonly release?: string
  readonly byCount: Share
  readonly byWeight: Share
}

type LabelledKey = 'versions' | 'platforms' | 'protocols' | 'waits' | 'eras'

export type FleetView = Omit<FleetSummary, LabelledKey> &
  Readonly<Record<LabelledKey, readonly LabelledShare[]>>

/** Reasons why a node is not upgrading, by census flag bit. Scripts match these JSON values. */
const waitNames: Readonly<Record<number, string>> = {
  0: 'held',
  1: 'pinned',
  2: 'something in quarantine',
  3: 'cannot build',
  4: 'asks its operator',
  8: 'state too old for the release'
}

/** Summarises the census records this node holds. */
export function fleetView({ pool, authority, clock }: FleetSources): FleetView {
  return labelFleet(pool.fleet(clock.wallMs()), authority.trustState)
}

/** Replaces the census codes of releases, platforms and eras with readable names. */
export function labelFleet(fleet: FleetSummary, trustState: TrustState): FleetView {
  const eras = new Map(trustState.eras.map(({ body }) => [`${body.bit}`, body.name]))
  return {
    ...fleet,
    versions: fleet.versions.map((part) => ({ ...part, ...labelRelease(part, trustState) })),
    platforms: fleet.platforms.map((part) => ({
      ...part,
      name: censusPlatforms[Number(part.name) - 1] ?? 'other'
    })),
    protocols: fleet.protocols.map((part) => ({ ...part, name: `gossip up to ${part.name}` })),
    waits: fleet.waits.map((part) => ({
      ...part,
      name: waitNames[Number(part.name)] ?? `flag ${part.name}`
    })),
    eras: fleet.eras.map((part) => ({ ...part, name: eras.get(part.name) ?? `bit ${part.name}` }))
  }
}

function labelRelease(
  { name }: FleetGroup,
  trustState: TrustState
): Pick<LabelledShare, 'name' | 'release'> {
  if (/^0*$/.test(name)) return { name: 'nothing installed' }
  const known = trustState.releases.find(({ id }) => toHex(id).startsWith(name))
  if (known === undefined) return { name: `not admitted here (${name})` }
  return { name: known.body.label, release: toZ32(known.id) }
}
