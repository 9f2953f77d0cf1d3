import { assert } from '../../core/base/assert.ts'
import type { Clock } from '../../core/base/ports.ts'
import type { Agent } from './agent.ts'
import { simEpochMs } from './network.ts'

/** The work of one tick: agents that requested it, and indices of nodes whose turn has come. */
export interface TickWork {
  readonly agents: Agent[]
  readonly turns: number[]
  /** Nodes due to run a shadow, if the shadow phase is still on. */
  readonly shadows: number[]
}

/**
 * Schedules work in ticks counted from the release. Empty ticks are skipped, so idle simulated time
 * costs nothing.
 */
export class TickScheduler {
  readonly tickMs: number
  readonly #onTick: (work: TickWork, nowMs: number) => void
  readonly #clock = new SimClock(simEpochMs)
  readonly #ticks = new Map<number, TickWork>()

  constructor(tickMs: number, onTick: (work: TickWork, nowMs: number) => void) {
    this.tickMs = tickMs
    this.#onTick = onTick
  }

  get nowMs(): number {
    return this.#clock.wallMs()
  }

  /** Runs the next tick that has work. Returns false if there is none up to `limitMs`. */
  step(limitMs: number): boolean {
    return this.#clock.step(limitMs)
  }

  /** Rounds a time up to a tick. */
  tickAt(atMs: number): number {
    return simEpochMs + Math.ceil((atMs - simEpochMs) / this.tickMs) * this.tickMs
  }

  /** Schedules the tick for `atMs` and returns its work lists, for the caller to add to. */
  at(atMs: number): TickWork {
    const tick = this.tickAt(atMs)
    const existing = this.#ticks.get(tick)
    if (existing !== undefined) return existing
    const work: TickWork = { agents: [], turns: [], shadows: [] }
    this.#ticks.set(tick, work)
    this.#clock.after(tick - this.#clock.wallMs(), () => {
      this.#ticks.delete(tick)
      this.#onTick(work, tick)
    })
    return work
  }
}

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
