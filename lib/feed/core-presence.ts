import type Hypercore from 'hypercore'
import { toHex, type Bytes } from '../base/bytes.ts'
import type { Clock } from '../base/ports.ts'
import { SECOND } from '../base/units.ts'
import { inBackground } from '../base/resource.ts'
import type { CoreRef } from '../records/authority/release.ts'
import type { CoreManager } from './core-manager.ts'

/** How long a newly completed core is advertised on every connection. */
const announceMs = 20 * SECOND

export interface CorePresenceDeps {
  readonly clock: Clock
  readonly cores: Pick<CoreManager, 'store'>
  readonly streams: () => readonly object[]
}

/**
 * Keeps channels open on all connections for cores that are not being downloaded, either to
 * advertise a complete copy or to count the peers that have one. Serving does not depend on this.
 */
export class CorePresence {
  readonly #deps: CorePresenceDeps
  readonly #watched = new Map<string, Hypercore>()
  readonly #announced = new Map<string, { core: Hypercore; cancel: () => void }>()

  constructor(deps: CorePresenceDeps) {
    this.#deps = deps
  }

  async close(): Promise<void> {
    for (const { core, cancel } of this.#announced.values()) {
      cancel()
      await core.close()
    }
    this.#announced.clear()
    for (const core of this.#watched.values()) await core.close()
    this.#watched.clear()
  }

  /** Whether the core is being watched or announced. */
  has(key: Bytes): boolean {
    return this.isWatched(key) || this.#announced.has(toHex(key))
  }

  isWatched(key: Bytes): boolean {
    return this.#watched.has(toHex(key))
  }

  /** Starts tracking which peers have the core. */
  watch(key: Bytes): Hypercore {
    const core = this.#openOnAllStreams(key)
    this.#watched.set(toHex(key), core)
    return core
  }

  /** Number of distinct peers with a complete copy. The first call starts watching. */
  holders({ key, blocks }: Pick<CoreRef, 'key' | 'blocks'>): number {
    const core = this.#watched.get(toHex(key)) ?? this.watch(key)
    const seeders = new Set<string>()
    for (const peer of core.peers) {
      const length = Math.min(peer.remoteLength, peer.remoteContiguousLength)
      if (length >= blocks) seeders.add(toHex(peer.remotePublicKey))
    }
    return seeders.size
  }

  /** Advertises a complete copy for a while, so that peers can download from it and count it. */
  async announce(key: Bytes): Promise<void> {
    const name = toHex(key)
    if (this.#announced.has(name)) return
    const core = this.#openOnAllStreams(key)
    await core.ready()
    const cancel = this.#deps.clock.after(announceMs, () => {
      this.#announced.delete(name)
      core.close().catch(inBackground)
    })
    this.#announced.set(name, { core, cancel })
  }

  /** Stops watching and announcing a core. */
  async leave(key: Bytes): Promise<void> {
    const name = toHex(key)
    const announced = this.#announced.get(name)
    announced?.cancel()
    await announced?.core.close()
    this.#announced.delete(name)
    await this.#watched.get(name)?.close()
    this.#watched.delete(name)
  }

  /**
   * Opens a session on all connections. Future ones attach automatically, but existing ones do not
   * if a passive session opened the core first.
   */
  #openOnAllStreams(key: Bytes): Hypercore {
    const { cores, streams } = this.#deps
    const core = cores.store.get({ key, allowFork: false })
    const attach = (): void => {
      for (const stream of streams()) core.replicate(stream)
    }
    core.ready().then(attach).catch(inBackground)
    return core
  }
}
