import type { Bytes } from '../base/bytes.ts'
import type { Clock, Dice, Log } from '../base/ports.ts'
import type { EvidencePool, SetRef } from '../crowd/ports.ts'
import type { AuthId, Heads } from '../records/frames/authority.ts'
import type { Verdict } from '../trust/intake/admit.ts'
import type { Traffic } from './traffic.ts'

/** The authority set, as far as a channel needs it. */
export interface AuthoritySource {
  /** Version of the trust (0: none yet) and authority digest. */
  heads(): Heads
  /** Whom the trust lets in; `any` while there is none. */
  access(): 'any' | 'members'
  /** The lowest version of the channel that the trust asks for; 0: there is no trust yet. */
  protoLow(): number
  /** The reporting key that the pair gives a slot to, null if the trust does not know it. */
  member(wire: Bytes, nowMs: number): Bytes | null
  intake(bytes: Bytes, from: string): Promise<Verdict>
  /** Statements kept, of which a peer may ask that stands on trust `peerTrust` (0: unknown). */
  list(peerTrust: number): readonly AuthId[]
  read(id: Bytes): Bytes | null
  /** Ids of those offered that this node lacks, or holds with fewer signatures than it needs. */
  wants(ids: readonly AuthId[]): readonly Bytes[]
  /** Whether this node believes, or lately believed, what a digest stands for. */
  hadDigest(digest: Bytes): boolean
  /** The highest order that was ever admitted here in a channel; null: none. */
  height(channel: string): { readonly epoch: number; readonly seq: number } | null
  onChange(fn: () => void): () => void
}

/** What every part of the channel is handed. */
export interface Hub {
  readonly clock: Clock
  readonly dice: Dice
  readonly log: Log
  readonly network: Bytes
  readonly authority: AuthoritySource
  readonly pool: EvidencePool
  /** What passed on all channels so far. */
  readonly traffic: Traffic
  /** A time of the anti-entropy group, shrunk by `settle` / 60 s, not below half a second. */
  scaled(ms: number): number
  /** No trust is here yet: everybody's authority set is wanted. */
  catchingUp(): boolean
  /** Peers are known to withhold something, or are suspected of it. */
  searching(): boolean
  /** Something about the peers is new: listeners hear of it. */
  changed(): void
  /** Evidence was taken in: listeners hear of it, and what a beacon names is looked for. */
  accepted(item: Bytes, ref: SetRef | null): void
}
