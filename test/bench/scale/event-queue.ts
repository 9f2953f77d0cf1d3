/** A discrete-event queue ordered by whole millisecond, then by insertion. */
export class EventQueue<T> {
  readonly #buckets: (T[] | undefined)[] = []
  #nowMs = 0

  get nowMs(): number {
    return this.#nowMs
  }

  at(ms: number, event: T): void {
    const bucket = Math.max(this.#nowMs, Math.ceil(ms))
    const found = this.#buckets[bucket]
    if (found === undefined) this.#buckets[bucket] = [event]
    else found.push(event)
  }

  /** Handles events until `endMs` or until the queue is empty. */
  play(endMs: number, handle: (event: T) => void): void {
    for (; this.#nowMs < Math.min(endMs, this.#buckets.length); this.#nowMs++) {
      // Handlers may append to the current bucket.
      const bucket = this.#buckets[this.#nowMs] ?? []
      for (const event of bucket) handle(event)
      this.#buckets[this.#nowMs] = undefined
    }
  }
}
