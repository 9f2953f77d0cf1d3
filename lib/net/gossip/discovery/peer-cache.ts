import { toHex } from '../../../core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { HELLO_ROLE } from '../../../core/records/frames/hello.ts'
import { formatPeer, tryParsePeer, type StaticPeer } from './peer-address.ts'
import { TimerGroup } from '../timer-group.ts'
import type { Peer } from '../peer.ts'
import { sampleItems } from '../../../core/base/collections.ts'
import type { GossipContext } from '../context.ts'
import type { SwarmAdapter } from './swarm.ts'

const maxCachedPeers = 256
/** A peer must stay connected this long to be cached, which excludes transient peers and floods. */
const minConnectedMs = 10 * MINUTE

/** A cached peer that does not connect within this time is removed. */
const dialTimeoutMs = 15 * SECOND

type Dialler = Pick<SwarmAdapter, 'dialAddress' | 'forget'>
type Context = Pick<GossipContext, 'clock' | 'random'>

/** Persistence for the cache. Losing it is harmless. */
export interface PeerCacheStore {
  /** The saved lines. Those that are not `HOST:PORT#KEY` are skipped. */
  readonly saved: readonly string[]
  readonly keep: (peers: readonly string[]) => void
}

export const noPeerStore: PeerCacheStore = { saved: [], keep: () => undefined }

/**
 * Remembers long-lived peers with stable keys across restarts, so that a node can reconnect even if
 * an attacker dominates the DHT topic. Eviction is random, so recent arrivals cannot displace
 * all other entries.
 */
export class PeerCache {
  readonly #context: Context
  readonly #store: PeerCacheStore
  readonly #dialler: Dialler
  readonly #timers: TimerGroup
  readonly #connected = new Set<string>()
  readonly #peers = new Map<string, StaticPeer>()

  constructor(context: Context, store: PeerCacheStore, dialler: Dialler) {
    this.#context = context
    this.#store = store
    this.#dialler = dialler
    this.#timers = new TimerGroup(context.clock)
    for (const text of store.saved.slice(0, maxCachedPeers)) {
      const peer = tryParsePeer(text)
      if (peer !== null) this.#peers.set(toHex(peer.key), peer)
    }
  }

  get size(): number {
    return this.#peers.size
  }

  close(): void {
    this.#timers.close()
  }

  /** Dials `count` random cached peers that are not connected, and removes those that fail. */
  dial(count: number): void {
    const disconnected = [...this.#peers].filter(([name]) => !this.#connected.has(name))
    for (const [name, peer] of sampleItems(this.#context.random, disconnected, count)) {
      this.#dialler.dialAddress(peer)
      this.#timers.once(`visit ${name}`, dialTimeoutMs, () => {
        this.#dialler.forget(peer.key)
        if (!this.#connected.has(name)) this.#remove(name)
      })
    }
  }

  joined(peer: Peer): void {
    this.#connected.add(toHex(peer.key))
    const hasStableKey = ((peer.hello?.roles ?? 0) & HELLO_ROLE.keepsKey) !== 0
    if (!hasStableKey || peer.host === '' || peer.port === 0) return
    this.#timers.once(peer, minConnectedMs, () => {
      if (peer.ready) this.#add({ key: peer.key, host: peer.host, port: peer.port })
    })
  }

  left(peer: Peer): void {
    this.#connected.delete(toHex(peer.key))
    // The timer would keep the connection's buffers in memory.
    this.#timers.cancel(peer)
  }

  #remove(name: string): void {
    if (this.#peers.delete(name)) this.#save()
  }

  #add(peer: StaticPeer): void {
    const name = toHex(peer.key)
    const isNew = !this.#peers.has(name)
    const isFull = isNew && this.#peers.size >= maxCachedPeers
    const [evicted] = isFull ? sampleItems(this.#context.random, [...this.#peers.keys()], 1) : []
    if (evicted !== undefined) this.#peers.delete(evicted)
    this.#peers.set(name, peer)
    this.#save()
  }

  #save(): void {
    this.#store.keep([...this.#peers.values()].map(formatPeer))
  }
}
