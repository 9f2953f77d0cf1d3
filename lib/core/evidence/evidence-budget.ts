/** Limits the memory that a node uses for evidence, the signed reports and votes that it gets from peers. */

import { evidenceMemoryBytesMax } from '../base/limits.ts'

/** A unit of evidence that is evicted as a whole. */
export interface Evictable {
  /** Estimated memory use. */
  readonly bytes: number
  drop(): void
}

/** The total memory used by evidence, and the evictable units in eviction order. */
export interface EvidenceUsage {
  readonly bytes: number
  readonly evictable: Iterable<Evictable>
}

/** Memory overhead per item in bytes, excluding the wire form. Measured on Node 20. */
export const OVERHEAD_BYTES = {
  statement: 260,
  reporter: 700,
  census: 1_200,
  rankedRecord: 1_900
} as const

/** Records between checks. This many use less than a thirtieth of the default budget. */
const checkInterval = 1_024

/**
 * Keeps evidence within a memory limit. Evicted units are not accepted again. If nothing more can
 * be evicted, new reports are ignored, and a rollout that needs them blocks.
 */
export class EvidenceBudget {
  readonly #max: number
  readonly #measure: () => EvidenceUsage
  #received = 0
  #isFull = false

  constructor(measure: () => EvidenceUsage, max = evidenceMemoryBytesMax) {
    this.#measure = measure
    this.#max = max
  }

  /** Whether records are being ignored, as of the last check. */
  get isExhausted(): boolean {
    return this.#isFull
  }

  /** Counts an incoming record and returns whether the budget is exhausted. */
  isFull(): boolean {
    this.#received += 1
    if (this.#received % checkInterval === 0) this.enforce()
    return this.#isFull
  }

  enforce(): void {
    const { bytes, evictable } = this.#measure()
    let remaining = bytes
    for (const unit of evictable) {
      if (remaining <= this.#max) break
      remaining -= unit.bytes
      unit.drop()
    }
    this.#isFull = remaining > this.#max
  }
}
