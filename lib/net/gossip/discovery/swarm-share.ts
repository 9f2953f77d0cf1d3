/* oxlint-disable no-underscore-dangle -- These are Hyperswarm's names. */
import type Hyperswarm from 'hyperswarm'
import type { Connection, PeerInfo } from 'hyperswarm'
import { toBuffer, toHex, type Bytes } from '../../../core/base/bytes.ts'

/** Upswell takes a quarter of `maxPeers`. With fewer than the least, the fleet would fall apart. */
const shareLimits = { least: 8, most: 32 }
/**
 * Parts of the share. Peers that have just seen an announcement still arrive after it has been
 * withdrawn, so each limit leaves room for them.
 */
const parts = { outbound: 3 / 16, inbound: 5 / 16, offering: 9 / 16, dialling: 13 / 16, all: 1 }

/** A program may pass an object of its own that has only the methods of a swarm. */
export type AppSwarm = Omit<Hyperswarm, Optional> & Partial<Pick<Hyperswarm, Optional>>
type Optional = 'maxPeers' | 'peers' | 'dht'

/**
 * Hyperswarm's own steps of a dial. `joinPeer` will not do: it leaves the peer in a queue that a full
 * swarm never drains, and a `flush` of the app that begins during that dial never ends.
 */
interface Internals extends Pick<Hyperswarm, 'peers'> {
  readonly _allConnections: { has(key: Bytes): boolean }
  readonly _flushTick: number
  /** The app's option `firewall`, which returns true to refuse. */
  _firewall(key: Bytes, payload: null): unknown
  _upsertPeer(key: Bytes, relayAddresses: null): PeerInfo & { _flushTick: number }
  _connect(peer: PeerInfo, isQueued: boolean): void
}

const internalNames = ['dht', 'peers', '_allConnections', '_firewall', '_upsertPeer', '_connect']

/** The connections outlive a subscription, so the next one goes on counting them. */
const shares = new WeakMap<AppSwarm, Map<string, SwarmShare>>()

/** Counts the connections of an app's swarm that Upswell has caused, and limits further ones. */
export class SwarmShare {
  readonly #swarm: AppSwarm
  /** Null for a swarm that is not a Hyperswarm of a known kind. */
  readonly #internals: Internals | null
  /** By hex key, when each peer was dialled. */
  readonly #dialled = new Map<string, number>()
  readonly #attracted = new Set<Connection>()

  static of(swarm: AppSwarm, network: Bytes): SwarmShare {
    const byNetwork = shares.get(swarm) ?? new Map<string, SwarmShare>()
    const share = byNetwork.get(toHex(network)) ?? new SwarmShare(swarm)
    shares.set(swarm, byNetwork.set(toHex(network), share))
    return share
  }

  private constructor(swarm: AppSwarm) {
    this.#swarm = swarm
    this.#internals = internalNames.every((name) => name in swarm)
      ? (swarm as unknown as Internals)
      : null
  }

  /** Otherwise the swarm has to do the dialling. */
  get canDial(): boolean {
    return this.#internals !== null
  }

  /**
   * Hyperswarm bans a peer for good once the firewall has refused it, in either direction. Asking the
   * firewall directly bans nobody.
   */
  admits(key: Bytes): boolean {
    return !this.#internals?._firewall(toBuffer(key), null)
  }

  /** Dials once, and returns false for a peer that the swarm already deals with or would refuse. */
  dial(key: Bytes, nowMs: number): boolean {
    const swarm = this.#internals
    if (swarm === null || swarm.peers.has(toHex(key)) || !this.admits(key)) return false
    const peer = swarm._upsertPeer(toBuffer(key), null)
    // Only the flushes that begin from now on count this dial.
    peer._flushTick = swarm._flushTick
    swarm._connect(peer, true)
    this.#dialled.set(toHex(key), nowMs)
    return true
  }

  /** Counts a peer that may have come for one of Upswell's topics. */
  addInbound(connection: Connection): void {
    if (!this.#dialled.has(toHex(connection.remotePublicKey))) this.#attracted.add(connection)
  }

  /** Whether a peer is connected or being dialled. */
  isAlive(name: string): boolean {
    const peer = this.#internals?.peers.get(name)
    return peer !== undefined && this.#internals?._allConnections.has(peer.publicKey) === true
  }

  /** `isUseful` tells whether a dialled peer gossips, or still may. */
  room(isUseful: (name: string, dialledMs: number) => boolean): Room {
    for (const name of this.#dialled.keys()) if (!this.isAlive(name)) this.#dialled.delete(name)
    for (const connection of this.#attracted) {
      const peer = this.#swarm.peers?.get(toHex(connection.remotePublicKey))
      const isTheApps = peer !== undefined && (peer.explicit || peer.topics.length > 0)
      if (connection.destroyed || isTheApps) this.#attracted.delete(connection)
    }
    const { least, most } = shareLimits
    const share = Math.min(most, Math.max(least, (this.#swarm.maxPeers ?? Infinity) / 4))
    const limit = (part: keyof typeof parts): number => Math.round(share * parts[part])
    const total = this.#dialled.size + this.#attracted.size
    const useful = [...this.#dialled].filter(([name, atMs]) => isUseful(name, atMs)).length
    return {
      needsPeers: useful < limit('outbound'),
      mayDial: total < limit('dialling') || this.#dialled.size < limit('outbound'),
      mayDialSource: total < limit('all'),
      mayAnnounce: this.#attracted.size < limit('inbound') && total < limit('offering'),
      mayOffer: total < limit('offering')
    }
  }
}

export interface Room {
  /** Too few of the peers that Upswell has dialled gossip. */
  readonly needsPeers: boolean
  /** Whether to dial for gossip, and for the files of a release. */
  readonly mayDial: boolean
  readonly mayDialSource: boolean
  /** Whether to announce on the network's topics, and on the topic of a tree. */
  readonly mayAnnounce: boolean
  readonly mayOffer: boolean
}
