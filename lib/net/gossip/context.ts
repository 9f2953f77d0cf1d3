/** Dependencies shared by the gossip components. */
import type { Bytes } from '../../core/base/bytes.ts'
import type { Clock, Random, Log } from '../../core/base/ports.ts'
import { MINUTE } from '../../core/base/units.ts'
import type { EvidencePool, SetRef } from '../../core/evidence/gossip-interface.ts'
import type { AuthId, Heads } from '../../core/records/frames/authority.ts'
import type { AdmissionVerdict } from '../../core/trust/intake/admit.ts'

const fullSettleMs = MINUTE
const minIntervalMs = 500

/** The view of the authority that gossip needs. */
export interface AuthoritySource {
  /** Version of the trust (0: none yet) and authority digest. */
  heads(): Heads
  /** The trust's access policy. `any` until there is a trust. */
  access(): 'any' | 'members'
  /** `unknown` until there is a trust, and until it has reached the join string's checkpoint. */
  privacy(): 'unknown' | 'public' | 'private'
  /** Whether the trust lists this feed, or a signer with this reader key. */
  isSignerKey(key: Bytes): boolean
  /** Whether nodes report without an invite. */
  isOpen(): boolean
  /** Minimum protocol version required by the trust. 0 until there is a trust. */
  protoLow(): number
  /** Returns the reporting key of an encoded membership, or null if the trust rejects it. */
  member(wire: Bytes, nowMs: number): Bytes | null
  /** Changes whenever a membership may have ended. Empty until there is a trust. */
  membershipRules(): string
  /** What a peer needs to learn that its access has ended: the current trust and its revoke. */
  grounds(membership: Bytes | null, peerTrust: number): readonly AuthId[]
  intake(bytes: Bytes, from: string): Promise<AdmissionVerdict>
  /** The statements to offer a peer at trust version `peerTrust` (0 if unknown). */
  list(peerTrust: number): readonly AuthId[]
  read(id: Bytes): Bytes | null
  /** Offered ids that this node lacks or has too few signatures for. */
  wants(ids: readonly AuthId[]): readonly Bytes[]
  /** Whether this is the current or a recent authority digest of this node. */
  hadDigest(digest: Bytes): boolean
  /** The highest epoch and sequence number ever admitted in a channel, or null. */
  height(channel: string): { readonly epoch: number; readonly seq: number } | null
  onChange(fn: () => void): () => void
}

export interface GossipContext {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly network: Bytes
  readonly authority: AuthoritySource
  readonly pool: EvidencePool
  /** Totals across all connections. */
  readonly traffic: TrafficCounters
  /** Applies `scaleInterval` with the current plan's `settle`. */
  scaled(ms: number): number
  /** True until the node has a trust. Statements are then requested from every peer. */
  catchingUp(): boolean
  /** Whether a search for statements that peers may be withholding is running. */
  searching(): boolean
  /** Notifies listeners that peer state changed. */
  changed(): void
  /** Notifies listeners of accepted evidence, and requests any statements a beacon reveals. */
  accepted(item: Bytes, ref: SetRef | null): void
}

/** Shortens an interval by the factor `settleMs` / 60 s, to no less than half a second. */
export function scaleInterval(ms: number, settleMs = fullSettleMs): number {
  const share = Math.min(1, settleMs / fullSettleMs)
  return Math.min(ms, Math.max(minIntervalMs, ms * share))
}

/** Counts gossip frames and their bytes, excluding transport overhead. */
export interface TrafficCounters {
  framesIn: number
  bytesIn: number
  framesOut: number
  bytesOut: number
}

export const createTrafficCounters = (): TrafficCounters => ({
  framesIn: 0,
  bytesIn: 0,
  framesOut: 0,
  bytesOut: 0
})
