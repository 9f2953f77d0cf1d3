import { toHex, type Bytes } from '../../../core/base/bytes.ts'
import type { Random } from '../../../core/base/ports.ts'
import { SECOND } from '../../../core/base/units.ts'
import { HELLO_ROLE } from '../../../core/records/frames/hello.ts'
import { FRAME } from '../../../core/records/frames/frame-numbers.ts'
import { encodeExchange, exchangeMax } from '../../../core/records/frames/connection.ts'
import { TokenBucket } from '../../../core/base/token-bucket.ts'
import { TimerGroup } from '../timer-group.ts'
import type { Peer } from '../peer.ts'
import { sampleItems, evictOldest } from '../../../core/base/collections.ts'
import type { GossipContext } from '../context.ts'
import type { SwarmAdapter } from './swarm.ts'

/** Below this many outbound connections, the node requests and dials more keys. */
const minOutbound = 12
/** Keys kept in memory for a later dial. */
const maxKnownKeys = 256
const maxConcurrentDials = 4
const dialEveryMs = 10 * SECOND
const dialTimeoutMs = 15 * SECOND

type KeyDialler = Pick<SwarmAdapter, 'dial' | 'forget'>

export interface PeerExchangeOptions {
  readonly peers: () => readonly Peer[]
  /** False if peers cannot be dialled by key alone, as when there is no DHT, or should not be. */
  readonly dials: boolean
}

/** Chooses the keys for one PX. */
export function keysToPassOn(random: Random, peers: readonly Peer[]): readonly Bytes[] {
  const open = peers.filter((peer) => !peer.hasRole(HELLO_ROLE.sharesSwarm))
  return sampleItems(random, open, exchangeMax).map(({ key }) => key)
}

/** Exchanges peer keys, so that nodes that start together do not all depend on one peer. */
export class PeerExchange {
  readonly #context: GossipContext
  readonly #swarm: KeyDialler
  readonly #options: PeerExchangeOptions
  readonly #knownKeys = new Map<string, Bytes>()
  readonly #buckets = new Map<Peer, TokenBucket>()
  readonly #dialling = new Set<string>()
  readonly #timers: TimerGroup

  constructor(context: GossipContext, swarm: KeyDialler, options: PeerExchangeOptions) {
    this.#context = context
    this.#swarm = swarm
    this.#options = options
    this.#timers = new TimerGroup(context.clock)
  }

  close(): void {
    this.#timers.close()
    this.#dialling.clear()
  }

  joined(peer: Peer): void {
    this.#buckets.set(peer, new TokenBucket(this.#context.clock, 2, 0.1))
    if (this.#needsPeers()) peer.send(FRAME.exchange, encodeExchange([]))
  }

  left(peer: Peer): void {
    this.#buckets.delete(peer)
    if (this.#needsPeers()) this.#scheduleDial(0)
  }

  /**
   * Asks all peers for more keys and dials `count` known ones at random, regardless of the current
   * peer count. This helps an isolated group find the rest of the network.
   */
  findPeers(count: number): void {
    for (const peer of this.#options.peers()) {
      if (peer.ready) peer.send(FRAME.exchange, encodeExchange([]))
    }
    if (this.#options.dials) this.#dialSome(count)
  }

  /** Handles PX. An empty list is a request for keys. */
  handleKeys(peer: Peer, keys: readonly Bytes[]): void {
    if (this.#buckets.get(peer)?.take() !== true) return
    if (keys.length === 0) return this.#sendKeys(peer)
    if (!this.#options.dials) return
    for (const key of keys) {
      this.#knownKeys.set(toHex(key), key)
      evictOldest(this.#knownKeys, maxKnownKeys)
    }
    this.#scheduleDial(this.#context.random.next() * SECOND)
  }

  #sendKeys(peer: Peer): void {
    const others = this.#options.peers().filter((other) => other.ready && other !== peer)
    const keys = keysToPassOn(this.#context.random, others)
    if (keys.length > 0) peer.send(FRAME.exchange, encodeExchange(keys))
  }

  #needsPeers(): boolean {
    const outbound = this.#options.peers().filter((peer) => peer.outbound && peer.ready)
    return this.#options.dials && outbound.length < minOutbound
  }

  #scheduleDial(delayMs: number): void {
    this.#timers.once('dial', delayMs, () => {
      if (!this.#needsPeers()) return
      this.#dialSome(maxConcurrentDials - this.#dialling.size)
      if (this.#knownKeys.size > 0) this.#scheduleDial(dialEveryMs)
    })
  }

  #dialSome(count: number): void {
    const connected = new Set(this.#options.peers().map(({ key }) => toHex(key)))
    const candidates = [...this.#knownKeys.keys()].filter(
      (name) => !connected.has(name) && !this.#dialling.has(name)
    )
    for (const name of sampleItems(this.#context.random, candidates, count)) {
      const key = this.#knownKeys.get(name)
      // Keys change on every boot, so each is tried only once.
      this.#knownKeys.delete(name)
      if (key === undefined) continue
      this.#swarm.dial(key)
      this.#dialling.add(name)
      this.#timers.after(dialTimeoutMs, () => {
        this.#dialling.delete(name)
        this.#swarm.forget(key)
      })
    }
  }
}
