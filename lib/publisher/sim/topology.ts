import { PPM } from '../../core/base/units.ts'
import type { Evidence } from '../../core/records/evidence/types.ts'
import { randomFor, randomStreams } from './random.ts'
import { simEpochMs } from './network.ts'
import type { SimulationOptions } from './options.ts'
import type { PartitionSide } from './partition-side.ts'

/** Routes evidence between simulated nodes, delaying it across a network partition. */
export class Topology {
  /** The larger side. */
  readonly main: PartitionSide
  readonly all: readonly PartitionSide[]
  readonly #other: PartitionSide | null
  readonly #seed: number
  readonly #sharePpm: number
  readonly #fromMs: number
  readonly #untilMs: number
  #isHealed = false

  constructor({ seed, partition }: SimulationOptions, createSide: () => PartitionSide) {
    this.main = createSide()
    this.#other = partition ? createSide() : null
    this.all = this.#other === null ? [this.main] : [this.main, this.#other]
    this.#seed = seed
    this.#sharePpm = partition?.sharePpm ?? 0
    this.#fromMs = simEpochMs + (partition?.fromMs ?? Infinity)
    this.#untilMs = this.#fromMs + (partition?.forMs ?? 0)
  }

  /** A node's side, which is fixed. Outside the partition both sides receive the same evidence. */
  sideOf(index: number): PartitionSide {
    if (this.#other === null) return this.main
    const isCutOff = randomFor(this.#seed, index, randomStreams.side, 0) * PPM < this.#sharePpm
    return isCutOff ? this.#other : this.main
  }

  /** Queues evidence for the next tick or, across an active partition, until it heals. */
  broadcast(index: number, evidence: Evidence, nowMs: number): void {
    const origin = this.sideOf(index)
    const isPartitioned = nowMs >= this.#fromMs && nowMs < this.#untilMs
    for (const side of this.all) {
      if (side === origin || !isPartitioned) side.outbox.push(evidence)
      else side.delayed.push(evidence)
    }
  }

  /** Releases the delayed evidence once the partition has ended. */
  heal(nowMs: number): void {
    if (this.#isHealed || nowMs < this.#untilMs) return
    this.#isHealed = true
    for (const side of this.all) {
      side.outbox.push(...side.delayed)
      side.delayed = []
    }
  }
}
