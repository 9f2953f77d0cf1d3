/** Tracks what each machine can have heard, from who was connected to whom for how long. */
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { Host, Network } from './network.ts'

export class Knowledge {
  readonly #network: Network
  /** For each fact, the time at which the machine could first have known it. */
  readonly #facts = new Map<Host, Map<string, number>>()

  constructor(network: Network) {
    this.#network = network
  }

  /** The time in which news passes one connection. A lost message waits for the next sync. */
  get gossipMs(): number {
    const { lossEndMs, nowMs } = this.#network
    return nowMs < lossEndMs + 2 * MINUTE ? 2 * MINUTE : 30 * SECOND
  }

  learn(host: Host, fact: string): void {
    const facts = this.#facts.get(host) ?? new Map<string, number>()
    this.#facts.set(host, facts)
    if (!facts.has(fact)) facts.set(fact, this.#network.nowMs)
  }

  knows(host: Host, fact: string, byMs: number): boolean {
    const atMs = this.#facts.get(host)?.get(fact)
    return atMs !== undefined && atMs <= byMs
  }

  /** Passes every fact on by one connection. */
  spread(): void {
    const { nowMs, hosts } = this.#network
    const { gossipMs } = this
    for (const host of hosts) {
      const known = this.#facts.get(host)
      for (const peer of this.peersSince(host, gossipMs)) {
        for (const [fact, atMs] of this.#facts.get(peer) ?? [])
          if (atMs <= nowMs - gossipMs && known?.has(fact) !== true) this.learn(host, fact)
      }
    }
  }

  /** The peers with which it has exchanged everything for this long. A wrong clock prevents that. */
  peersSince(host: Host, ms: number): readonly Host[] {
    const byMs = this.#network.nowMs - ms
    if (host.rightClockMs > byMs) return []
    return [...(host.process?.links ?? [])]
      .filter(([peer, { sinceMs }]) => sinceMs <= byMs && peer.rightClockMs <= byMs)
      .map(([peer]) => peer)
  }

  /** Like `peersSince`, but also those that it hears through a seeder or publisher. */
  reachableSince(host: Host, ms: number): readonly Host[] {
    const peers = this.peersSince(host, ms)
    if (!this.#network.isStar) return peers
    const all = new Set([...peers, ...peers.flatMap((peer) => this.peersSince(peer, ms))])
    all.delete(host)
    return [...all]
  }
}
