import { evidenceHeldBytesMax } from '../../base/limits.ts'

/** Evidence that goes as one when there is too much of it. */
export interface Load {
  /** What it takes in memory. */
  readonly bytes: number
  drop(): void
}

/** What evidence takes, all together, and what of it may go, the first to go first. */
export interface Cargo {
  readonly bytes: number
  readonly loose: Iterable<Load>
}

/** Measured in Node 20, beside the bytes of the wire form: objects, ids, places, and the view. */
export const SIZE = { statement: 260, reporter: 700, census: 1_200, voice: 1_900 } as const

/** Statements between two looks: they take less than a thirtieth of the whole. */
const lookEvery = 1_024

/**
 * Holds all evidence below one number of bytes. What is over goes whole and is not asked for again;
 * where nothing may go any more, no new report is taken in, and a rollout that lacks some holds.
 */
export class Ceiling {
  readonly #max: number
  readonly #cargo: () => Cargo
  #news = 0
  #isFull = false

  constructor(cargo: () => Cargo, max = evidenceHeldBytesMax) {
    this.#cargo = cargo
    this.#max = max
  }

  /** Counts one statement that came; true while there is no room for it. */
  isFull(): boolean {
    this.#news += 1
    if (this.#news % lookEvery === 0) this.look()
    return this.#isFull
  }

  look(): void {
    const { bytes, loose } = this.#cargo()
    let left = bytes
    for (const load of loose) {
      if (left <= this.#max) break
      left -= load.bytes
      load.drop()
    }
    this.#isFull = left > this.#max
  }
}
