import { PPM } from '../base/units.ts'
import type { Evidence } from '../records/evidence/evidence.ts'
import { chance, draws } from './dice.ts'
import { simEpochMs } from './network.ts'
import type { WorldOptions } from './options.ts'
import type { Side } from './side.ts'

/** Who hears whom: all of a fleet each other, or for a while only those on the same side. */
export class Sides {
  /** The larger one. */
  readonly main: Side
  readonly all: readonly Side[]
  readonly #other: Side | null
  readonly #seed: number
  readonly #sharePpm: number
  readonly #fromMs: number
  readonly #untilMs: number
  #isHealed = false

  constructor({ seed, partition }: WorldOptions, make: () => Side) {
    this.main = make()
    this.#other = partition ? make() : null
    this.all = this.#other === null ? [this.main] : [this.main, this.#other]
    this.#seed = seed
    this.#sharePpm = partition?.sharePpm ?? 0
    this.#fromMs = simEpochMs + (partition?.fromMs ?? Infinity)
    this.#untilMs = this.#fromMs + (partition?.forMs ?? 0)
  }

  /** The side a node is on, now and ever: apart from the time of the partition they are as one. */
  of(index: number): Side {
    if (this.#other === null) return this.main
    const isCut = chance(this.#seed, index, draws.side, 0) * PPM < this.#sharePpm
    return isCut ? this.#other : this.main
  }

  /** What a node says is heard one tick later, on the other side once that is reached again. */
  say(index: number, evidence: Evidence, nowMs: number): void {
    const own = this.of(index)
    const isApart = nowMs >= this.#fromMs && nowMs < this.#untilMs
    for (const side of this.all) {
      if (side === own || !isApart) side.outbox.push(evidence)
      else side.owed.push(evidence)
    }
  }

  /** What was said apart is heard by the others once they are together again. */
  heal(nowMs: number): void {
    if (this.#isHealed || nowMs < this.#untilMs) return
    this.#isHealed = true
    for (const side of this.all) {
      side.outbox.push(...side.owed)
      side.owed = []
    }
  }
}
