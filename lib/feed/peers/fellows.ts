import type Hypercore from 'hypercore'
import type { HypercorePeer } from 'hypercore'
import type { Clock } from '../../base/ports.ts'
import type { Fellow, Rarity } from './rarest.ts'

/** Who is fetching too is looked up so often. */
const lookEveryMs = 100

/** The peers that have a part of one core and fetch the rest, as this node does. */
export class Fellows {
  readonly #clock: Clock
  readonly #core: Hypercore
  #all: readonly Fellow[] = []
  #lookedMs = -Infinity

  constructor(clock: Clock, core: Hypercore) {
    this.#clock = clock
    this.#core = core
  }

  /** As this node appears to `peer`, among all others. */
  rarity(peer: HypercorePeer): Rarity {
    const nowMs = this.#clock.steadyMs()
    if (nowMs - this.#lookedMs >= lookEveryMs) {
      this.#lookedMs = nowMs
      this.#all = this.#core.peers.filter((one) => this.#isFetching(one)).map(fellowOf)
    }
    return { lot: lotOf(peer.stream.publicKey), fellows: this.#all }
  }

  #isFetching(peer: HypercorePeer): boolean {
    return peer.remoteDownloading && peer.remoteContiguousLength < this.#core.length
  }
}

function fellowOf(peer: HypercorePeer): Fellow {
  const whole = peer.remoteContiguousLength
  const { remoteBitfield } = peer
  return {
    lot: lotOf(peer.remotePublicKey),
    has: (block) => block < whole || remoteBitfield.get(block)
  }
}

function lotOf([a = 0, b = 0, c = 0, d = 0]: Uint8Array): number {
  return (a << 24) | (b << 16) | (c << 8) | d
}
