import { join } from 'node:path'
import { isOtaError } from '../../base/errors.ts'
import type { Log } from '../../base/ports.ts'
import { inBackground } from '../../base/life.ts'
import { SerialQueue } from '../../base/queue.ts'
import type { Store } from '../../feed/store.ts'
import type { Artifact } from '../../records/authority/release.ts'
import { EvidenceStore } from '../../replica/evidence-store.ts'
import { Replication, trackAuthority } from '../../replica/replication.ts'
import { toName } from '../../trust/names.ts'
import type { NodeConfig } from './config/schema.ts'
import { aborted } from './daemon.ts'
import { takerOf } from './mirrors.ts'
import { Parts, readGround, storeOf, wireOf, type Ground } from './ground.ts'

/** Releases of each channel that a seeder carries whole. */
const carriedMost = 3

/**
 * Carries statements, evidence and bytes of a network and runs no app: every platform of the newest
 * releases of every channel. Resolves when `signal` fires.
 */
export async function runSeeder(
  home: string,
  config: NodeConfig,
  given: {
    readonly log: Log
    readonly signal: AbortSignal
    readonly onOpen: (address: string | null) => void
  }
): Promise<void> {
  const { log, signal, onOpen } = given
  const ground = await readGround(home, config, log)
  const parts = new Parts(async (own) => {
    const { clock, disk, authority, pool } = ground
    own(trackAuthority(pool, authority))
    const path = join(home, 'evidence')
    const evidence = own(await EvidenceStore.open(disk, log, { path, pool, nowMs: clock.wallMs() }))
    const store = own(storeOf(ground))
    await store.ready()
    const wire = own(await wireOf(ground, { running: () => null }))
    const carrier = own(new Carrier(ground, store))
    const onChange = (): void => void evidence.write().catch(inBackground)
    await own(new Replication({ clock, authority, pool, store, wire }, { onChange })).ready()
    await wire.ready()
    onOpen(wire.address())
    carrier.open()
    own(ground.mirrors)
    await ground.mirrors.ready()
    ground.mirrors.follow(takerOf(ground, wire))
  })
  try {
    await parts.ready()
    await aborted(signal)
  } finally {
    await parts.close()
  }
}

/** Downloads the newest releases of every channel. */
class Carrier {
  readonly #ground: Ground
  readonly #store: Store
  readonly #stop = new AbortController()
  readonly #done = new Set<string>()
  readonly #downloads = new SerialQueue()
  #unlisten: () => void = () => undefined

  constructor(ground: Ground, store: Store) {
    this.#ground = ground
    this.#store = store
  }

  open(): void {
    this.#unlisten = this.#ground.authority.onChange(() => this.#follow())
    this.#follow()
  }

  async close(): Promise<void> {
    this.#unlisten()
    this.#stop.abort()
    await this.#downloads.idle()
  }

  #follow(): void {
    if (this.#stop.signal.aborted) return
    const { believed } = this.#ground.authority
    const perChannel = new Map<string, number>()
    for (const { body } of believed.releases) {
      const count = (perChannel.get(body.channel) ?? 0) + 1
      perChannel.set(body.channel, count)
      if (count <= carriedMost) for (const artifact of body.artifacts) this.#carry(artifact)
    }
  }

  #carry(artifact: Artifact): void {
    const name = toName(artifact.tree.key)
    if (this.#done.has(name)) return
    this.#done.add(name)
    // Expected failures are retried by `#fetch`; any other ends the process.
    void this.#downloads.run(() => this.#fetch(artifact, name))
  }

  /** The tree is laid out once, so that the whole core can be made from it, and then let go. */
  async #fetch(artifact: Artifact, name: string): Promise<void> {
    const { disk, log, home, clock } = this.#ground
    const into = join(home, 'tmp', name)
    try {
      const { signal } = this.#stop
      if (!(await this.#store.hasWhole(artifact.tree))) {
        await disk.remove(into)
        await disk.makeFolder(join(home, 'tmp'), 0o700)
        await this.#store.fetchTree(artifact, { into, signal })
        const result = await this.#store.rebuild(artifact, into)
        log('carrying', { core: name, result })
      }
      // Where the encoder differs, or the lot fell otherwise, the blocks themselves are taken.
      await this.#store.fetchCore(artifact.tree, { signal })
      if (artifact.patch !== null) await this.#store.fetchCore(artifact.patch, { signal })
    } catch (error) {
      if (this.#stop.signal.aborted) return
      if (!isOtaError(error)) throw error
      log('carry-failed', { core: name, code: error.code, message: error.message })
      this.#done.delete(name)
      clock.after(10_000, () => this.#follow())
    } finally {
      await disk.remove(into)
    }
  }
}
