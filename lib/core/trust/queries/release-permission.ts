/**
 * Queries on whether a release may be installed, and on who may send a node remote commands. A release needs
 * enough signers of the trust, the network's list of keys. A refusal forbids it until a resume lifts that: a
 * pause, an abort, or a floor (the oldest release that nodes may run). A widen opens a rollout's later stage.
 */

import { compare, equal, toHex, type Bytes } from '../../base/bytes.ts'
import { memoize } from '../../base/memoize.ts'
import type { Floor } from '../../records/authority/common-fields.ts'
import { isImmediate } from '../../records/authority/pace-extension.ts'
import type { RoleName } from '../../records/authority/roles.ts'
import type { Trust } from '../../records/authority/trust.ts'
import type { RemoteRequest } from '../../records/frames/remote.ts'
import { findStoredRelease, namedTrust } from '../state/derive-state.ts'
import type { KnownControl, KnownRelease } from '../state/known-statement.ts'
import { countSigners, hasKey, hasQuorum } from '../state/quorum.ts'
import { compareOrder } from '../state/release-order.ts'
import type { TrustState } from '../state/trust-state.ts'

export interface Permission {
  readonly have: number
  readonly need: number
  /** Labels of the valid signers, in the trust's order. */
  readonly signers: readonly string[]
}

/**
 * Counts a release's signers under the current trust. Callers check again just before installing.
 * Returns 0 of 1 if there is no trust.
 */
export function permission(
  { trust }: TrustState,
  release: Pick<KnownRelease, 'signers'>
): Permission {
  if (trust === null) return { have: 0, need: 1, signers: [] }
  const { have, need, signers } = countSigners(trust.body, 'release', release)
  return { have, need, signers: signers.map(({ label }) => label) }
}

/** Refusals in force on one release; each list holds the ids of the statements. */
export interface Refusals {
  readonly paused: readonly Bytes[]
  readonly aborted: readonly Bytes[]
  /** The floor that blocks it: the statement that set the floor, and the minimum release. */
  readonly floor: { readonly by: Bytes; readonly release: Bytes } | null
}

/**
 * A refusal counts under the trust it references and lasts until a current quorum lifts it by id.
 * It applies only to releases that reference that trust or an older one. If the
 * release is not held, every refusal that names it applies.
 */
export function refusals(trustState: TrustState, releaseId: Bytes): Refusals {
  const release = findStoredRelease(trustState, releaseId)
  const applicable = activeRefusals(trustState).filter(
    ({ body }) => equal(body.release, releaseId) && appliesTo(body.head.trustVersion, release)
  )
  return {
    paused: applicable.filter(({ body }) => body.action === 'pause').map(({ id }) => id),
    aborted: applicable.filter(({ body }) => body.action === 'abort').map(({ id }) => id),
    floor: release === null ? null : floorAbove(trustState, release)
  }
}

/** A floor in force in a channel: no node goes below `release`, set by statement `by`. */
interface FloorInForce {
  readonly by: Bytes
  readonly trustVersion: number
  readonly release: KnownRelease
}

/** Floors of a channel that name a release held here, highest first. */
export function floors(trustState: TrustState, channel: string): readonly FloorInForce[] {
  return allFloors(trustState).filter(({ release }) => release.body.channel === channel)
}

const allFloors = memoize((trustState: TrustState): readonly FloorInForce[] => {
  const found: FloorInForce[] = []
  const add = (by: Bytes, trustVersion: number, release: KnownRelease | null): void => {
    if (release !== null) found.push({ by, trustVersion, release })
  }
  for (const { id, body } of activeRefusals(trustState)) {
    add(id, body.head.trustVersion, floorRelease(trustState, body.floor, body.release))
  }
  for (const { parsed } of trustState.held.values()) {
    if (parsed.tag !== 'release' || !setsFloor(trustState, parsed.known)) continue
    const { id, body } = parsed.known
    add(id, body.head.trustVersion, floorRelease(trustState, body.floor, id))
  }
  return found.toSorted(
    (a, b) => compareOrder(b.release.body, a.release.body) || compare(a.by, b.by)
  )
})

/** How often a release's rollout has been resumed. Starts at 0 and never decreases. */
export function resumeNumber(trustState: TrustState, releaseId: Bytes): number {
  const numbers = resumesOf(trustState, releaseId).map(({ body }) => body.resume)
  return Math.max(0, ...numbers)
}

