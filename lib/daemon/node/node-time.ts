/**
 * A node's wall clock. When the system clock jumps, every stored time is shifted by the jump between two
 * tasks of the node's queue, so that waits keep their length. Also reports a clock that is wrong.
 */

import type { Code } from '../../core/base/error-codes.ts'
import type { TimeMap } from '../../core/base/map-times.ts'
import { BoundedClock, clockErrorMs, Timeline } from '../../net/replica/bounded-clock.ts'
import type { NodeDeps, NodePorts } from './dependencies.ts'
import type { FailStopQueue } from './fail-stop-queue.ts'

interface NodeTimeDeps {
  readonly services: Pick<NodeDeps, 'authority' | 'deployer' | 'gossip'>
  readonly queue: FailStopQueue
  /** Durably shifts every stored time. Runs on the queue. */
  readonly onJump: (shift: TimeMap) => Promise<void>
}

/** A node's time: follows the clock's jumps between two steps, and reports a wrong clock. */
export class NodeTime {
  /** For comparisons with signed dates. */
  readonly calendar: BoundedClock
  readonly #log: NodePorts['log']
  readonly #deps: NodeTimeDeps
  readonly #timeline: Timeline
  #maySchedule = false

  constructor({ clock, log }: NodePorts, deps: NodeTimeDeps) {
    const { authority, deployer } = deps.services
    this.#log = log
    this.#deps = deps
    this.calendar =
      clock instanceof BoundedClock ? clock : new BoundedClock(clock).follow(authority)
    this.#timeline = new Timeline(this.calendar, deployer.recoveredMs)
  }

  /** `CLOCK_SKEW` if a signed date, or every one of several peers, contradicts the clock. */
  get codes(): readonly Code[] {
    return this.fault === null ? [] : ['CLOCK_SKEW']
  }

  get fault(): { readonly aheadMs: number } | null {
    const aheadMs = clockErrorMs(this.#deps.services.gossip.peers(), this.calendar.behindMs)
    return aheadMs === 0 ? null : { aheadMs }
  }

  /** For stored timestamps and deadlines. */
  nowMs(): number {
    if (this.#maySchedule && this.#timeline.jumpMs() !== 0) {
      this.#maySchedule = false
      this.#deps.queue.push(async () => await this.sync())
    }
    return this.#timeline.nowMs()
  }

  /** Follows a pending jump. Must run on the queue, and not before the recovery step. */
  async sync(): Promise<void> {
    this.#maySchedule = true
    const jumpMs = this.#timeline.jumpMs()
    if (jumpMs === 0) return
    this.#log('clock-jumped', { jumpMs })
    await this.#deps.onJump(this.#timeline.accept(jumpMs))
  }
}
