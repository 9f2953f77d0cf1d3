/** What the stores that accept evidence have in common. */
import type { Bytes } from '../base/bytes.ts'
import type { OfferResult, SetRef } from './gossip-interface.ts'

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
