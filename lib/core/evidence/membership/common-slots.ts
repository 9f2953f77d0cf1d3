import { fromText, toHex } from '../../base/bytes.ts'
import { hash } from '../../trust/hash.ts'

/** Sorts after every hex rank. */
const maxRank = 'g'
/** Ranks are cached because every change looks all of them up. */
const maxCachedRanks = 65_536

/**
 * Selects the slots whose memberships every node stores: all slots in a small fleet, otherwise
 * those with the smallest hashes. All nodes select the same ones, at a cost independent of fleet
 * size. The hash covers the invite and slot number, so a node cannot influence it through its key.
 */
export class CommonSlots {
  readonly #max: number
  #ranks: string[] = []
  #isPartial = false
  readonly #rankCache = new Map<string, string>()

  constructor(max: number) {
    this.#max = max
  }

  /** Whether the fleet has more slots than the common set holds. */
  get isPartial(): boolean {
    return this.#isPartial
  }

  /** Records a slot and returns whether it is in the common set. */
  add(slotId: string): boolean {
    const rank = this.#rankOf(slotId)
    const index = this.#lowerBound(rank)
    if (this.#ranks[index] === rank) return true
    this.#ranks.splice(index, 0, rank)
    if (this.#ranks.length <= this.#max) return true
    this.#ranks.pop()
    this.#isPartial = true
    return index < this.#max
  }

  has(slotId: string): boolean {
    return !this.#isPartial || this.#rankOf(slotId) <= (this.#ranks.at(-1) ?? maxRank)
  }

  /** Rebuilds the set from these slots. */
  reset(slotIds: Iterable<string>): void {
    const ranks = Array.from(slotIds, (slotId) => this.#rankOf(slotId)).toSorted()
    this.#isPartial = ranks.length > this.#max
    this.#ranks = ranks.slice(0, this.#max)
  }

  #rankOf(slotId: string): string {
    const cached = this.#rankCache.get(slotId)
    if (cached !== undefined) return cached
    const rank = toHex(hash([fromText(slotId)]).subarray(0, 8))
    if (this.#rankCache.size >= maxCachedRanks) this.#rankCache.clear()
    this.#rankCache.set(slotId, rank)
    return rank
  }

  /** The index of a rank, or its insertion point. */
  #lowerBound(rank: string): number {
    let [low, high] = [0, this.#ranks.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#ranks[middle] ?? maxRank) < rank) low = middle + 1
      else high = middle
    }
    return low
  }
}
