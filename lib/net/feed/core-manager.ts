import Hypercore, { type InnerCore } from 'hypercore'
import type Corestore from 'corestore'
import { assert } from '../../core/base/assert.ts'
import { copy, equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { noop } from '../../core/base/noop.ts'
import { KeyedMutex } from '../../core/base/queue.ts'
import { translateStoreError, withStoreErrors } from './store-errors.ts'

interface CoreManagerOptions {
  /** If false, only cores with an active session are served. */
  readonly servesAll?: boolean
  /** A core that a peer asked for could not be opened. */
  readonly onServeError?: (error: unknown) => void
  /** False for the cores of an app that shares the store. */
  readonly isOwn?: (discoveryKey: Bytes) => boolean
}

/**
 * Opens, inspects, closes and deletes the cores of a corestore. Sessions are passive by default and
 * open no replication channels. Serving needs no session: the store opens a core when a peer asks.
 *
 * Nothing else may close a core: one that is closed while it has a session never opens again.
 */
export class CoreManager {
  readonly store: Corestore
  /** Cores opened here are not offered on existing connections. */
  readonly passiveStore: Corestore
  readonly #deletionGuard: DeletionGuard
  readonly #isOwn: (discoveryKey: Bytes) => boolean
  /** Held while a core is opened, inspected, unloaded or replaced. */
  readonly #mutex = new KeyedMutex()

  constructor(
    store: Corestore,
    { servesAll = true, onServeError = noop, isOwn = () => true }: CoreManagerOptions = {}
  ) {
    this.store = store
    this.passiveStore = store.session({ active: false })
    this.#deletionGuard = new DeletionGuard(store, { servesAll, onServeError })
    this.#deletionGuard.guard(this.passiveStore)
    this.#isOwn = isOwn
    this.watch((core) => cleanUpAfter(store, core))
  }

  /** Calls `fn` for each of Upswell's cores that is loaded, before it is open. */
  watch(fn: (core: InnerCore) => void): void {
    this.store.watch((core) => {
      if (this.#isOwn(core.discoveryKey)) fn(core)
    })
  }

  /** Attaches a core that a peer has asked for, if it is stored. Never rejects. */
  async serve(muxer: object, discoveryKey: Bytes): Promise<void> {
    // oxlint-disable-next-line no-underscore-dangle -- corestore's own name; see the contract tests
    await this.passiveStore._attachMaybe(muxer, discoveryKey)
  }

  /** Opens a passive session. The caller must close it, unless `erase` or `replace` does. */
  async open(key: Bytes): Promise<Hypercore> {
    return await this.#locked(key, 'open core', async () => await this.#session(key))
  }

  /** Like `open`, for downloading. The session attaches to future connections automatically. */
  async openActive(key: Bytes): Promise<Hypercore> {
    return await this.#locked(key, 'open core', async () => await this.#session(key, true))
  }

  async isStored(key: Bytes): Promise<boolean> {
    return await this.#locked(key, 'inspect a core', async () => await this.#exists(key))
  }

  /** Whether the first `blocks` blocks are stored. */
  async isComplete(key: Bytes, blocks: number): Promise<boolean> {
    return await this.#locked(key, 'inspect a core', async () => {
      if (!(await this.#exists(key))) return false
      const core = await this.#session(key)
      try {
        return core.length >= blocks && (await core.has(0, blocks))
      } finally {
        await core.close()
      }
    })
  }

  /** Total block bytes of all static cores. Sparse cores are estimated by average block size. */
  async storedBytes(): Promise<number> {
    let bytes = 0
    for (const key of await this.staticKeys()) {
      bytes += await this.#locked(key, 'measure the store', async () => {
        if (!(await this.#exists(key))) return 0
        const core = await this.#session(key)
        try {
          return await estimateStoredBytes(core)
        } finally {
          await core.close()
        }
      })
    }
    return bytes
  }

  /**
   * The keys of the stored static cores, without those that have no data yet. A core that was built
   * in batches is also listed under its temporary key, even after its deletion. Opening it by that
   * key would give the same core a second time, or fail.
   */
  async staticKeys(): Promise<readonly Bytes[]> {
    const keys: Bytes[] = []
    await withStoreErrors('list the store', async () => {
      for await (const discoveryKey of this.store.list()) {
        const auth = await this.store.storage.getAuth(discoveryKey)
        if (auth === null) await this.#unlist(discoveryKey)
        else if (auth.manifest?.prologue && equal(auth.discoveryKey, discoveryKey))
          keys.push(copy(auth.key))
      }
    })
    return keys
  }

  /** Evicts a core and its channels from memory, unless it has a session. */
  async unload(key: Bytes): Promise<void> {
    await this.#locked(key, 'unload a core', async () => {
      const core = this.#loaded(key)
      if (core?.opened === true && !core.hasSession()) await core.close()
    })
  }

  /** Closes the sessions of a core, deletes it and frees its space as far as the storage allows. */
  async erase(key: Bytes): Promise<void> {
    await this.#exclusively(key, 'delete a core', async () => await this.#delete(key, true))
  }

  /**
   * Deletes a core like `erase`, and lets `build` write it before anyone else can open it. A
   * leftover sparse copy would silently make the new core sparse too.
   */
  async replace(key: Bytes, build: () => Promise<void>): Promise<void> {
    await this.#exclusively(key, 'build core', async () => {
      await this.#delete(key, false)
      await build()
    })
  }

  async #locked<T>(key: Bytes, operation: string, action: () => Promise<T>): Promise<T> {
    const name = toHex(Hypercore.discoveryKey(key))
    return await this.#mutex.run(name, async () => await withStoreErrors(operation, action))
  }

  /** Also keeps peers from opening the core. */
  async #exclusively(key: Bytes, operation: string, action: () => Promise<void>): Promise<void> {
    await this.#locked(key, operation, async () => {
      await this.#deletionGuard.whileBlocked(Hypercore.discoveryKey(key), action)
    })
  }

  async #session(key: Bytes, active = false): Promise<Hypercore> {
    const core = this.passiveStore.get({ key, active })
    await core.ready()
    return core
  }

  async #exists(key: Bytes): Promise<boolean> {
    return await this.store.storage.hasCore(Hypercore.discoveryKey(key))
  }

  #loaded(key: Bytes): InnerCore | null {
    return this.store.cores.get(toHex(Hypercore.discoveryKey(key)))
  }

  /** Removes a key whose record is gone. The storage deletes only the key that a record names. */
  async #unlist(discoveryKey: Bytes): Promise<void> {
    const { storage } = this.store
    await this.#mutex.run(toHex(discoveryKey), async () => {
      // A core that was deleted during the listing may have been built again.
      if ((await storage.getAuth(discoveryKey)) !== null) return
      const record = await storage.resumeCore(discoveryKey)
      if (record === null) return
      try {
        const batch = record.write()
        batch.setAuth({ key: discoveryKey, discoveryKey, manifest: null })
        await batch.flush()
      } finally {
        await record.close()
      }
      await storage.deleteCore(record.core)
    })
  }

  /** Closes a core after its sessions, whose owners see their `close` event. */
  async #evict(key: Bytes): Promise<void> {
    const core = this.#loaded(key)
    if (core === null) return
    await core.ready()
    while (core.hasSession()) await Promise.all(core.allSessions().map((one) => one.close()))
    await core.close()
  }

  async #delete(key: Bytes, shouldCompact: boolean): Promise<void> {
    // Downloads must have stopped writing before the blocks are cleared.
    await this.#evict(key)
    if (!(await this.#exists(key))) return
    const core = await this.#session(key)
    const record = core.state.storage.core
    try {
      await core.clear(0, core.length)
      if (shouldCompact) await core.compact()
    } finally {
      await this.#evict(key)
    }
    await this.store.storage.deleteCore(record)
    assert(!(await this.#exists(key)), 'a deleted core is not stored')
  }
}

/* oxlint-disable no-underscore-dangle -- the libraries' own names */
/** Removes what a failed or closed core would leave behind. */
function cleanUpAfter(store: Corestore, core: InnerCore): void {
  // Corestore would keep a core that failed to open, and repeat its error to every later caller.
  core.ready().catch(() => store.cores._gc(core))
  // A channel outlives its core if the peer had not answered yet. It would use the closed storage,
  // which destroys the connection, and take the place of the next core's channel. It cannot be
  // closed before the answer, because the peer may miss that.
  const { replicator } = core
  const addPeer = replicator._addPeer.bind(replicator)
  replicator._addPeer = (peer) => {
    addPeer(peer)
    // Corestore closes a core some seconds after it became idle, and misses a peer that has come
    // since on a connection that the core was attached to. That peer's download would stall.
    if (!replicator.destroyed) return store.cores.resume(toHex(core.discoveryKey))
    peer.channel.close()
    const next = store.cores.get(toHex(core.discoveryKey))?.replicator
    if (next?.attached(peer.protomux) === true) next._makePeer(peer.protomux)
  }
}
/* oxlint-enable no-underscore-dangle */

/** Calls `fn` when a session has closed, which it may have done before its owner received it. */
export function onceClosed(core: Hypercore, fn: () => void): void {
  if (core.closing === null) core.on('close', fn)
  else fn()
}

async function estimateStoredBytes(core: Hypercore): Promise<number> {
  let storedCount = 0
  for (let i = 0; i < core.length; i += 1) if (await core.has(i)) storedCount += 1
  return core.length === 0 ? 0 : Math.round((core.byteLength * storedCount) / core.length)
}

/**
 * Stops peers from opening a core while it is being deleted. A core that disappears while opening
 * breaks the connection and prevents a clean shutdown of the store.
 */
class DeletionGuard {
  readonly #blocked = new Set<string>()
  readonly #opening = new Map<string, Set<Promise<void>>>()
  readonly #attach: Corestore['_attachMaybe']

  /* oxlint-disable no-underscore-dangle -- corestore's own name; see the contract tests */
  constructor(
    store: Corestore,
    { servesAll, onServeError }: Required<Omit<CoreManagerOptions, 'isOwn'>>
  ) {
    const attach = store._attachMaybe.bind(store)
    this.#attach = async (muxer, discoveryKey) => {
      const name = toHex(discoveryKey)
      if (this.#blocked.has(name)) return
      const sessions = store.cores.get(name)?.replicator.activeSessions ?? 0
      if (!servesAll && sessions === 0) return
      const attaching = attach(muxer, discoveryKey)
      const pending = this.#opening.get(name) ?? new Set()
      this.#opening.set(name, pending.add(attaching))
      try {
        await attaching
      } catch (error) {
        // Throwing would destroy the connection, which also carries gossip and other cores.
        onServeError(translateStoreError(error, 'serve a core'))
      } finally {
        pending.delete(attaching)
        if (pending.size === 0) this.#opening.delete(name)
      }
    }
    this.guard(store)
  }

  /** Applies the guard to peer requests on this session's streams. */
  guard(session: Corestore): void {
    session._attachMaybe = this.#attach
  }
  /* oxlint-enable no-underscore-dangle */

  async whileBlocked(discoveryKey: Bytes, action: () => Promise<void>): Promise<void> {
    const name = toHex(discoveryKey)
    this.#blocked.add(name)
    try {
      const opening = this.#opening.get(name)
      if (opening !== undefined) await Promise.allSettled(opening)
      await action()
    } finally {
      this.#blocked.delete(name)
    }
  }
}

/** Closes a store and its storage, which would stay locked if any core had failed to open. */
export async function closeStore(store: Corestore): Promise<void> {
  try {
    await store.close()
  } finally {
    await store.storage.close()
  }
}
