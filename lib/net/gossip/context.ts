/** Dependencies shared by the gossip components. */
import type { Bytes } from '../../core/base/bytes.ts'
import type { Clock, Random, Log } from '../../core/base/ports.ts'
import { MINUTE } from '../../core/base/units.ts'
import type { EvidencePool, SetRef } from '../../core/evidence/gossip-interface.ts'
import type { AuthoritySource } from './authority-source.ts'

const fullSettleMs = MINUTE
const minIntervalMs = 500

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
  /** The nodes that have a status record. Absent if no member is ever taken for departed. */
  readonly statusKeys?: (() => readonly Bytes[]) | undefined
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
