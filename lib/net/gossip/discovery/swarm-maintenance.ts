import { backoffMs } from '../../../core/base/backoff.ts'
import type { Bytes } from '../../../core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../core/base/units.ts'
import { TimerGroup } from '../timer-group.ts'
import type { GossipContext } from '../context.ts'
import { topicsForNode, shardBitsFor } from './topic-shards.ts'
import type { SwarmAdapter } from './swarm.ts'

/** Interval for rereading the fleet size and rotating to another shard. */
const reshardIntervalMs = HOUR
/** Long enough for the first census to arrive after startup. */
const firstReshardMs = 2 * MINUTE
const sleepCheckIntervalMs = MINUTE / 2
/** Interval for considering whether to replace an outbound peer. */
const rotationIntervalMs = 5 * MINUTE
const rotationsPerHour = HOUR / rotationIntervalMs
/** If wall time gains this much on monotonic time, the machine was suspended. */
const sleepThresholdMs = 2 * MINUTE

const enoughPeers = 4
const firstDelayMaxMs = 30 * SECOND
const delayMaxMs = 10 * MINUTE

type Context = Pick<GossipContext, 'clock' | 'random' | 'log'>
type Swarm = Pick<SwarmAdapter, 'key' | 'setTopics' | 'refresh' | 'redialStaticPeers'>

interface SwarmMaintenanceOptions {
  readonly network: Bytes
  /** Fleet size from the census, or 0 if unknown. */
  readonly fleetSize: () => number
  readonly report: (error: unknown) => void
  /** May replace one outbound peer. `isDue` is true once an hour. */
  readonly rotatePeer: (isDue: boolean) => void
}

/**
 * Periodic swarm upkeep: adjusts sharding to the fleet size, rotates peers, and reconnects after a
 * system suspend, which kills connections silently.
 */
export class SwarmMaintenance {
  readonly #context: Context
  readonly #swarm: Swarm
  readonly #options: SwarmMaintenanceOptions
  readonly #timers: TimerGroup
  #bits = 0
  #turn: number
  /** Wall time minus monotonic time at the last check. */
  #offsetMs: number

  constructor(context: Context, swarm: Swarm, options: SwarmMaintenanceOptions) {
    this.#context = context
    this.#swarm = swarm
    this.#options = options
    this.#timers = new TimerGroup(context.clock)
    this.#turn = Math.floor(context.random.next() * 65_536)
    this.#offsetMs = context.clock.wallMs() - context.clock.steadyMs()
  }

  /** Log2 of the shard count, by this node's estimate. */
  get shardBits(): number {
    return this.#bits
  }

  start(): void {
    this.#timers.once('reshard', firstReshardMs, () => this.#reshard())
    this.#timers.once('sleep-check', sleepCheckIntervalMs, () => this.#checkForSleep())
    this.#scheduleRotation(1)
  }

  close(): void {
    this.#timers.close()
  }

  /** Redials static peers and repeats the topic lookups now. */
  reconnect(): void {
    this.#swarm.redialStaticPeers(this.#options.report)
    this.#swarm.refresh(this.#options.report)
  }

  #scheduleRotation(count: number): void {
    this.#timers.once('rotation', rotationIntervalMs, () => {
      this.#options.rotatePeer(count % rotationsPerHour === 0)
      this.#scheduleRotation(count + 1)
    })
  }

  #reshard(): void {
    const nodes = this.#options.fleetSize()
    const previousBits = this.#bits
    // Ignore an empty census, or after an outage the whole fleet would join a single topic.
    if (nodes > 0) this.#bits = shardBitsFor(nodes, previousBits)
    this.#turn += 1
    if (this.#bits !== previousBits)
      this.#context.log('gossip-shards', { nodes, shards: 2 ** this.#bits })
    if (this.#bits > 0 || previousBits > 0) {
      const sharding = { bits: this.#bits, turn: this.#turn }
      this.#swarm.setTopics(
        topicsForNode(this.#options.network, this.#swarm.key, sharding),
        this.#options.report
      )
    }
    this.#timers.once('reshard', reshardIntervalMs, () => this.#reshard())
  }

  #checkForSleep(): void {
    const { clock } = this.#context
    const gapMs = clock.wallMs() - clock.steadyMs() - this.#offsetMs
    this.#offsetMs += gapMs
    if (gapMs > sleepThresholdMs) {
      this.#context.log('gossip-awake', { sleptMs: gapMs })
      this.reconnect()
    }
    this.#timers.once('sleep-check', sleepCheckIntervalMs, () => this.#checkForSleep())
  }
}

type LookupContext = Pick<GossipContext, 'clock' | 'random' | 'scaled'>

interface Lookup {
  readonly lookUp: () => void
  readonly peerCount: () => number
}

/**
 * Repeats the topic lookup, with backoff, while peers are few. Nodes that start together find only
 * earlier ones. After an outage, hyperswarm stops redialling within a minute and would not look
 * again for ten.
 */
export class LookupRetry {
  readonly #context: LookupContext
  readonly #swarm: Lookup
  readonly #timers: TimerGroup
  /** The delay of the pending lookup; null if there is none. */
  #delayMs: number | null = null
  #isClosed = false

  constructor(context: LookupContext, swarm: Lookup) {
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

  #schedule(leastMs: number, count = 1): void {
    const delayMs = backoffMs(count, { leastMs, mostMs: delayMaxMs })
    this.#delayMs = delayMs
    this.#timers.once('lookup', this.#context.scaled(delayMs), () => {
      this.#delayMs = null
      this.#swarm.lookUp()
      if (this.#swarm.peerCount() < enoughPeers) this.#schedule(leastMs, count + 1)
    })
  }
}
