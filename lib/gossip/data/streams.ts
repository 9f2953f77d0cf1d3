import type { Bytes } from '../../base/bytes.ts'
import type { Links } from '../links.ts'
import type { Peer } from '../peer.ts'
import type { Data } from './data.ts'

/** What a replicating room learns of a stream. */
interface StreamInfo {
  readonly key: Bytes
  readonly outbound: boolean
  /** It runs a release older than the newest completed one, as far as it says now. */
  readonly isBehind: boolean
  /** It lies beside the peer's connection of the swarm, for what is asked of this peer. */
  readonly isData: boolean
  /** The open data connection to the same peer, or null; asking has one made where it can be. */
  data(): object | null
}

export type StreamListener = (stream: object, info: StreamInfo) => void

interface Sources {
  /** Those of the swarm. */
  readonly links: Pick<Links, 'streams'>
  readonly data: Data
}

/** Hands the streams of peers to whoever replicates, early or late. */
export class Streams {
  /** They are made later than this. */
  readonly #sources: () => Sources
  readonly #listeners = new Set<StreamListener>()

  constructor(sources: () => Sources) {
    this.#sources = sources
  }

  /** Calls `fn` for every stream from now on, those already there included. */
  on(fn: StreamListener): () => void {
    this.#listeners.add(fn)
    const { links, data } = this.#sources()
    for (const { stream, peer } of links.streams) fn(stream, this.#infoOf(peer, false))
    for (const { stream, peer } of data.open) fn(stream, this.#infoOf(peer, true))
    return () => this.#listeners.delete(fn)
  }

  opened(stream: object, peer: Peer, isData: boolean): void {
    const info = this.#infoOf(peer, isData)
    for (const fn of this.#listeners) fn(stream, info)
  }

  #infoOf(peer: Peer, isData: boolean): StreamInfo {
    return {
      key: peer.key,
      outbound: peer.outbound,
      get isBehind() {
        return peer.isBehind
      },
      isData,
      data: () => (isData ? null : this.#sources().data.to(peer))
    }
  }
}
