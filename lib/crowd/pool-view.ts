import type { Bytes } from '../base/bytes.ts'
import type { Evidence } from '../records/evidence/evidence.ts'
import type { Attestations, Brakes, Claim, Endorsement, Freshness } from './acts/types.ts'
import type { CensusEstimate } from './sets/census-book.ts'
import type { Member } from './sets/census.ts'
import type { U64 } from './draws.ts'
import type { Tiers } from './bands.ts'
import type { Fold } from './sets/fold.ts'
import type { Shadows } from './panel/shadows.ts'
import type { Votes } from './panel/votes.ts'
import type { Reporter } from './sets/reporter.ts'
import type { ReportPlace } from './sets/room.ts'
import type { Rollout } from './rollouts.ts'
import type { PoolSeat } from './sets/seats.ts'
import type { Reading, Word } from './sets/verdicts.ts'
import type { Places } from './sets/membership-book.ts'
import type { Seated } from './weights.ts'

/** What `decide` asks of the evidence. A fleet that shares one view shares one of these. */
export interface PoolView {
  /** The rollout as evidence sees it; null if the release is not kept. */
  rollout(hex: string): Rollout | null
  fold(hex: string): Fold
  reporters(hex: string): readonly Reporter[]
  verdicts(hex: string): Reading
  members(nowMs: number): readonly Member[]
  census(nowMs: number): CensusEstimate
  /** In open membership everybody has a seat, and evidence never halts. */
  readonly isOpen: boolean
  seatOf(nodeKey: Bytes): PoolSeat | null
  /** The fleet by declared responsibility, as far as its certificates are here. */
  tiers(): Tiers
  /** Who waits for its weight, by the hex of its key, and for which stage of a release. */
  heldByWeight(hex: string): ReadonlyMap<string, number>
  /** Whether a node weighs more than the mean of those whose certificates are here. */
  isHeavy(nodeKey: Bytes): boolean
  /** Whether a report of this rank would be among the k that count. */
  lacksReport(hex: string, place: ReportPlace): boolean
  lacksVerdict(hex: string, word: Word, nodeKey: Bytes): boolean
  /** What the first able nodes found in their shadows, before anybody cut over (S115). */
  shadows(hex: string): Shadows
  /** Whether a shadow at this place of the order would add anything. */
  lacksShadow(hex: string, place: U64): boolean
  /** How operators voted on a release; null if it is not kept. */
  votes(hex: string): Votes | null
  /** What brakes do to a release; they run from receipt (S104). */
  brakes(hex: string, nowMs: number): Brakes
  /** What builders say about one artifact, by its place in the release (S54, S55, S56). */
  attestations(hex: string, artifactIndex: number, nowMs: number): Attestations
  /** How the key stands to a release that its policy names beside the signers. */
  endorsement(hex: string, nowMs: number): Endorsement
  /** How old the newest word of the beacons is (S37, S38). */
  freshness(nowMs: number): Freshness
  /** What fresh beacons name and this node never had (S39, S40). */
  claim(nowMs: number): Claim | null
}

export interface PoolOptions {
  /** Stands in for the check of evidence signatures, in a simulated fleet that signs nothing. */
  readonly verify?: (evidence: Evidence) => boolean
  /** Stands in for memberships: the seat of a reporting key by its hex, or null. */
  readonly seatOf?: (hex: string) => PoolSeat | null
  readonly tiers?: Tiers
  /** Stands in for all that sit, where weights are simulated too. */
  readonly seated?: () => readonly Seated[]
  /** The channel this node follows: reports on others go first when memory is short. */
  readonly channel?: string
  /** Most that evidence may take in memory; 32 MiB unless told. */
  readonly bytesMax?: number
  /** Reporting key of this node: its seat stays, however many others speak. */
  readonly own?: Bytes
  /** How many memberships are held; 4,096 and 16,384 unless told. */
  readonly places?: Places
}
