import type { Bytes } from '../../../core/base/bytes.ts'
import type { ConnectionManager } from '../connection-manager.ts'
import type { Peer } from '../peer.ts'
import type { DataConnections } from './data-connections.ts'

interface StreamInfo {
  readonly key: Bytes
  readonly outbound: boolean
  /** Whether the peer currently reports a release older than the newest completed one. */
  readonly isBehind: boolean
  /** True for a data connection, false for a swarm connection. */
  readonly isData: boolean
  /** Returns the peer's data connection, or null. Starts one if possible. */
  data(): object | null
}

export type StreamListener = (stream: object, info: StreamInfo) => void

interface Sources {
  /** Swarm connections. */
  readonly links: Pick<ConnectionManager, 'streams'>
  readonly data: DataConnections
}

/** Notifies listeners of the streams available for replication. */
export class ReplicationStreams {
  /** Lazy, because the sources are constructed after this object. */
  readonly #sources: () => Sources
  readonly #listeners = new Set<StreamListener>()

  constructor(sources: () => Sources) {
    this.#sources = sources
  }

  /** Calls `fn` for every existing and future stream. */
  on(fn: StreamListener): () => void {
    this.#listeners.add(fn)
    const { links, data } = this.#sources()
    for (const { stream, peer } of links.streams) fn(stream, this.#describe(peer, false))
    for (const { stream, peer } of data.open) fn(stream, this.#describe(peer, true))
    return () => this.#listeners.delete(fn)
  }

  opened(stream: object, peer: Peer, isData: boolean): void {
    const info = this.#describe(peer, isData)
    for (const fn of this.#listeners) fn(stream, info)
  }

  #describe(peer: Peer, isData: boolean): StreamInfo {
    return {
      key: peer.key,
      outbound: peer.outbound,
      get isBehind() {
        return peer.isBehind
      },
      isData,
      data: () => (isData ? null : this.#sources().data.getOrDial(peer))
    }
  }
}
