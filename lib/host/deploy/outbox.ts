/** Delivers items in order, buffering them until there is a listener. */
export class Outbox<T> {
  #listener: ((item: T) => void) | null = null
  #buffer: T[] = []

  emit(item: T): void {
    if (this.#listener === null) this.#buffer.push(item)
    else this.#listener(item)
  }

  /** Sets the single listener and flushes the buffer to it. */
  listen(listener: (item: T) => void): void {
    this.#listener = listener
    const buffered = this.#buffer
    this.#buffer = []
    for (const item of buffered) listener(item)
  }
}
