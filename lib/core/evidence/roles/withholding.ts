/**
 * Detects that statements, such as releases or a new trust (list of keys), are withheld from this node. It
 * uses beacons: designated keys periodically sign the newest trust and a digest of all current statements.
 * Old beacons suggest that the node is cut off; an unknown digest shows that it lacks something.
 */

import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import { DAY, HOUR } from '../../base/units.ts'
import type { Beacon } from '../../records/evidence/types.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import type { BeaconStore } from './beacon-store.ts'
import type { RoleContext } from './role-context.ts'
import type { RoleRecord } from './role-record.ts'
import type { Freshness, WithholdingClaim } from './types.ts'

/** The state is stale after six missed beacons, and frozen after a day without any. */
const staleMs = HOUR
const frozenMs = DAY

/**
 * The trust state is as fresh as the k-th most recent beacon key, where k is the role's threshold.
 * With fewer keys heard it is never fresh, and its age counts from `waitingMs`.
 */
export function evaluateFreshness(
  store: BeaconStore,
  { beacons, beaconsNeeded }: RoleContext,
  waitingMs: number,
  nowMs: number
): Freshness {
  if (beacons.size === 0) return { state: 'none' }
  const dates = [...beacons.keys()]
    .flatMap((signer) => store.signedBy(signer).slice(0, 1))
    .map(({ tsMs }) => tsMs)
    .toSorted((a, b) => b - a)
  const thresholdMs = dates[beaconsNeeded - 1]
  const sinceMs = thresholdMs ?? waitingMs
  const ageMs = Math.max(0, nowMs - sinceMs)
  const isStale = ageMs >= staleMs || thresholdMs === undefined
  const state = ageMs >= frozenMs ? 'frozen' : isStale ? 'stale' : 'fresh'
  return { state, ageMs: thresholdMs === undefined ? null : ageMs, sinceMs }
}

/** Whether a digest matches this node's current trust state or an earlier one. */
export type HadDigest = (digest: Bytes) => boolean

interface Report {
  readonly label: string
  readonly code: WithholdingClaim['code']
  readonly beacon: Beacon
  /** The key's previous beacon also reported something this node lacks. */
  readonly isRepeated: boolean
}

/**
 * Finds a state that fresh beacons report and this node has never had. Uses the newest
 * beacon of each key and returns the most common claim.
 */
export function detectWithholding(
  store: BeaconStore,
  context: RoleContext,
  hadDigest: HadDigest,
  nowMs: number
): WithholdingClaim | null {
  const reports = [...context.beacons].flatMap(([signer, { label }]): readonly Report[] => {
    const [newest, previous] = store.signedBy(signer)
    if (newest === undefined || !isFresh(newest, nowMs)) return []
    const code = classify(newest.payload, context.trustState, hadDigest)
    const previousCode =
      previous === undefined ? null : classify(previous.payload, context.trustState, hadDigest)
    return code === null
      ? []
      : [{ label, code, beacon: newest.payload, isRepeated: previousCode !== null }]
  })
  const [first] = reports.toSorted(
    (a, b) => countMatching(reports, b) - countMatching(reports, a) || byPriority(a, b)
  )
  if (first === undefined) return null
  const { trustVersion, trustId, digest } = first.beacon
  return {
    code: first.code,
    by: reports.map(({ label }) => label).toSorted(),
    majority: reports.length * 2 > context.beacons.size,
    alarm: reports.some(({ isRepeated }) => isRepeated),
    trustVersion,
    trustId,
    digest
  }
}

function isFresh({ tsMs, endMs }: RoleRecord<Beacon>, nowMs: number): boolean {
  return nowMs < tsMs + staleMs && nowMs <= endMs
}

/** Returns null if the beacon agrees with this node or is behind it. */
function classify(
  { trustVersion, trustId, digest }: Beacon,
  trustState: TrustState,
  hadDigest: HadDigest
): WithholdingClaim['code'] | null {
  const { trust, trusts, fork } = trustState
  // An unknown older trust is not missing: the chain may have skipped it.
  const isAhead = trustVersion >= (trust?.body.version ?? 0)
  const hasTrust = [...trusts, ...fork].some(({ id }) => equal(id, trustId))
  if (isAhead && !hasTrust) return 'TRUST_WITHHELD'
  return hadDigest(digest) ? null : 'WITHHELD'
}

function countMatching(reports: readonly Report[], report: Report): number {
  return reports.filter(
    ({ code, beacon }) => code === report.code && equal(beacon.digest, report.beacon.digest)
  ).length
}

/** A missing trust first, then the higher version, then the smaller digest. */
function byPriority(a: Report, b: Report): number {
  if (a.code !== b.code) return a.code === 'TRUST_WITHHELD' ? -1 : 1
  if (a.beacon.trustVersion !== b.beacon.trustVersion)
    return b.beacon.trustVersion - a.beacon.trustVersion
  return toHex(a.beacon.digest) < toHex(b.beacon.digest) ? -1 : 1
}
