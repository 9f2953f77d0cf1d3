/** Constants shared by the stores that accept evidence. */
import type { OfferResult } from './gossip-interface.ts'

/** Tolerated clock difference between nodes, in either direction. */
export const maxClockSkewMs = 300_000

export const ignored: OfferResult = { answer: 'ignored', id: null, spread: 'none', ref: null }
export const rejected: OfferResult = { answer: 'rejected', id: null, spread: 'none', ref: null }
export const duplicate: OfferResult = { answer: 'duplicate', id: null, spread: 'none', ref: null }
