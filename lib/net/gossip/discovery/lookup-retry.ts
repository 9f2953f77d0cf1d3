import { MINUTE, SECOND } from '../../../core/base/units.ts'
import type { GossipContext } from '../context.ts'
import { TimerGroup } from '../timer-group.ts'

const enoughPeers = 4
const firstDelayMaxMs = 30 * SECOND
const delayMaxMs = 10 * MINUTE

type Context = Pick<GossipContext, 'clock' | 'random' | 'scaled'>

interface Swarm {
  readonly lookUp: () => void
  readonly peerCount: () => number
}

/**
 * Repeats the topic lookup, with backoff, while peers are few. Nodes that start together find only
 * earlier ones. After an outage, hyperswarm stops redialling within a minute and would not look
 * again for ten.
 */
export class LookupRetry {
  readonly #context: Context
  readonly #swarm: Swarm
  readonly #timers: TimerGroup
  /** The delay of the pending lookup; null if there is none. */
  #delayMs: number | null = null
  #isClosed = false

  constructor(context: Context, swarm: Swarm) {
    this.#context = context
    this.#swarm = swarm
    this.#timers = new TimerGroup(context.clock)
  }

  start(): void {
    // Frequent departures must not postpone a lookup that is nearly due.
    if (this.#isClosed || (this.#delayMs ?? Infinity) <= firstDelayMaxMs) return
    this.#timers.cancel('lookup')
    this.#schedule(firstDelayMaxMs - this.#context.random.next() * 25 * SECOND)
  }

  peerLeft(): void {
    if (this.#swarm.peerCount() < enoughPeers) this.start()
  }

  close(): void {
    this.#isClosed = true
    this.#timers.close()
  }

  #schedule(delayMs: number): void {
    this.#delayMs = delayMs
    this.#timers.once('lookup', this.#context.scaled(delayMs), () => {
      this.#delayMs = null
      this.#swarm.lookUp()
      if (this.#swarm.peerCount() < enoughPeers) this.#schedule(Math.min(delayMaxMs, 2 * delayMs))
    })
  }
}
