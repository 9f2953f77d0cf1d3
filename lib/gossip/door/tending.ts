import type { Bytes } from '../../base/bytes.ts'
import { HOUR, MINUTE } from '../../base/units.ts'
import { Later } from '../later.ts'
import type { Hub } from '../ports.ts'
import { meetingsFor, shardBitsFor } from './shards.ts'
import type { Door } from './swarm.ts'

/** How often the size of the fleet is asked for, and another shard visited. */
const moveEveryMs = HOUR
/** The first census of a node that starts is here by then. */
const firstMoveMs = 2 * MINUTE
const lookEveryMs = MINUTE / 2
/** How often our choice of peers is looked over, and how many such looks are an hour. */
const turnEveryMs = 5 * MINUTE
const turnsPerHour = HOUR / turnEveryMs
/** A clock that is that much further than its timers: the machine slept. */
const sleptMs = 2 * MINUTE

export interface TendingOptions {
  readonly network: Bytes
  /** Nodes of the fleet by its census; 0: not known. */
  readonly fleetSize: () => number
  readonly report: (error: unknown) => void
  /** One peer of our choice may go for another; `isDue` once an hour. */
  readonly turnOver: (isDue: boolean) => void
}

/**
 * Keeps a node where others are: in a shard once the fleet is large, among changing peers, and back
 * on its feet after a sleep, in which all connections died and nobody was told.
 */
export class Tending {
  readonly #hub: Pick<Hub, 'clock' | 'dice' | 'log'>
  readonly #door: Pick<Door, 'key' | 'meet' | 'refresh' | 'revisit'>
  readonly #options: TendingOptions
  readonly #later: Later
  #bits = 0
  #turn: number
  #seen: { readonly wallMs: number; readonly steadyMs: number }

  constructor(
    hub: Pick<Hub, 'clock' | 'dice' | 'log'>,
    door: Pick<Door, 'key' | 'meet' | 'refresh' | 'revisit'>,
    options: TendingOptions
  ) {
    this.#hub = hub
    this.#door = door
    this.#options = options
    this.#later = new Later(hub.clock)
    this.#turn = Math.floor(hub.dice.next() * 65_536)
    this.#seen = this.#now()
  }

  /** The fleet meets in 2 to this power shards, as this node counts it. */
  get shardBits(): number {
    return this.#bits
  }

  start(): void {
    this.#later.once('move', firstMoveMs, () => this.#move())
    this.#later.once('look', lookEveryMs, () => this.#look())
    this.#turnLater(1)
  }

  close(): void {
    this.#later.close()
  }

  /** Dials and looks up anew, at once. */
  wake(): void {
    this.#door.revisit(this.#options.report)
    this.#door.refresh(this.#options.report)
  }

  #turnLater(count: number): void {
    this.#later.once('turn', turnEveryMs, () => {
      this.#options.turnOver(count % turnsPerHour === 0)
      this.#turnLater(count + 1)
    })
  }

  #move(): void {
    const nodes = this.#options.fleetSize()
    const before = this.#bits
    // Nobody was counted: after an outage of all, a million would else meet in one topic.
    if (nodes > 0) this.#bits = shardBitsFor(nodes, before)
    this.#turn += 1
    if (this.#bits !== before) this.#hub.log('gossip-shards', { nodes, shards: 2 ** this.#bits })
    if (this.#bits > 0 || before > 0) {
      const at = { bits: this.#bits, turn: this.#turn }
      this.#door.meet(meetingsFor(this.#options.network, this.#door.key, at), this.#options.report)
    }
    this.#later.once('move', moveEveryMs, () => this.#move())
  }

  #look(): void {
    const now = this.#now()
    const gapMs = now.wallMs - this.#seen.wallMs - (now.steadyMs - this.#seen.steadyMs)
    this.#seen = now
    if (gapMs > sleptMs) {
      this.#hub.log('gossip-awake', { sleptMs: gapMs })
      this.wake()
    }
    this.#later.once('look', lookEveryMs, () => this.#look())
  }

  #now(): { readonly wallMs: number; readonly steadyMs: number } {
    const { clock } = this.#hub
    return { wallMs: clock.wallMs(), steadyMs: clock.steadyMs() }
  }
}
