import type { Connection } from 'hyperswarm'
import type { Clock } from '../../../core/base/ports.ts'
import { SECOND } from '../../../core/base/units.ts'
import { TimerGroup } from '../timer-group.ts'

/** A NAT may forget an idle UDP mapping after 30 seconds. */
export const keepAliveMs = 20 * SECOND
const ticksPerKeepAlive = 4

type IdleConnection = Pick<Connection, 'sendKeepAlive' | 'rawBytesRead'>

/**
 * Sends keep-alives on all connections at once, since waking up is most of an idle node's work. A
 * packet and its acknowledgement refresh both NATs, so a connection on which something has arrived
 * is left out, and only one of its ends sends. The other takes over when that one falls silent.
 */
export class KeepAlive {
  readonly #timers: TimerGroup
  readonly #connections: () => Iterable<IdleConnection>
  readonly #states = new WeakMap<IdleConnection, { bytes: number; idleTicks: number }>()

  constructor(clock: Clock, connections: () => Iterable<IdleConnection>) {
    this.#timers = new TimerGroup(clock)
    this.#connections = connections
  }

  start(): void {
    this.#timers.once('tick', keepAliveMs / ticksPerKeepAlive, () => {
      this.start()
      for (const connection of this.#connections()) this.#check(connection)
    })
  }

  close(): void {
    this.#timers.close()
  }

  #check(connection: IdleConnection): void {
    const bytes = connection.rawBytesRead
    const before = this.#states.get(connection)
    const idleTicks = before?.bytes === bytes ? before.idleTicks + 1 : 0
    if (idleTicks === ticksPerKeepAlive) connection.sendKeepAlive()
    this.#states.set(connection, { bytes, idleTicks: idleTicks % ticksPerKeepAlive })
  }
}
