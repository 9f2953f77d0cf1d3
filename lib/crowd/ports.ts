import type { Bytes } from '../base/bytes.ts'
import type { Code } from '../base/codes.ts'
import type { SetRef } from '../records/frames/set-ref.ts'

export type { SetRef }

/** A live set as it is advertised and walked. */
export interface SetView {
  readonly ref: SetRef
  readonly count: number
  /** Rank of the worst member of a full set, 8 bytes big-endian; all ones while it is not full. */
  readonly kthRank: Bytes
  readonly members: readonly { readonly id: Bytes; readonly wire: Bytes }[]
}

/**
 * accepted: verified, held, to be forwarded · duplicate: held already · ignored: not for us, or
 * beaten, no fault of the sender · rejected: the neighbour should have known.
 */
export interface Offer {
  readonly answer: 'accepted' | 'duplicate' | 'ignored' | 'rejected'
  readonly id: Bytes | null
  readonly spread: 'eager' | 'lazy' | 'none'
  readonly ref: SetRef | null
  /** Worth an event: `CLOCK_SKEW`, a beacon key dates itself ahead of the clock (S48). */
  readonly code?: Code
}

/** What gossip needs of the evidence: take one in, list what there is, give one out. */
export interface EvidencePool {
  /** `item` is evidence in its wire form, or a membership (first byte 0x75). */
  offer(item: Bytes, nowMs: number): Offer
  sets(): readonly SetView[]
  get(id: Bytes): Bytes | null
  /**
   * The membership of whoever said `item`, where not everybody knows it: it goes before the item.
   * Null: nothing is needed; absent: nothing ever is.
   */
  vouch?(item: Bytes): Bytes | null
}
