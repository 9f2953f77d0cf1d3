/**
 * The read-only queries that rollout decisions make on the pool, a node's store of signed reports and votes.
 * `hex` is a release id in hex. A verdict is a node's record of a rollout's outcome, the census is an hourly
 * sample of the fleet, and a beacon is a periodic signed summary of the current releases and keys.
 */

import type { Bytes } from '../base/bytes.ts'
import type { Evidence } from '../records/evidence/types.ts'
import type {
  Attestations,
  Brakes,
  WithholdingClaim,
  Endorsement,
  Freshness
} from './roles/types.ts'
import type { CensusEstimate } from './census/census-store.ts'
import type { CensusMember } from './census/census-set.ts'
import type { U64 } from './draws.ts'
import type { Tiers } from './stage-plan.ts'
import type { Aggregate } from './reports/aggregator.ts'
import type { ShadowSummary } from './preflight/shadow-results.ts'
import type { VoteTally } from './preflight/votes.ts'
import type { Reporter } from './reports/reporter.ts'
import type { ReportPosition } from './reports/rollout-evidence.ts'
import type { Rollout } from './rollouts.ts'
import type { PoolMember } from './membership/pool-member.ts'
import type { MajorityVerdict, VerdictKind, FinalVerdicts } from './reports/verdict-set.ts'
import type { MembershipLimits } from './membership/membership-store.ts'
import type { MemberNode } from './weight-delays.ts'
import type { PresenceView } from './presence-store.ts'

export interface PoolView {
  /** Returns null for an unknown release. */
  rollout(hex: string): Rollout | null
  aggregate(hex: string): Aggregate
  reporters(hex: string): readonly Reporter[]
  /** `expired` is the hex key of a voter whose halt no longer counts. */
  verdicts(hex: string, expired?: string): MajorityVerdict
  finalVerdicts(hex: string): FinalVerdicts
  readonly presence: PresenceView
  members(nowMs: number): readonly CensusMember[]
  census(nowMs: number): CensusEstimate
  /** With open membership every key is a member, and evidence never halts a rollout. */
  readonly isOpen: boolean
  /** The memory limit is reached, so reports and presence records are being ignored. */
  readonly isFull?: boolean
  memberOf(nodeKey: Bytes): PoolMember | null
  /** Whether a node was validly invited, but is no member because another node uses the same invite slot. */
  isContested?(nodeKey: Bytes): boolean
  /** Node counts by tier, from the certificates held. */
  tiers(): Tiers
  /** Nodes delayed because of their weight: hex key to the stage they wait for. */
  heldByWeight(hex: string): ReadonlyMap<string, number>
  /** Whether a node's weight is above the mean of the known members. */
  isHeavy(nodeKey: Bytes): boolean
  /** Whether a report from this node would be in the stage's sample, and so is still needed. */
  lacksReport(hex: string, position: ReportPosition): boolean
  lacksVerdict(hex: string, kind: VerdictKind, nodeKey: Bytes): boolean
  /** Results of the shadow runs: test starts without traffic, before the first node upgrades. */
  shadows(hex: string): ShadowSummary
  /** Whether a shadow run by the node at this position is still needed. */
  lacksShadow(hex: string, position: U64): boolean
  /** The operators' votes, or null for an unknown release. */
  votes(hex: string): VoteTally | null
  /** The effect of brakes (single signers' temporary blocks) on a release, timed from their receipt. */
  brakes(hex: string, nowMs: number): Brakes
  /** The builders' results for one artifact. */
  attestations(hex: string, artifactIndex: number, nowMs: number): Attestations
  /** The decision of the endorser named in the release's policy. */
  endorsement(hex: string, nowMs: number): Endorsement
  /** The age of the newest beacons. */
  freshness(nowMs: number): Freshness
  /** A state that fresh beacons report and this node has never had. */
  claim(nowMs: number): WithholdingClaim | null
}

export interface PoolOptions {
  /** Replaces signature verification, for simulations. */
  readonly verify?: (evidence: Evidence) => boolean
  /** Replaces the membership lookup by hex key, for simulations. */
  readonly memberOf?: (hex: string) => PoolMember | null
  readonly tiers?: Tiers
  /** Replaces the list of members, for simulations that use weights. */
  readonly memberList?: () => readonly MemberNode[]
  /** The channel this node follows. Reports on other channels may be evicted. */
  readonly channel?: string
  /** Memory limit for evidence. Default: 32 MiB. */
  readonly bytesMax?: number
  /** This node's key, whose membership is never evicted. */
  readonly own?: Bytes
  /** Membership limits. Default: 4,096 common and 16,384 others. */
  readonly places?: MembershipLimits
}
