import type Hypercore from 'hypercore'
import type { HypercorePeer } from 'hypercore'
import type { Clock } from '../../../core/base/ports.ts'
import type { Downloader, Rarity } from './rarest-first.ts'

const refreshIntervalMs = 100

/** Tracks the peers that are downloading the same core, for rarest-first block selection. */
export class DownloadingPeers {
  readonly #clock: Clock
  readonly #core: Hypercore
  #downloaders: readonly Downloader[] = []
  #refreshedMs = -Infinity

  constructor(clock: Clock, core: Hypercore) {
    this.#clock = clock
    this.#core = core
  }

  /** Returns the other downloaders, and this node's id as seen by `peer`. */
  rarity(peer: HypercorePeer): Rarity {
    const nowMs = this.#clock.steadyMs()
    if (nowMs - this.#refreshedMs >= refreshIntervalMs) {
      this.#refreshedMs = nowMs
      this.#downloaders = this.#core.peers
        .filter((other) => this.#isFetching(other))
        .map(toDownloader)
    }
    return { id: idFromKey(peer.stream.publicKey), downloaders: this.#downloaders }
  }

  #isFetching(peer: HypercorePeer): boolean {
    return peer.remoteDownloading && peer.remoteContiguousLength < this.#core.length
  }
}

function toDownloader(peer: HypercorePeer): Downloader {
  const contiguous = peer.remoteContiguousLength
  const { remoteBitfield } = peer
  return {
    id: idFromKey(peer.remotePublicKey),
    has: (block) => block < contiguous || remoteBitfield.get(block)
  }
}

function idFromKey([a = 0, b = 0, c = 0, d = 0]: Uint8Array): number {
  return (a << 24) | (b << 16) | (c << 8) | d
}
