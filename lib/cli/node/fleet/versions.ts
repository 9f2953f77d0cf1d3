import { toHex } from '../../../base/bytes.ts'
import type { Fleet, Part, Share } from '../../../crowd/sets/fleet.ts'
import { censusPlatforms } from '../../../rollout/say/census.ts'
import type { Believed } from '../../../trust/belief/believed.ts'
import { toName } from '../../../trust/names.ts'
import type { Around } from '../around.ts'

/** A share with a name people know; shares and their 95 % half widths in ppm. */
export interface NamedPart {
  readonly name: string
  /** Whole z32 id, of a release that is still believed. */
  readonly release?: string
  readonly byCount: Share
  readonly byWeight: Share
}

type Named = 'versions' | 'platforms' | 'protocols' | 'waits' | 'eras'

/** `ota-node versions` as a value. */
export interface FleetView extends Omit<Fleet, Named> {
  readonly versions: readonly NamedPart[]
  readonly platforms: readonly NamedPart[]
  readonly protocols: readonly NamedPart[]
  readonly waits: readonly NamedPart[]
  readonly eras: readonly NamedPart[]
}

/** What keeps nodes from taking releases, in the order of the flags of a census. */
const waitNames: Readonly<Record<number, string>> = {
  0: 'held',
  1: 'pinned',
  2: 'something in quarantine',
  3: 'cannot build',
  4: 'asks its operator',
  8: 'state too old for the release'
}

/** The fleet as the censuses that this node holds tell, with the names of this moment. */
export function fleetView({
  pool,
  authority,
  clock
}: Pick<Around, 'pool' | 'authority' | 'clock'>): FleetView {
  return named(pool.fleet(clock.wallMs()), authority.believed)
}

/** Gives releases, platforms and eras their names. */
export function named(fleet: Fleet, believed: Believed): FleetView {
  const eras = new Map(believed.eras.map(({ body }) => [`${body.bit}`, body.name]))
  return {
    ...fleet,
    versions: fleet.versions.map((part) => ({ ...part, ...releaseNamed(part, believed) })),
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

function releaseNamed({ name }: Part, believed: Believed): Pick<NamedPart, 'name' | 'release'> {
  if (/^0*$/.test(name)) return { name: 'nothing installed' }
  const known = believed.releases.find(({ id }) => toHex(id).startsWith(name))
  if (known === undefined) return { name: `not admitted here (${name})` }
  return { name: known.body.label, release: toName(known.id) }
}