/** Node keys excluded by any resume that has the current resume number. */
export function excludedKeys(trustState: TrustState, releaseId: Bytes): readonly Bytes[] {
  const number = resumeNumber(trustState, releaseId)
  const resumes = resumesOf(trustState, releaseId).filter(({ body }) => body.resume === number)
  const keys = new Map(resumes.flatMap(({ body }) => body.exclude.map((key) => [toHex(key), key])))
  return [...keys.values()]
}

/** The highest stage of the widens in force, or null. */
export function widenedTo(trustState: TrustState, releaseId: Bytes): number | null {
  const stages = widensOf(trustState, releaseId).map(({ body }) => body.stage)
  return stages.length === 0 ? null : Math.max(...stages)
}

/** Whether a quorum has told every node to upgrade now. */
export function isWidenedToAll(trustState: TrustState, releaseId: Bytes): boolean {
  return widensOf(trustState, releaseId).some(({ body }) => isImmediate(body))
}

/** The date of the last `widen --all`, or 0. */
export function widenedToAllMs(trustState: TrustState, releaseId: Bytes): number {
  const widens = widensOf(trustState, releaseId).filter(({ body }) => isImmediate(body))
  return Math.max(0, ...widens.map(({ body }) => body.head.issuedMs))
}

/** A resume ends the widens before it, except a `widen --all`, which is often signed during a pause. */
export function widensOf(trustState: TrustState, releaseId: Bytes): TrustState['controls'] {
  const number = resumeNumber(trustState, releaseId)
  return trustState.controls.filter(
    ({ body }) =>
      body.action === 'widen' &&
      equal(body.release, releaseId) &&
      (isImmediate(body) ? body.resume <= number : body.resume === number)
  )
}

/** Whether a resume has lifted this statement: a control, a floor, a brake, a dispute. */
export function isLifted(trustState: TrustState, id: Bytes): boolean {
  return trustState.lifted.has(toHex(id))
}

function resumesOf({ controls }: TrustState, releaseId: Bytes): readonly KnownControl[] {
  return controls.filter(({ body }) => body.action === 'resume' && equal(body.release, releaseId))
}

/** Pauses and aborts that no resume has lifted. */
function activeRefusals(trustState: TrustState): readonly KnownControl[] {
  return trustState.controls.filter(
    ({ id, body }) =>
      (body.action === 'pause' || body.action === 'abort') && !isLifted(trustState, id)
  )
}

function appliesTo(trustVersion: number, release: Pick<KnownRelease, 'body'> | null): boolean {
  return release === null || release.body.head.trustVersion <= trustVersion
}

function floorAbove(trustState: TrustState, release: KnownRelease): Refusals['floor'] {
  const above = floors(trustState, release.body.channel).find(
    (floor) =>
      appliesTo(floor.trustVersion, release) && compareOrder(release.body, floor.release.body) < 0
  )
  return above === undefined ? null : { by: above.by, release: above.release.id }
}

/** A release's floor is a refusal: it counts under the referenced trust until lifted by id. */
function setsFloor(trustState: TrustState, { id, body, signers }: KnownRelease): boolean {
  if (body.floor.tag === 'none' || isLifted(trustState, id)) return false
  const currentStatus = trustState.held.get(toHex(id))?.status.tag
  if (currentStatus === 'admitted') return true
  const named = namedTrust(trustState, body.head.trustId)
  return (
    currentStatus === 'pending' &&
    named !== null &&
    hasQuorum(countSigners(named.body, 'release', { signers }))
  )
}

function floorRelease(trustState: TrustState, floor: Floor, self: Bytes): KnownRelease | null {
  if (floor.tag === 'none') return null
  return findStoredRelease(trustState, floor.tag === 'self' ? self : floor.id)
}

/** The roles that may send each remote command. `logs` has the roles that can also read failure reports. */
export const remoteRoles: Readonly<Record<RemoteRequest['action'], readonly RoleName[]>> = {
  logs: ['root', 'release', 'enrol'],
  restart: ['root', 'release'],
  'stop-run': ['root', 'release'],
  move: ['enrol']
}

/** One key is enough, because no action changes what a node runs. */
export function maySend(
  trust: Trust,
  { action, signer }: Pick<RemoteRequest, 'action' | 'signer'>
): boolean {
  return remoteRoles[action].some((role) => hasKey(trust, role, signer))
}
