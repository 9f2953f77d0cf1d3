import { join } from 'node:path'
import { isOtaError } from '../core/base/errors.ts'
import type { Log } from '../core/base/ports.ts'
import { inBackground } from '../core/base/resource.ts'
import { SerialQueue } from '../core/base/queue.ts'
import type { ReleaseStore } from '../net/feed/release-store.ts'
import type { Artifact } from '../core/records/authority/release.ts'
import { toZ32 } from '../core/trust/z32.ts'
import type { NodeConfig } from '../host/config/schema.ts'
import { waitForAbort } from './run-daemon.ts'
import { createMirrorReceiver } from './mirror-receiver.ts'
import {
  openDaemonContext,
  createNodeStore,
  createNodeNetwork,
  type DaemonContext,
  withResources
} from './context.ts'
import { privateReleaseOf } from '../core/trust/private/release-keys.ts'
import { releasesToSeed } from '../core/rollout/decide/in-service.ts'
import { connectReplica, openReplica } from '../net/replica/replication.ts'

/** Number of releases per channel that a seeder stores in full, besides the one in service. */
const releasesPerChannel = 3

/**
 * Seeds a network's statements, evidence and latest releases, for all channels and platforms,
 * without running an app. Resolves when `signal` aborts.
 */
export async function runSeeder(
  home: string,
  config: NodeConfig,
  {
    log,
    signal,
    onOpen
  }: { log: Log; signal: AbortSignal; onOpen: (address: string | null, tcp: string | null) => void }
): Promise<void> {
  const context = await openDaemonContext(home, config, log)
  await withResources(async (own) => {
    const options = {
      evidencePath: join(home, 'evidence'),
      createStore: () => createNodeStore(context),
      createGossip: () => createNodeNetwork(context, { running: () => null })
    }
    const { evidence, store, gossip } = await openReplica(context, options, own)
    const downloader = own(new ReleaseDownloader(context, store))
    const onChange = (): void => void evidence.write().catch(inBackground)
    await connectReplica({ ...context, store, gossip }, { onChange }, own)
    onOpen(gossip.address(), gossip.tcpAddress())
    const relay = gossip.relayAddress()
    if (relay !== null) log('relay', { address: relay })
    downloader.open()
    await own(context.mirrors).ready()
    context.mirrors.follow(createMirrorReceiver(context, gossip))
    await waitForAbort(signal)
  })
}

/** Downloads the newest releases of every channel. */
class ReleaseDownloader {
  readonly #context: DaemonContext
  readonly #store: ReleaseStore
  readonly #stop = new AbortController()
  readonly #scheduled = new Set<string>()
  readonly #downloads = new SerialQueue()
  #unsubscribe: () => void = () => undefined

  constructor(context: DaemonContext, store: ReleaseStore) {
    this.#context = context
    this.#store = store
  }

  open(): void {
    this.#unsubscribe = this.#context.authority.onChange(() => this.#scheduleLatest())
    this.#scheduleLatest()
  }

  async close(): Promise<void> {
    this.#unsubscribe()
    this.#stop.abort()
    await this.#downloads.idle()
  }

  #scheduleLatest(): void {
    if (this.#stop.signal.aborted) return
    const { trustState } = this.#context.authority
    for (const { body } of releasesToSeed(trustState, releasesPerChannel))
      for (const artifact of body.artifacts) this.#schedule(artifact)
  }

  #schedule(artifact: Artifact): void {
    const name = toZ32(artifact.tree.key)
    if (this.#scheduled.has(name)) return
    this.#scheduled.add(name)
    // Expected failures are retried by `#fetch`; any other ends the process.
    void this.#downloads.run(() => this.#fetch(artifact, name))
  }

  /** Unpacks a public tree into a temporary folder, to rebuild the full core from it. */
  async #fetch(artifact: Artifact, name: string): Promise<void> {
    const { disk, log, home, clock } = this.#context
    const into = join(home, 'tmp', name)
    // A private release is carried as it is, so that no plaintext reaches a seeder's disk.
    const isPublic = privateReleaseOf(this.#context.authority.trustState, artifact.tree) === null
    try {
      const { signal } = this.#stop
      if (isPublic && !(await this.#store.hasWhole(artifact.tree))) {
        await disk.remove(into)
        await disk.makeFolder(join(home, 'tmp'), 0o700)
        await this.#store.fetchTree(artifact, { into, signal })
        const result = await this.#store.rebuild(artifact, into)
        log('carrying', { core: name, result })
      }
      // Download the blocks if the rebuild differed (another encoder) or sparse seeding skipped it.
      await this.#store.fetchCore(artifact.tree, { signal })
      if (artifact.patch !== null) await this.#store.fetchCore(artifact.patch, { signal })
    } catch (error) {
      if (this.#stop.signal.aborted) return
      if (!isOtaError(error)) throw error
      log('carry-failed', { core: name, code: error.code, message: error.message })
      this.#scheduled.delete(name)
      clock.after(10_000, () => this.#scheduleLatest())
    } finally {
      await disk.remove(into)
    }
  }
}
