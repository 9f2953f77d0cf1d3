import { join } from 'node:path'
import { attempt, isOtaError } from '../../core/base/errors.ts'
import type { Log } from '../../core/base/ports.ts'
import { inBackground } from '../../core/base/resource.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import type { ReleaseStore } from '../../net/feed/release-store.ts'
import type { Artifact, CoreRef, Release } from '../../core/records/authority/release.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { NodeConfig } from '../../host/config/schema.ts'
import { waitForAbort } from '../../core/base/sleep.ts'
import { createMirrorReceiver } from '../assembly/mirror-receiver.ts'
import {
  openDaemonContext,
  createNodeStore,
  createNodeNetwork,
  type DaemonContext,
  withResources
} from '../context/context.ts'
import { limitChannelKeys } from '../membership/channel-keys.ts'
import { privateReleaseOf } from '../../core/trust/private/release-keys.ts'
import { releasesToSeed } from '../../core/rollout/outcome/in-service.ts'
import { connectReplica, openReplica } from '../../net/replica/replication.ts'
import { toHex } from '../../core/base/bytes.ts'
import { coresOf } from '../../core/records/authority/platforms.ts'
import { byChannel, storedReleases } from '../../core/trust/state/derive-state.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'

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
  // At the first start, a port that is taken is a mistake in the command.
  const retriesPorts = context.authority.trustState.trust !== null
  await withResources(async (own) => {
    const options = {
      evidencePath: join(home, 'evidence'),
      createStore: () => createNodeStore(context),
      createGossip: () =>
        createNodeNetwork(context, { running: () => null, retriesPorts, isSeeder: true })
    }
    const { evidence, store, gossip } = await openReplica(context, options, own)
    own(limitChannelKeys(context))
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

/** Downloads the newest releases of every channel, and deletes the others. */
class ReleaseDownloader {
  readonly #context: DaemonContext
  readonly #store: ReleaseStore
  readonly #stop = new AbortController()
  /** By tree key. Aborted once a release is no longer seeded, since its peers may be gone too. */
  readonly #scheduled = new Map<string, AbortController>()
  /** The tree keys whose last download failed. No peer may have an old release any more. */
  readonly #failed = new Set<string>()
  readonly #downloads = new SerialQueue()
  #countAtPruning = 0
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
    const artifacts = this.#wanted().flatMap(({ artifacts: all }) => all)
    const names = new Set(artifacts.map(({ tree }) => toZ32(tree.key)))
    for (const name of this.#failed) if (!names.has(name)) this.#failed.delete(name)
    // A retry can wait a minute for a peer, so it gives way to a new release and queues behind it.
    const hasNew = [...names].some((name) => !this.#scheduled.has(name) && !this.#failed.has(name))
    for (const [name, download] of this.#scheduled) {
      if (names.has(name) && !(hasNew && this.#failed.has(name))) continue
      download.abort()
      this.#scheduled.delete(name)
    }
    const hasFailed = ({ tree }: Artifact): number => Number(this.#failed.has(toZ32(tree.key)))
    const added = artifacts
      .toSorted((a, b) => hasFailed(a) - hasFailed(b))
      .filter((artifact) => this.#schedule(artifact))
    // Expected failures are retried or logged; any other ends the process.
    if (added.length > 0 || this.#scheduled.size !== this.#countAtPruning)
      void this.#downloads.run(() => this.#prune())
    this.#countAtPruning = this.#scheduled.size
  }

  #wanted(): readonly Release[] {
    const { trustState } = this.#context.authority
    return releasesToSeed(trustState, releasesPerChannel).map(({ body }) => body)
  }

  /** Returns whether the download is new. */
  #schedule(artifact: Artifact): boolean {
    const name = toZ32(artifact.tree.key)
    if (this.#scheduled.has(name)) return false
    const download = new AbortController()
    this.#scheduled.set(name, download)
    const signal = AbortSignal.any([this.#stop.signal, download.signal])
    void this.#downloads.run(() => this.#fetch(artifact, name, signal))
    return true
  }

  async #prune(): Promise<void> {
    if (this.#stop.signal.aborted) return
    const { authority, log } = this.#context
    const dropped = await attempt(async () => {
      const kept = await coresToKeep(this.#store, authority.trustState)
      return kept === null ? 0 : await this.#store.dropAllExcept(kept)
    })
    if (isOtaError(dropped)) log('store-error', { text: dropped.message })
    else if (dropped > 0) log('cores-dropped', { count: dropped })
  }

  /** Unpacks a public tree into a temporary folder, to rebuild the full core from it. */
  async #fetch(artifact: Artifact, name: string, signal: AbortSignal): Promise<void> {
    const { disk, log, home, clock } = this.#context
    const into = join(home, 'tmp', name)
    // A private release is carried as it is, so that no plaintext reaches a seeder's disk.
    const isPublic = privateReleaseOf(this.#context.authority.trustState, artifact.tree) === null
    try {
      signal.throwIfAborted()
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
      this.#failed.delete(name)
    } catch (error) {
      if (signal.aborted) return
      if (!isOtaError(error)) throw error
      log('carry-failed', { core: name, code: error.code, message: error.message })
      this.#failed.add(name)
      this.#scheduled.delete(name)
      clock.after(10_000, () => this.#scheduleLatest())
    } finally {
      await disk.remove(into)
    }
  }
}

/**
 * The cores of the seeded releases. While a channel's releases cannot be downloaded, the newest
 * complete ones stay in their place: they may be the only copies that a new node can install. Null
 * if no release is known yet.
 */
async function coresToKeep(
  store: Pick<ReleaseStore, 'hasWhole'>,
  trustState: TrustState
): Promise<readonly CoreRef[] | null> {
  if (trustState.releases.length === 0) return null
  const kept = new Set(releasesToSeed(trustState, releasesPerChannel))
  const complete = new Map<string, number>()
  // Releases that lost their quorum come last, since they may regain it.
  const lapsed = storedReleases(trustState).filter(({ id }) => {
    const { settled, status } = trustState.held.get(toHex(id)) ?? {}
    return settled === true && status?.tag === 'pending'
  })
  for (const release of [...trustState.releases, ...lapsed.toSorted(byChannel)]) {
    const { channel, artifacts } = release.body
    const count = complete.get(channel) ?? 0
    if (count >= releasesPerChannel) continue
    const stored = await Promise.all(artifacts.map(({ tree }) => store.hasWhole(tree)))
    if (stored.includes(true)) kept.add(release)
    if (!stored.includes(false)) complete.set(channel, count + 1)
  }
  return [...kept].flatMap(({ body: { artifacts, source } }) => [
    ...artifacts.flatMap(coresOf),
    ...(source === null ? [] : [source.core])
  ])
}
