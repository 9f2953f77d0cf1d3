import { SECOND } from '../../base/units.ts'
import { begin, climb, ground, type Ladder, type Rung } from './ladder.ts'
import type { Hub } from '../ports.ts'

/** A whole fleet goes stale at the same moment and must not reconnect all at once. */
const jitterMs = 30 * SECOND

/** The action for each step. */
export type Rungs = Readonly<Record<Rung, () => void>>

/** Searches for statements that current peers do not provide, escalating every five minutes. */
export class Search {
  readonly #context: Hub
  readonly #actions: Rungs
  /** Queries all peers before each step, including those that joined since the last one. */
  readonly #queryPeers: () => void
  #state: Ladder = ground
  #cancel: (() => void) | null = null

  constructor(context: Hub, actions: Rungs, queryPeers: () => void) {
    this.#context = context
    this.#actions = actions
    this.#queryPeers = queryPeers
  }

  /** The last step taken, 1 to 6, or 0 if no search is running. */
  get rung(): number {
    return this.#state.rung
  }

  get isOn(): boolean {
    return this.#state.dueMs !== null
  }

  start(): void {
    this.#state = begin(this.#state, this.#context.clock.steadyMs())
    if (this.#cancel === null) this.#advance()
  }

  stop(): void {
    this.#cancel?.()
    this.#cancel = null
    if (this.isOn) this.#context.log('search-over', { rung: this.rung })
    this.#state = ground
  }

  close(): void {
    this.#cancel?.()
    this.#cancel = null
    this.#state = ground
  }

  #advance(): void {
    const { clock, dice: random, log } = this.#context
    const nowMs = clock.steadyMs()
    const { ladder: state, rung: step } = climb(this.#state, nowMs)
    this.#state = state
    // Set the timer first, because the step may stop the search.
    const waitMs = Math.max(1, (state.dueMs ?? nowMs) - nowMs) + random.next() * jitterMs
    this.#cancel = clock.after(waitMs, () => this.#advance())
    if (step === null) return
    log('search', { rung: step })
    this.#queryPeers()
    this.#actions[step]()
  }
}
