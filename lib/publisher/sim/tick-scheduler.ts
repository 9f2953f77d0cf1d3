import type { Agent } from './agent.ts'
import { SimClock } from './clock.ts'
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
