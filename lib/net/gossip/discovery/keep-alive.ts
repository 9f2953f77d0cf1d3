import type { Connection } from 'hyperswarm'
import type { Clock } from '../../../core/base/ports.ts'
import { SECOND } from '../../../core/base/units.ts'
import { TimerGroup } from '../timer-group.ts'

const tickMs = 5 * SECOND
const connectionsPerTick = 6
/** A NAT may forget an idle UDP mapping after 30 seconds. */
const maxTicks = 4
/** For hyperdht's own timer on each connection, which every write restarts. */
export const fallbackKeepAliveMs = (maxTicks + 1) * tickMs

/**
 * Sends keep-alives on all connections at once, and less often the more there are. Waking up for
 * them is most of the work of an idle node, and only one with few peers must notice a loss quickly.
 */
export class KeepAlive {
  readonly #timers: TimerGroup
  readonly #connections: () => Iterable<Pick<Connection, 'sendKeepAlive'>>
  #ticks = 0

  constructor(clock: Clock, connections: () => Iterable<Pick<Connection, 'sendKeepAlive'>>) {
    this.#timers = new TimerGroup(clock)
    this.#connections = connections
  }

  start(): void {
    this.#timers.once('tick', tickMs, () => {
      this.start()
      const connections = [...this.#connections()]
      this.#ticks += 1
      if (this.#ticks < Math.min(maxTicks, connections.length / connectionsPerTick)) return
      this.#ticks = 0
      for (const connection of connections) connection.sendKeepAlive()
    })
  }

  close(): void {
    this.#timers.close()
  }
}
