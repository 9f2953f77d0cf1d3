/** Number of blocks in each range scanned for a request. */
const scanLength = 512

/** The wanted blocks of a core that are not stored yet, in ascending order. */
export class MissingBlocks {
  #order: readonly number[] = []
  #remaining = new Set<number>()
  #firstMissing = 0
  /** Start of the next rotating range. */
  #cursor = 0

  /** `blocks` in ascending order. */
  reset(blocks: readonly number[]): void {
    this.#order = blocks
    this.#remaining = new Set(blocks)
    this.#firstMissing = this.#cursor = 0
  }

  get all(): ReadonlySet<number> {
    return this.#remaining
  }

  /** False if it was not missing. */
  delete(block: number): boolean {
    return this.#remaining.delete(block)
  }

  /**
   * Yields a bounded number of candidates: the lowest missing blocks, which are needed first, then
   * a range that rotates on each call, for peers that have none of the lowest.
   */
  *candidates(): Generator<number> {
    while (
      this.#firstMissing < this.#order.length &&
      !this.#remaining.has(this.#order[this.#firstMissing] ?? -1)
    ) {
      this.#firstMissing += 1
    }
    const headEnd = this.#firstMissing + scanLength
    yield* this.#scan(this.#firstMissing, headEnd)
    if (headEnd >= this.#order.length) return
    const start =
      this.#cursor < headEnd || this.#cursor >= this.#order.length ? headEnd : this.#cursor
    this.#cursor = start + scanLength
    yield* this.#scan(start, this.#cursor)
  }

  *#scan(from: number, to: number): Generator<number> {
    const end = Math.min(to, this.#order.length)
    for (let i = from; i < end; i += 1) {
      const block = this.#order[i]
      if (block !== undefined && this.#remaining.has(block)) yield block
    }
  }
}
