/** An item that knows its place in an `ActiveList`; -1 while it is in none. */
export interface Listed {
  index: number
}

/**
 * An unordered set of short-lived items. A `Set` that changes with each request keeps rebuilding
 * its table, and the old tables keep finished requests alive until a full garbage collection.
 */
export class ActiveList<T extends Listed> {
  readonly #items: T[] = []

  get size(): number {
    return this.#items.length
  }

  /** A copy, so that items can be deleted during a loop. */
  get items(): readonly T[] {
    return [...this.#items]
  }

  add(item: T): void {
    item.index = this.#items.push(item) - 1
  }

  /** False if it was not in the list. */
  delete(item: T): boolean {
    const { index } = item
    if (index < 0) return false
    const last = this.#items.pop() ?? item
    if (last !== item) this.#items[index] = last
    last.index = index
    item.index = -1
    return true
  }
}
