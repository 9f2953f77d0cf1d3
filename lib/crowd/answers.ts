/** Constants shared by the stores that accept evidence. */
import type { Offer } from './ports.ts'

/** Tolerated clock difference between nodes, in either direction. */
export const skewMs = 300_000

export const ignored: Offer = { answer: 'ignored', id: null, spread: 'none', ref: null }
export const rejected: Offer = { answer: 'rejected', id: null, spread: 'none', ref: null }
export const duplicate: Offer = { answer: 'duplicate', id: null, spread: 'none', ref: null }
