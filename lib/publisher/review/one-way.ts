/**
 * Explains what prevents a rollback: an irreversible (one-way) change of the app's data, or a floor, the
 * oldest release that nodes may install. The texts are safe for a terminal.
 */
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { escapeText, listFirst } from '../../core/base/format-text.ts'
import type { Floor } from '../../core/records/authority/common-fields.ts'
import { readsSchema, schemaReaderOf } from '../../core/records/authority/data-format.ts'
import { inServiceOf } from '../../core/records/authority/release-extensions.ts'
import type { Release } from '../../core/records/authority/release.ts'
import { convertedSchema, releaseBefore } from '../../core/trust/queries/conversions.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { admittedReleases, compareOrder } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import type { KnownStatus } from '../../net/gossip/status/status-table.ts'

/** What a signer knows. `statuses` is absent if the nodes were not asked. */
export interface KnownFleet {
  readonly trustState: TrustState | null
  readonly statuses?: readonly Pick<KnownStatus, 'key' | 'report'>[] | undefined
}

const namedMax = 10

/** A floor binds every node, whereas `state.oneWay` binds only those that have converted their data. */
export const floorEffect = 'new nodes run nothing until a release at or above the floor has passed'

/** The warnings for the review of a release. */
export function oneWayWarnings(fleet: KnownFleet, release: Release): readonly string[] {
  const schema = convertedSchema(fleet.trustState, release)
  const conversion = `one-way: a node that starts it converts its data to schema ${schema}, and cannot go back after a halt or an abort`
  return [...(schema === null ? [] : [conversion]), ...strandedNodes(fleet, release)]
}

/**
 * What an abort does if some nodes cannot go back, or null if all can.
 * @param floor The floor that the abort itself sets.
 */
export function abortWithoutRollback(
  fleet: KnownFleet,
  { id, body }: KnownRelease,
  floor: Floor
): string | null {
  const { trustState } = fleet
  const stays = `the rollout ends, but nodes that have started it cannot go back${namesOn(fleet, id)}`
  const schema = convertedSchema(trustState, body)
  if (schema !== null)
    return `${stays}; they keep it until a fix reads their data, of schema ${schema}`
  const before = trustState && releaseBefore(trustState, body)
  if (floor.tag === 'self' || (trustState && before && isBelowFloor(trustState, before, floor)))
    return `${stays}; a floor keeps them on it until a newer release`
  if (body.seq === 1 && before === null) return `${stays}; they keep it until a newer release`
  return body.kind === 'stateful'
    ? 'the rollout ends and nodes roll back, except those that would lose data because the migration has no way back'
    : null
}

function isBelowFloor(trustState: TrustState, release: KnownRelease, added: Floor): boolean {
  if (refusals(trustState, release.id).floor !== null) return true
  const lowest = added.tag === 'release' ? findStoredRelease(trustState, added.id) : null
  return lowest !== null && compareOrder(release.body, lowest.body) < 0
}

/** Names the nodes that run a release, in parentheses. Empty if none is known. */
export function namesOn({ statuses = [] }: KnownFleet, release: Bytes): string {
  const names = namesOf(
    statuses.filter(({ report }) => report.running && equal(report.running, release))
  )
  return names === '' ? '' : ` (${names})`
}

/** The conversions since the release in service, which this release cannot follow. */
function strandedNodes(fleet: KnownFleet, release: Release): readonly string[] {
  const { trustState } = fleet
  if (trustState === null) return []
  const earlier = admittedReleases(trustState, release.channel).filter(
    ({ body }) => compareOrder(body, release) < 0
  )
  const { completed } = inServiceOf(release)
  const served = earlier.findIndex(({ id }) => completed.some((one) => equal(one, id)))
  return earlier.slice(0, Math.max(0, served) + 1).flatMap(({ id, body }) => {
    const schema = convertedSchema(trustState, body)
    if (schema === null || readsSchema(schemaReaderOf(release), schema) === true) return []
    const name = escapeText(body.label) || toShortZ32(id)
    return `nodes that have started ${name}${namesOn(fleet, id)} cannot take this release: it does not read their data, of schema ${schema}`
  })
}

function namesOf(statuses: NonNullable<KnownFleet['statuses']>): string {
  const names = statuses.map(({ key, report }) => escapeText(report.name) || toShortZ32(key))
  return listFirst(names.toSorted(), namedMax)
}
