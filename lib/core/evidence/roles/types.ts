/**
 * Result types of the queries on brakes (single signers' temporary blocks of a rollout), attestations
 * (results of rebuilding a release), endorsements (outside approval) and beacons (periodic signed summaries
 * of the current statements). The trust is the network's signed list of keys.
 */

import type { Bytes } from '../../base/bytes.ts'
import type { Brake } from '../../records/evidence/types.ts'

/** An active brake, as shown to operators. Times are in unix ms. */
export interface BrakeView {
  readonly id: Bytes
  readonly key: Bytes
  /** The key's label in the current trust. */
  readonly label: string
  /** A brake runs from its receipt on this node, regardless of its signed date. */
  readonly receivedMs: number
  readonly untilMs: number
  readonly reason: Brake['reason']
  readonly note: string
}

/** The current effect of brakes on one release. */
export interface Brakes {
  /** Active brakes, one per key, sorted by label. */
  readonly live: readonly BrakeView[]
  /** Whether enough keys are braking to stop the rollout. */
  readonly acts: boolean
  /** When the rollout is released again, or null if it is not stopped. */
  readonly untilMs: number | null
  /** When brakes last expired. The observation time of the rollout's stage restarts from then. */
  readonly lastEndMs: number | null
}

/** The builders' results for one artifact of a release. */
export interface Attestations {
  /** Distinct organisations that reproduced the signed tree, sorted. */
  readonly organisations: readonly string[]
  /** Labels of their builders, sorted. */
  readonly builders: readonly string[]
  /** Builds that produced a different tree and have not been lifted by a resume. */
  readonly conflicts: readonly Dispute[]
}

export interface Dispute {
  readonly id: Bytes
  readonly label: string
  readonly organisation: string
  readonly treeDigest: Bytes
}

/** The decision of the external key that a release's policy names as its endorser. */
export interface Endorsement {
  readonly state: 'missing' | 'given' | 'over' | 'taken-back' | 'contradicts'
  /** Expiry time, or null if there is none. */
  readonly untilMs: number | null
}

/**
 * The age of the newest beacons; `none` if the trust lists no beacon keys. `ageMs` is null if too
 * few keys have been heard. `sinceMs` is the time from which the age is measured.
 */
export type Freshness =
  | { readonly state: 'none' }
  | {
      readonly state: 'fresh' | 'stale' | 'frozen'
      readonly ageMs: number | null
      readonly sinceMs: number
    }

/** A state that fresh beacons report and this node never had. It can only delay the node. */
export interface WithholdingClaim {
  /** Whether a trust is missing, or only the state digest is unknown. */
  readonly code: 'TRUST_WITHHELD' | 'WITHHELD'
  /** Labels of the beacons, sorted. */
  readonly by: readonly string[]
  /** More than half of the beacon keys report it. Only then does the node wait. */
  readonly majority: boolean
  /** At least one key has reported it twice in a row. */
  readonly alarm: boolean
  readonly trustVersion: number
  readonly trustId: Bytes
  readonly digest: Bytes
}

/**
 * An opaque record to persist across restarts. `wire` is encoded evidence, or a one-byte marker
 * whose `receivedMs` is the start of the wait for beacons.
 */
export interface PersistedRecord {
  readonly wire: Bytes
  readonly receivedMs: number
}
