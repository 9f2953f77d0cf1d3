import Hypercore, { type InnerCore, type Replicator } from 'hypercore'
import type Mux from 'protomux'
import { toHex, type Bytes } from '../../core/base/bytes.ts'
import type { CoreManager } from './core-manager.ts'

const protocol = 'hypercore/alpha'

/** The Protomux of a connection. */
export function muxOf(stream: object): Mux {
  // Cast: hypercore's streams are untyped.
  const opened = Hypercore.createProtocolStream(stream) as { noiseStream: { userData: Mux } }
  return opened.noiseStream.userData
}

/** A core can stay in memory across subscriptions. It is hooked once, and tells the latest. */
const detachListeners = new WeakMap<Replicator, (mux: object) => void>()

/**
 * Replicates Upswell's cores beside an app that shares its store or its connections. Corestore's
 * own replication does not suit that: it serves every core of the store, replaces the app's handler
 * for the cores that peers ask for, and lasts until the connection closes.
 */
export class OwnCoreReplication {
  readonly #cores: CoreManager
  /** Discovery keys by their hex form. */
  readonly #own: Map<string, Bytes>
  readonly #muxes = new Map<Mux, { readonly isPassive: boolean }>()

  /** Fills `own`, which `cores` also reads. */
  constructor(cores: CoreManager, own: Map<string, Bytes>) {
    this.#cores = cores
    this.#own = own
    cores.watch((core) => this.#hook(core))
  }

  /** Serves the cores with these keys from now on. */
  include(keys: readonly Bytes[]): void {
    for (const key of keys) {
      const id = Hypercore.discoveryKey(key)
      if (this.#own.has(toHex(id))) continue
      this.#own.set(toHex(id), id)
      const core = this.#loaded(id)
      if (core !== null) this.#hook(core)
      for (const mux of this.#muxes.keys()) this.#serve(mux, id)
    }
  }

  /** Opens these loaded cores on the existing connections. */
  offer(keys: readonly Bytes[]): void {
    for (const id of keys.map((key) => Hypercore.discoveryKey(key))) {
      for (const [mux, { isPassive }] of this.#muxes) if (!isPassive) this.#attachIfWanted(mux, id)
    }
  }

  /** On a passive stream, a core is opened only when the peer asks for it. */
  add(stream: object, isPassive: boolean): void {
    const mux = muxOf(stream)
    this.#muxes.set(mux, { isPassive })
    for (const id of this.#own.values()) {
      this.#serve(mux, id)
      if (!isPassive) this.#attachIfWanted(mux, id)
    }
  }

  /** Ends the replication of these cores, and leaves the connection and its other channels open. */
  remove(stream: object): void {
    this.#remove(muxOf(stream))
  }

  #remove(mux: Mux): void {
    this.#muxes.delete(mux)
    for (const id of this.#own.values()) this.#withdraw(mux, id)
  }

  close(): void {
    for (const mux of this.#muxes.keys()) this.#remove(mux)
  }

  #loaded(id: Bytes): InnerCore | null {
    return this.#cores.store.cores.get(toHex(id))
  }

  /** An attached core answers the peer by itself. */
  #serve(mux: Mux, id: Bytes): void {
    if (this.#loaded(id)?.replicator.attached(mux) === true) return
    mux.pair({ protocol, id }, async () => {
      await this.#cores.serve(mux, id)
      if (!this.#muxes.has(mux)) this.#withdraw(mux, id)
    })
  }

  #attachIfWanted(mux: Mux, id: Bytes): void {
    const core = this.#loaded(id)
    if (core === null || !core.opened) return
    const { replicator } = core
    if (replicator.downloading && !replicator.attached(mux)) replicator.attachTo(mux)
  }

  #withdraw(mux: Mux, id: Bytes): void {
    const replicator = this.#loaded(id)?.replicator
    replicator?.detachFrom(mux)
    mux.unpair({ protocol, id })
    replicator?.peers.find(({ protomux }) => (protomux as object) === mux)?.channel.close()
  }

  /* oxlint-disable no-underscore-dangle -- hypercore's own names; see the contract tests */
  #hook({ replicator, discoveryKey }: InnerCore): void {
    const isHooked = detachListeners.has(replicator)
    // A core that detaches also removes the handler for its key.
    detachListeners.set(replicator, (mux) => {
      if (this.#muxes.has(mux as Mux)) this.#serve(mux as Mux, discoveryKey)
    })
    if (isHooked) return
    const detachFrom = replicator.detachFrom.bind(replicator)
    replicator.detachFrom = (mux) => {
      detachFrom(mux)
      detachListeners.get(replicator)?.(mux)
    }
    // A channel that the peer had not answered at the time of `remove` is closed at its answer.
    const addPeer = replicator._addPeer.bind(replicator)
    replicator._addPeer = (peer) => {
      addPeer(peer)
      if (!replicator.attached(peer.protomux)) peer.channel.close()
    }
  }
  /* oxlint-enable no-underscore-dangle */
}
