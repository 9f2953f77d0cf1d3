import type Hyperswarm from 'hyperswarm'
import type { Connection } from 'hyperswarm'
import { toHex, type Bytes } from '../../../core/base/bytes.ts'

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

/** The connections outlive a subscription, so the next one goes on counting them. */
const shares = new WeakMap<AppSwarm, Map<string, SwarmShare>>()

/** Counts the connections of an app's swarm that Upswell has caused, and limits further ones. */
export class SwarmShare {
  readonly #swarm: AppSwarm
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
  }

  /** Dials once, and returns false for a peer that the swarm already deals with. */
  dial(key: Bytes, nowMs: number): boolean {
    if (this.#swarm.peers?.has(toHex(key)) !== false) return false
    // While a peer is joined, Hyperswarm redials it and allows the app half of `maxPeers` at most.
    this.#swarm.joinPeer(key)
    this.#swarm.leavePeer(key)
    this.#dialled.set(toHex(key), nowMs)
    return true
  }

  /** Counts a peer that may have come for one of Upswell's topics. */
  addInbound(connection: Connection): void {
    if (!this.#dialled.has(toHex(connection.remotePublicKey))) this.#attracted.add(connection)
  }

  /** Hyperswarm forgets a peer once its dial has failed or its connection has ended. */
  isAlive(name: string): boolean {
    return this.#swarm.peers?.get(name)?.banned === false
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
