import { fromText, toHex } from '../../base/bytes.ts'
import { hash } from '../../trust/hash.ts'

/** Above every rank in hex. */
const top = 'g'
/** Ranks remembered: they are asked for in turn, at every change. */
const knownMax = 65_536

/**
 * Which slots everybody knows: all of a small fleet; of a larger one those of the smallest hashes,
 * so that all nodes hold the same ones and a slot costs a fleet of a million what it costs 4,096.
 * The hash is that of invite and slot, which no node can choose.
 */
export class CommonSlots {
  readonly #max: number
  #ranks: string[] = []
  #isPart = false
  readonly #known = new Map<string, string>()

  constructor(max: number) {
    this.#max = max
  }

  /** There are more slots than everybody knows. */
  get isPart(): boolean {
    return this.#isPart
  }

  /** Notes a slot; true if it is one that everybody knows. */
  add(slotId: string): boolean {
    const rank = this.#rankOf(slotId)
    const at = this.#placeOf(rank)
    if (this.#ranks[at] === rank) return true
    this.#ranks.splice(at, 0, rank)
    if (this.#ranks.length <= this.#max) return true
    this.#ranks.pop()
    this.#isPart = true
    return at < this.#max
  }

  has(slotId: string): boolean {
    return !this.#isPart || this.#rankOf(slotId) <= (this.#ranks.at(-1) ?? top)
  }

  /** Begins anew with these: others are gone, and their places are free. */
  reset(slotIds: Iterable<string>): void {
    const ranks = Array.from(slotIds, (slotId) => this.#rankOf(slotId)).toSorted()
    this.#isPart = ranks.length > this.#max
    this.#ranks = ranks.slice(0, this.#max)
  }

  #rankOf(slotId: string): string {
    const known = this.#known.get(slotId)
    if (known !== undefined) return known
    const rank = toHex(hash([fromText(slotId)]).subarray(0, 8))
    if (this.#known.size >= knownMax) this.#known.clear()
    this.#known.set(slotId, rank)
    return rank
  }

  /** Where a rank stands, or would stand. */
  #placeOf(rank: string): number {
    let [low, high] = [0, this.#ranks.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#ranks[middle] ?? top) < rank) low = middle + 1
      else high = middle
    }
    return low
  }
}
