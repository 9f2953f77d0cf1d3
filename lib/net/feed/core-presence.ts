import type Hypercore from 'hypercore'
import type { HypercorePeer } from 'hypercore'
import { toHex, type Bytes } from '../../core/base/bytes.ts'
import type { Clock } from '../../core/base/ports.ts'
import { SECOND } from '../../core/base/units.ts'
import { noop } from '../../core/base/noop.ts'
import { inBackground } from '../../core/base/resource.ts'
import { sleep } from '../../core/base/sleep.ts'
import type { CoreRef } from '../../core/records/authority/release.ts'
import { onceClosed, type CoreManager } from './core-manager.ts'

/** How long a newly completed core is advertised on every connection. */
const announceMs = 20 * SECOND

export interface CorePresenceDeps {
  readonly clock: Clock
  readonly cores: Pick<CoreManager, 'openActive' | 'unload'>
  readonly streams: () => readonly object[]
}

/**
 * Keeps channels open on all connections for cores that are not being downloaded, either to
 * advertise a complete copy or to count the peers that have one. Serving does not depend on this.
 */
export class CorePresence {
  readonly #deps: CorePresenceDeps
  /** Null while the session is opening. */
  readonly #watched = new Map<string, Hypercore | null>()
  readonly #sessions = new Set<Hypercore>()
  /** By connection, the cores for which `waitForHolder` has returned it. */
  readonly #reported = new WeakMap<object, Set<string>>()
  #isClosed = false

  constructor(deps: CorePresenceDeps) {
    this.#deps = deps
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const core of this.#sessions) await core.close()
  }

  /**
   * Number of distinct peers with a complete copy. The first call starts watching, as does the
   * first one after the core was deleted or replaced.
   */
  holders({ key, blocks }: Pick<CoreRef, 'key' | 'blocks'>): number {
    if (!this.#watched.has(toHex(key))) void this.#watch(key)
    const peers = completePeers(this.#watched.get(toHex(key))?.peers ?? [], blocks)
    return new Set(peers.map((peer) => toHex(peer.remotePublicKey))).size
  }

  /** See `ReleaseStore.waitForHolder`. */
  async waitForHolder({ key, blocks }: CoreRef, signal: AbortSignal): Promise<void> {
    const name = toHex(key)
    const core = await this.#openOnAllStreams(key, noop)
    const isNew = ({ stream }: HypercorePeer): boolean => {
      const reported = this.#reported.get(stream) ?? new Set()
      if (reported.has(name)) return false
      this.#reported.set(stream, reported.add(name))
      return true
    }
    while (!signal.aborted && core.closing === null) {
      if (completePeers(core.peers, blocks).filter(isNew).length > 0) break
      await sleep(this.#deps.clock, SECOND, signal)
    }
    await core.close()
    // Peers that have refused the core are asked again only after it has been unloaded.
    if (!this.#isClosed) await this.#deps.cores.unload(key)
  }

  /** Advertises a complete copy for a while, so that peers can download from it and count it. */
  async announce(key: Bytes): Promise<void> {
    let cancel: () => void = noop
    const core = await this.#openOnAllStreams(key, () => cancel())
    if (core.closing === null)
      cancel = this.#deps.clock.after(announceMs, () => void core.close().catch(inBackground))
  }

  async #watch(key: Bytes): Promise<void> {
    const name = toHex(key)
    const forget = (): void => void this.#watched.delete(name)
    this.#watched.set(name, null)
    try {
      const core = await this.#openOnAllStreams(key, forget)
      if (core.closing === null) this.#watched.set(name, core)
    } catch {
      forget()
    }
  }

  /** Opens a session on the existing connections. Future ones attach automatically. */
  async #openOnAllStreams(key: Bytes, onClose: () => void): Promise<Hypercore> {
    const { cores, streams } = this.#deps
    const core = await cores.openActive(key)
    this.#sessions.add(core)
    onceClosed(core, () => {
      this.#sessions.delete(core)
      onClose()
    })
    if (this.#isClosed) await core.close()
    if (core.closing === null) for (const stream of streams()) core.replicate(stream)
    return core
  }
}

function completePeers(peers: readonly HypercorePeer[], blocks: number): HypercorePeer[] {
  return peers.filter((peer) => Math.min(peer.remoteLength, peer.remoteContiguousLength) >= blocks)
}
