/**
 * The interface between gossip and the pool, a node's store of signed records (evidence) such as reports.
 * Records are grouped into bounded sets that keep the signers with the lowest rank, a hash of the key. A
 * membership is the certificate that shows that a node was invited.
 */

import type { Bytes } from '../base/bytes.ts'
import type { Code } from '../base/error-codes.ts'
import type { SetRef } from '../records/frames/set-ref.ts'

export type { SetRef }

/** A snapshot of one evidence set, for advertising and anti-entropy. */
export interface SetView {
  readonly ref: SetRef
  readonly count: number
  /** Rank of the worst member of a full set, 8 bytes big-endian; all ones while it is not full. */
  readonly kthRank: Bytes
  readonly members: readonly { readonly id: Bytes; readonly wire: Bytes }[]
}

/**
 * The result of offering a record to the pool:
 * - `accepted`: verified and stored; relay it as `spread` says.
 * - `duplicate`: already stored.
 * - `ignored`: irrelevant or outranked, through no fault of the sender.
 * - `rejected`: invalid; the sender should not have relayed it.
 */
export interface OfferResult {
  readonly answer: 'accepted' | 'duplicate' | 'ignored' | 'rejected'
  readonly id: Bytes | null
  readonly spread: 'eager' | 'lazy' | 'none'
  readonly ref: SetRef | null
  /** The record only repeats an earlier one in time, so no decision needs to be made again. */
  readonly isRoutine?: boolean
  /** A condition to log: `CLOCK_SKEW` for a future-dated beacon. */
  readonly code?: Code
}

/** The operations that gossip needs: add a record, list the sets, fetch a record. */
export interface EvidencePool {
  /** `item` is evidence in its wire form, or a membership (first byte 0x75). */
  offer(item: Bytes, nowMs: number): OfferResult
  sets(): readonly SetView[]
  get(id: Bytes): Bytes | null
  /**
   * The membership of the signer of `item`, to be sent first because the peer may lack it. Returns
   * null if it is not needed. Pools that never need one omit this method.
   */
  membershipFor?(item: Bytes): Bytes | null
  /** The part of the set of memberships whose nodes have a status in `known`, or recent evidence. */
  activeMemberships?(nowMs: number, known: () => readonly Bytes[]): SetView
  /** False for a set on a release that is unknown or only history. */
  wantsSet?(ref: SetRef): boolean
  /** Empty sets that tell a new node which release to install, if a peer has them. */
  missingSets?(): readonly SetRef[]
  /** Null if the key is not a member. */
  memberOf?(nodeKey: Bytes): object | null
}

/** Tolerated clock difference between nodes, in either direction. */
export const maxClockSkewMs = 300_000

export const ignored: OfferResult = { answer: 'ignored', id: null, spread: 'none', ref: null }
export const rejected: OfferResult = { answer: 'rejected', id: null, spread: 'none', ref: null }
export const duplicate: OfferResult = { answer: 'duplicate', id: null, spread: 'none', ref: null }

/** An eligible record, for which a store has room. */
export interface Candidate {
  readonly ref: SetRef
  readonly spread: 'eager' | 'lazy'
  /** Whether this exact record is stored. */
  has(idHex: string): boolean
  /** Stores it, once its signature is verified. Returns whether it should be relayed. */
  add(id: Bytes): boolean
}
