import type Hypercore from 'hypercore'
import { toHex, type Bytes } from '../base/bytes.ts'
import type { Clock } from '../base/ports.ts'
import { SECOND } from '../base/units.ts'
import { inBackground } from '../base/life.ts'
import type { CoreRef } from '../records/authority/release.ts'
import type { Cores } from './cores.ts'

/** A whole copy shows itself on every connection for so long. */
const announceMs = 20 * SECOND

export interface PresencePorts {
  readonly clock: Clock
  readonly cores: Pick<Cores, 'store'>
  readonly streams: () => readonly object[]
}

/**
 * Cores that have a channel on every connection although nothing of them is fetched: whole copies
 * that show themselves, and those whose holders are counted. Serving needs none.
 */
export class Presence {
  readonly #ports: PresencePorts
  readonly #watched = new Map<string, Hypercore>()
  readonly #announced = new Map<string, { core: Hypercore; cancel: () => void }>()

  constructor(ports: PresencePorts) {
    this.#ports = ports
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

  /** Whether a session of the core is open here. */
  has(key: Bytes): boolean {
    return this.isWatched(key) || this.#announced.has(toHex(key))
  }

  /** Whether its holders are counted. */
  isWatched(key: Bytes): boolean {
    return this.#watched.has(toHex(key))
  }

  /** Begins to see who else holds the core. */
  watch(key: Bytes): Hypercore {
    const core = this.#onAllStreams(key)
    this.#watched.set(toHex(key), core)
    return core
  }

  /** Peers, each once, that hold the core whole; the first call starts to look. */
  holders({ key, blocks }: Pick<CoreRef, 'key' | 'blocks'>): number {
    const core = this.#watched.get(toHex(key)) ?? this.watch(key)
    const whole = new Set<string>()
    for (const peer of core.peers) {
      const has = Math.min(peer.remoteLength, peer.remoteContiguousLength)
      if (has >= blocks) whole.add(toHex(peer.remotePublicKey))
    }
    return whole.size
  }

  /**
   * Shows a whole copy on every connection for a while: who fetches finds one more source, and who
   * counts copies counts it.
   */
  async announce(key: Bytes): Promise<void> {
    const name = toHex(key)
    if (this.#announced.has(name)) return
    const core = this.#onAllStreams(key)
    await core.ready()
    const cancel = this.#ports.clock.after(announceMs, () => {
      this.#announced.delete(name)
      core.close().catch(inBackground)
    })
    this.#announced.set(name, { core, cancel })
  }

  /** Closes all sessions of a core that are open here. */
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
   * A session with a channel on every connection; later ones attach by themselves. Present ones do
   * not where a quiet session opened the core first.
   */
  #onAllStreams(key: Bytes): Hypercore {
    const { cores, streams } = this.#ports
    const core = cores.store.get({ key, allowFork: false })
    const attach = (): void => {
      for (const stream of streams()) core.replicate(stream)
    }
    core.ready().then(attach).catch(inBackground)
    return core
  }
}
