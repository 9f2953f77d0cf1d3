import { SECOND } from '../../../core/base/units.ts'
import {
  beginSearch,
  advanceSearch,
  idleSearch,
  type SearchState,
  type SearchStep
} from './escalation.ts'
import type { GossipContext } from '../context.ts'

/** A whole fleet goes stale at the same moment and must not reconnect all at once. */
const jitterMs = 30 * SECOND

/** The action for each step. */
export type SearchActions = Readonly<Record<SearchStep, () => void>>

/** Searches for statements that current peers do not provide, escalating every five minutes. */
export class StatementSearch {
  readonly #context: GossipContext
  readonly #actions: SearchActions
  /** Queries all peers before each step, including those that joined since the last one. */
  readonly #queryPeers: () => void
  #state: SearchState = idleSearch
  #cancel: (() => void) | null = null

  constructor(context: GossipContext, actions: SearchActions, queryPeers: () => void) {
    this.#context = context
    this.#actions = actions
    this.#queryPeers = queryPeers
  }

  /** The last step taken, 1 to 6, or 0 if no search is running. */
  get step(): number {
    return this.#state.step
  }

  get isRunning(): boolean {
    return this.#state.dueMs !== null
  }

  start(): void {
    this.#state = beginSearch(this.#state, this.#context.clock.steadyMs())
    if (this.#cancel === null) this.#advance()
  }

  stop(): void {
    this.#cancel?.()
    this.#cancel = null
    if (this.isRunning) this.#context.log('search-over', { rung: this.step })
    this.#state = idleSearch
  }

  close(): void {
    this.#cancel?.()
    this.#cancel = null
    this.#state = idleSearch
  }

  #advance(): void {
    const { clock, random, log } = this.#context
    const nowMs = clock.steadyMs()
    const { state, step } = advanceSearch(this.#state, nowMs)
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
