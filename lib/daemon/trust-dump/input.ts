/** The data a trust dump is built from, supplied by the daemon or read from a home. */
import type { Bytes } from '../../core/base/bytes.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { TrustDump } from './types.ts'

/** A feed's state in the daemon's store. */
export interface FeedSnapshot {
  readonly key: Bytes
  readonly state: 'reading' | 'forked' | 'junk'
  readonly isDead?: boolean
  readonly length: number
  readonly peers: number
}

export interface DumpInput {
  readonly source: TrustDump['source']
  readonly trustState: TrustState
  /** The highest release number this node has seen on a channel. */
  readonly height: (channel: string) => { readonly epoch: number; readonly seq: number } | null
  readonly pool: Pick<Pool, 'brakes' | 'attestations' | 'freshness' | 'claim'>
  /** Null if no daemon is running. */
  readonly feeds: readonly FeedSnapshot[] | null
  readonly nowMs: number
}
