import { evidenceHeldBytesMax } from '../../base/limits.ts'

/** A unit of evidence that is evicted as a whole. */
export interface Load {
  /** Estimated memory use. */
  readonly bytes: number
  drop(): void
}

/** The total memory used by evidence, and the evictable units in eviction order. */
export interface Cargo {
  readonly bytes: number
  readonly loose: Iterable<Load>
}

/** Memory overhead per item in bytes, excluding the wire form. Measured on Node 20. */
export const SIZE = { statement: 260, reporter: 700, census: 1_200, voice: 1_900 } as const

/** Records between checks. This many use less than a thirtieth of the default budget. */
const checkInterval = 1_024

/**
 * Keeps evidence within a memory limit. Evicted units are not accepted again. If nothing more can
 * be evicted, new reports are ignored, and a rollout that needs them holds.
 */
export class Ceiling {
  readonly #max: number
  readonly #measure: () => Cargo
  #received = 0
  #isFull = false

  constructor(measure: () => Cargo, max = evidenceHeldBytesMax) {
    this.#measure = measure
    this.#max = max
  }

  /** Counts an incoming record and returns whether the budget is exhausted. */
  isFull(): boolean {
    this.#received += 1
    if (this.#received % checkInterval === 0) this.look()
    return this.#isFull
  }

  look(): void {
    const { bytes, loose } = this.#measure()
    let remaining = bytes
    for (const unit of loose) {
      if (remaining <= this.#max) break
      remaining -= unit.bytes
      unit.drop()
    }
    this.#isFull = remaining > this.#max
  }
}
