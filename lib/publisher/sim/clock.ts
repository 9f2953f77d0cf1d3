import { assert } from '../../core/base/assert.ts'
import type { Clock } from '../../core/base/ports.ts'

interface Event {
  readonly atMs: number
  /** Events with the same time run in the order they were scheduled. */
  readonly order: number
  fn: (() => void) | null
}

/** A virtual clock that jumps from one scheduled event to the next. */
export class SimClock implements Clock {
  readonly #startMs: number
  readonly #heap: Event[] = []
  #nowMs: number
  #count = 0

  constructor(startMs: number) {
    this.#startMs = startMs
    this.#nowMs = startMs
  }

  wallMs(): number {
    return this.#nowMs
  }

  steadyMs(): number {
    return this.#nowMs - this.#startMs
  }

  after(delayMs: number, fn: () => void): () => void {
    assert(delayMs >= 0, 'the delay is not negative')
    const event: Event = { atMs: this.#nowMs + delayMs, order: this.#count++, fn }
    this.#push(event)
    return () => {
      event.fn = null
    }
  }

  /** Runs the next event. Returns false if there is none up to `limitMs`. */
  step(limitMs: number): boolean {
    for (let next = this.#heap[0]; next !== undefined; next = this.#heap[0]) {
      if (next.fn !== null && next.atMs > limitMs) break
      this.#pop()
      if (next.fn === null) continue
      this.#nowMs = next.atMs
      next.fn()
      return true
    }
    return false
  }

  #push(event: Event): void {
    const heap = this.#heap
    let index = heap.length
    heap.push(event)
    while (index > 0) {
      const parent = (index - 1) >> 1
      const parentEvent = heap[parent]
      if (parentEvent === undefined || !isBefore(event, parentEvent)) break
      heap[index] = parentEvent
      index = parent
    }
    heap[index] = event
  }

  #pop(): void {
    const heap = this.#heap
    const last = heap.pop()
    if (last === undefined || heap.length === 0) return
    let index = 0
    for (;;) {
      const left = heap[2 * index + 1]
      const right = heap[2 * index + 2]
      if (left === undefined) break
      const isRight = right !== undefined && isBefore(right, left)
      const child = isRight ? right : left
      if (!isBefore(child, last)) break
      heap[index] = child
      index = 2 * index + (isRight ? 2 : 1)
    }
    heap[index] = last
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order)
}
