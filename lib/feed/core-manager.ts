import Hypercore from 'hypercore'
import type Corestore from 'corestore'
import { assert } from '../base/assert.ts'
import { toHex, type Bytes } from '../base/bytes.ts'
import { withStoreErrors } from './store-errors.ts'

/** The key of the feed written by the signer with this public key. */
export function feedKey(publicKey: Bytes): Bytes {
  return Hypercore.key({ version: 1, signers: [{ publicKey }] })
}

/**
 * Opens, inspects and deletes the cores of a corestore. Sessions are passive by default and open no
 * replication channels. Serving needs no session: the store opens a core when a peer asks.
 */
export class CoreManager {
  readonly store: Corestore
  readonly #passiveStore: Corestore
  readonly #deletionGuard: DeletionGuard

  /** If `servesAll` is false, only cores with an active session are served. */
  constructor(store: Corestore, { servesAll = true } = {}) {
    this.store = store
    this.#passiveStore = store.session({ active: false })
    this.#deletionGuard = new DeletionGuard(store, servesAll)
    this.#deletionGuard.guard(this.#passiveStore)
  }

  /** Serves cores over a connection without opening any channel on it. */
  replicate(stream: object): void {
    this.#passiveStore.replicate(stream)
  }

  /** Opens a passive session. The caller must close it. */
  async open(key: Bytes): Promise<Hypercore> {
    const core = this.#passiveStore.get({ key, active: false })
    await withStoreErrors('open core', async () => await core.ready())
    return core
  }

  /** Opens a downloading session. It attaches to future connections automatically. */
  async openActive(key: Bytes): Promise<Hypercore> {
    const core = this.#passiveStore.get({ key })
    await withStoreErrors('open core', async () => await core.ready())
    return core
  }

  async isStored(key: Bytes): Promise<boolean> {
    return await this.store.storage.hasCore(Hypercore.discoveryKey(key))
  }

  async isComplete(key: Bytes, blocks: number): Promise<boolean> {
    if (!(await this.isStored(key))) return false
    const core = await this.open(key)
    try {
      return core.length >= blocks && (await core.has(0, blocks))
    } finally {
      await core.close()
    }
  }

  /** Total block bytes of all static cores. Sparse cores are estimated by average block size. */
  async storedBytes(): Promise<number> {
    let bytes = 0
    for await (const discoveryKey of this.store.list()) {
      const core = this.#passiveStore.get({ discoveryKey, active: false })
      await withStoreErrors('open core', async () => await core.ready())
      try {
        if ((core.core.header?.manifest?.prologue ?? null) !== null)
          bytes += await estimateStoredBytes(core)
      } finally {
        await core.close()
      }
    }
    return bytes
  }

  /** Evicts a core and its channels from memory. All its sessions must be closed. */
  async unload(key: Bytes): Promise<void> {
    await this.store.cores.get(toHex(Hypercore.discoveryKey(key)))?.close()
  }

  /**
   * Closes the channels of a core and deletes it, blocking peers from opening it meanwhile. A
   * leftover sparse copy would silently make a rebuilt core sparse again.
   */
  async erase(key: Bytes): Promise<void> {
    await this.#deletionGuard.whileBlocked(Hypercore.discoveryKey(key), async () => {
      if (await this.isStored(key)) {
        const core = await this.open(key)
        const record = core.state.storage.core
        await core.clear(0, core.length)
        await core.close()
        await this.unload(key)
        await this.store.storage.deleteCore(record)
      }
      await this.unload(key)
      assert(!(await this.isStored(key)), 'a deleted core is not stored')
    })
  }

  /** Frees the disk space of a core, as far as the storage allows. */
  async clear(key: Bytes): Promise<void> {
    if (!(await this.isStored(key))) return
    const core = await this.open(key)
    try {
      await core.clear(0, core.length)
      await core.compact()
    } finally {
      await core.close()
    }
    assert(core.closing !== null, 'a cleared core is closed')
  }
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
  constructor(store: Corestore, servesAll: boolean) {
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
