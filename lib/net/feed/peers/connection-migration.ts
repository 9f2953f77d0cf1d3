import type Hypercore from 'hypercore'
import type { HypercorePeer } from 'hypercore'

/**
 * Moves a download from a peer's swarm connection to its data connection once the core is available
 * there. Pending requests complete on the old connection and are not repeated. If the data
 * connection fails, the download moves back.
 */
export class ConnectionMigration {
  readonly #core: Hypercore
  readonly #getDataStream: (stream: object) => object | null
  /** Data connections on which the core was opened, by swarm stream. */
  readonly #dataStreams = new Map<object, object>()
  #migrated: ReadonlySet<HypercorePeer> = new Set()

  constructor(core: Hypercore, getDataStream: (stream: object) => object | null) {
    this.#core = core
    this.#getDataStream = getDataStream
  }

  isMigrated(peer: HypercorePeer): boolean {
    return this.#migrated.has(peer)
  }

  /** Opens the core to a peer, on its data connection if there is one. */
  attach(stream: object): void {
    const data = this.#getDataStream(stream)
    if (data !== null) this.#dataStreams.set(stream, data)
    this.#core.replicate(data ?? stream)
  }

  /** Advances migrations. Returns the swarm channels that are drained and can be closed. */
  poll(streams: readonly object[]): readonly HypercorePeer[] {
    for (const [stream, data] of this.#dataStreams) {
      if (this.#getDataStream(stream) === data) continue
      this.#dataStreams.delete(stream)
      if (streams.includes(stream)) this.attach(stream)
    }
    const { peers } = this.#core
    const migrated = peers.slice().filter(({ stream }) => {
      const data = this.#getDataStream(stream)
      if (data === null) return false
      this.#dataStreams.set(stream, data)
      this.#core.replicate(data)
      return peers.some((other) => other.stream === data && other.remoteLength > 0)
    })
    this.#migrated = new Set(migrated)
    return migrated.filter(({ inflight }) => inflight === 0)
  }
}
