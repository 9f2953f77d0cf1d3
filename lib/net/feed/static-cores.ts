import pLimit from 'p-limit'
import type Hypercore from 'hypercore'
import type { HypercorePeer } from 'hypercore'
import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { errorMessage, OtaError } from '../../core/base/errors.ts'
import { openCoresMax } from '../../core/base/limits.ts'
import type { Pack } from '../../core/artifact/pack.ts'
import type { TreeToPack } from '../../core/artifact/repack.ts'
import type { LocalTree } from '../../core/artifact/unpack-patch.ts'
import type { RebuiltPack, TreeWorker } from '../../core/artifact/tree-worker.ts'
import { KeyedMutex } from '../../core/base/queue.ts'
import type { Artifact, CoreRef } from '../../core/records/authority/release.ts'
import { cryptBlock, cryptBlocks, type CipherLookup } from '../../core/trust/private/core-cipher.ts'
import { SECOND } from '../../core/base/units.ts'
import { noop } from '../../core/base/noop.ts'
import { inBackground } from '../../core/base/resource.ts'
import { sleep } from '../../core/base/sleep.ts'
import { withStoredBlocks } from './stored-blocks.ts'
import { buildCore, cleanUpInterruptedBuild, type CoreBuilderDeps } from './static-core-builder.ts'
import { onceClosed, type CoreManager } from './core-manager.ts'
import { withStoreErrors } from './store-errors.ts'
import type { CoreDownload } from './download/core-download.ts'
import {
  ActiveDownloads,
  type AttemptOptions,
  type FetchCoreOptions,
  type ActiveDownloadsDeps
} from './download/active-downloads.ts'
import { ProgressTracker } from './download/progress.ts'
import { shouldSeedFully, type SeedingPolicy } from './seeding-policy.ts'
import { checkStoreSpace, checkTreeSpace, watchFreeSpace } from './download/disk-space-guard.ts'
import { TreeDownloader, type RouteFailures } from './download/tree-downloader.ts'

/** How long a newly completed core is advertised on every connection. */
const announceMs = 20 * SECOND

export interface FetchTreeOptions extends FetchCoreOptions {
  /** Destination folder. Must not exist yet, and is removed on error. */
  readonly into: string
  /** Local trees that can be patch bases. Their files and chunks are also reused. */
  readonly bases?: readonly LocalTree[]
  /** Further local folders whose files and chunks are reused. */
  readonly reuse?: readonly string[]
  /** Other releases for this platform, as possible steps in a patch chain. */
  readonly others?: readonly Artifact[]
  /** Largest decoder window allowed, in bits. Defaults to the store's setting. */
  readonly lgwinMax?: number
}

/** See `ReleaseStore.rebuild`. */
export type RebuildResult = 'whole' | 'rebuilt' | 'differs' | 'sparse'

interface StaticCoresDeps extends CoreBuilderDeps, Omit<ActiveDownloadsDeps, 'cores'> {
  readonly folder: string
  readonly work: TreeWorker
  readonly lgwinMax: number
  readonly cipherOf: CipherLookup
  readonly seeding: { seed: SeedingPolicy; ticket: Bytes | null; bytesMax: number }
}

/** Builds, downloads, rebuilds and deletes the tree and patch cores of a store. */
export class StaticCores {
  readonly presence: CorePresence
  readonly #deps: StaticCoresDeps
  readonly #cores: CoreManager
  readonly #downloads: ActiveDownloads
  /** Failed routes by tree core key. Cleared when the core is dropped. */
  readonly #failures = new Map<string, RouteFailures>()
  /** Orders the downloads of a core. Writes do not wait for them, but make them start again. */
  readonly #downloadMutex = new KeyedMutex()
  readonly #writeMutex = new KeyedMutex()
  readonly #limit = pLimit(openCoresMax)
  /** The next tree probably shares most blocks with it. */
  #lastRebuilt: Artifact | null = null

  constructor(deps: StaticCoresDeps) {
    this.#deps = deps
    this.#cores = deps.cores
    this.presence = new CorePresence(deps)
    this.#downloads = new ActiveDownloads(deps)
  }

  async open(): Promise<void> {
    await withStoreErrors('clear a half-built core', () => cleanUpInterruptedBuild(this.#deps))
  }

  /** Fails all downloads with `error` and waits for pending operations. */
  async stop(error: OtaError): Promise<void> {
    this.#downloads.stop(error)
    await this.#downloadMutex.idle()
    await this.#writeMutex.idle()
  }

  async isComplete(ref: CoreRef): Promise<boolean> {
    return await this.#cores.isComplete(ref.key, ref.blocks)
  }

  async build(pack: Pick<Pack, 'core' | 'blocks'>): Promise<void> {
    await this.#writeMutex.run(toHex(pack.core.key), async () => await this.#storeComplete(pack))
  }

  async fetch(artifact: Artifact, options: FetchTreeOptions): Promise<void> {
    await this.#download(artifact.tree, options, async (attempt) => {
      await this.#downloadTree(artifact, { ...options, ...attempt })
    })
  }

  /** Downloads and announces a whole core. */
  async fetchCore(ref: CoreRef, options: FetchCoreOptions): Promise<void> {
    await this.#download(ref, options, async (attempt) => await this.#downloadCore(ref, attempt))
  }

  /** Runs `task`, and again if a core that it uses is deleted or replaced meanwhile. */
  async #download(
    ref: CoreRef,
    options: FetchCoreOptions,
    task: (attempt: AttemptOptions) => Promise<void>
  ): Promise<void> {
    const run = async (): Promise<void> => {
      const evicted = new AbortController()
      const signal = AbortSignal.any([evicted.signal, ...(options.signal ? [options.signal] : [])])
      try {
        signal.throwIfAborted()
        await task({ ...options, signal, onEvicted: () => evicted.abort() })
      } catch (error) {
        // The abort reason replaces any error that the abort caused.
        options.signal?.throwIfAborted()
        if (!evicted.signal.aborted) throw error
        await run()
      }
    }
    await this.#downloadMutex.run(toHex(ref.key), async () => await this.#limit(run))
  }

  async #downloadCore(ref: CoreRef, options: AttemptOptions): Promise<void> {
    if (await this.isComplete(ref)) return
    await checkStoreSpace(this.#deps.disk, this.#deps.folder, ref.bytes)
    const progress = new ProgressTracker(this.#deps.clock, options.onProgress)
    const opening = this.#downloads.open(ref, progress, options)
    let route: string | null = null
    try {
      const fetch = await opening
      progress.setRoute('core', fetch)
      const all = Array.from({ length: ref.blocks }, (_, index) => index)
      await fetch.request(all, ref.bytes / ref.blocks)
      for (const index of all) await fetch.waitForBlock(index)
      route = 'core'
    } finally {
      await this.#finishDownload(ref, opening, route)
    }
  }

  async rebuild(
    artifact: Artifact,
    folder: string,
    manifest: Bytes | null
  ): Promise<RebuildResult> {
    return await this.#writeMutex.run(toHex(artifact.tree.key), async () => {
      const earlier = this.#lastRebuilt
      this.#lastRebuilt = artifact
      if (await this.isComplete(artifact.tree)) return 'whole'
      if (!(await this.#shouldSeed(artifact.tree))) return 'sparse'
      const { platform, bytes, entries, treeDigest } = artifact
      const expected = { treeDigest, manifestBytes: manifest }
      const run = (more: Pick<TreeToPack, 'earlier'>): Promise<RebuildResult> =>
        this.#deps.work.packed({ folder, platform, bytes, entries, expected, ...more }, (pack) =>
          this.#rebuildFromPack(artifact, folder, pack)
        )
      if (earlier === null || !(await this.isComplete(earlier.tree))) return await run({})
      return await withStoredBlocks(this.#cores, earlier.tree, async (readStored) => {
        const readBlock = async (index: number): Promise<Bytes> =>
          cryptBlock(await this.#deps.cipherOf(earlier.tree), index, await readStored(index))
        return await run({ earlier: { artifact: earlier, readBlock } })
      })
    })
  }

  async #rebuildFromPack(
    artifact: Artifact,
    folder: string,
    pack: RebuiltPack
  ): Promise<RebuildResult> {
    if (!equal(pack.treeDigest, artifact.treeDigest)) {
      const message = `cannot rebuild the core: "${folder}" is not the signed tree`
      throw new OtaError('HASH_MISMATCH', message, { facts: { folder } })
    }
    const cipher = await this.#deps.cipherOf(artifact.tree)
    if (!equal(pack.core.key, (cipher?.plain ?? artifact.tree).key)) {
      this.#deps.log('REBUILD_DIFFERS', { core: toHex(artifact.tree.key), folder })
      return 'differs'
    }
    await this.#storeComplete({
      core: artifact.tree,
      blocks: () => cryptBlocks(cipher, pack.blocks())
    })
    return 'rebuilt'
  }

  async dropAllExcept(kept: readonly Pick<CoreRef, 'key'>[]): Promise<number> {
    const wanted = new Set(kept.map(({ key }) => toHex(key)))
    const others = (await this.#cores.staticKeys()).filter((key) => !wanted.has(toHex(key)))
    for (const key of others) await this.drop({ key })
    return others.length
  }

  async drop(ref: Pick<CoreRef, 'key'>): Promise<void> {
    await this.#writeMutex.run(toHex(ref.key), async () => {
      this.#failures.delete(toHex(ref.key))
      await this.#cores.erase(ref.key)
    })
  }

  async #shouldSeed(core: CoreRef): Promise<boolean> {
    const { seed, ticket, bytesMax } = this.#deps.seeding
    if (!shouldSeedFully(seed, ticket, core)) return false
    if (bytesMax === Infinity) return true
    const stored = await this.#cores.storedBytes()
    if (stored + core.bytes <= bytesMax) return true
    this.#deps.log('seed-quota', { core: toHex(core.key), stored, need: core.bytes, bytesMax })
    return false
  }

  async #storeComplete(pack: Pick<Pack, 'core' | 'blocks'>): Promise<void> {
    if (await this.isComplete(pack.core)) return
    await checkStoreSpace(this.#deps.disk, this.#deps.folder, pack.core.bytes)
    await buildCore(this.#deps, pack.core, pack.blocks())
    await this.#announce(pack.core.key)
  }

  async #downloadTree(
    artifact: Artifact,
    options: FetchTreeOptions & AttemptOptions
  ): Promise<void> {
    const { clock, disk, log, cipherOf, folder } = this.#deps
    const { into, bases = [], reuse = [], others = [], signal } = options
    // Without the key, fail before anything is downloaded.
    await cipherOf(artifact.tree)
    const progress = new ProgressTracker(clock, options.onProgress)
    const sessions = new Map<string, { ref: CoreRef; fetch: Promise<CoreDownload> }>()
    const open = async (ref: CoreRef): Promise<CoreDownload> => {
      const name = toHex(ref.key)
      const cipher = await cipherOf(ref)
      const entry = sessions.get(name) ?? {
        ref,
        fetch: this.#downloads.open(ref, progress, options)
      }
      sessions.set(name, entry)
      const download = await entry.fetch
      download.cipher = cipher
      return download
    }
    await checkTreeSpace(disk, artifact, { into, store: folder })
    const isAlone = (): boolean => this.#deps.streams().length === 0
    const failures = this.#failuresFor(artifact)
    const isStored = async (ref: CoreRef, blocks: number): Promise<boolean> =>
      await this.#cores.isComplete(ref.key, blocks)
    const lgwinMax = options.lgwinMax ?? this.#deps.lgwinMax
    const downloader = new TreeDownloader(
      { ...this.#deps, progress, failures, open, isStored, isAlone },
      { artifact, into, bases, reuse, others, lgwinMax, signal }
    )
    const stopWatching = watchFreeSpace(this.#deps, (error) => this.#downloads.failRunning(error))
    let route: string | null = null
    try {
      route = await downloader.download()
      log('fetched', { core: toHex(artifact.tree.key), route, bytes: progress.bytes })
    } finally {
      stopWatching()
      for (const { ref, fetch } of sessions.values()) await this.#finishDownload(ref, fetch, route)
    }
  }

  /** Never throws: the other sessions must be closed too, and the download's result must stand. */
  async #finishDownload(
    ref: CoreRef,
    opening: Promise<CoreDownload>,
    route: string | null
  ): Promise<void> {
    try {
      await this.#downloads.close(await opening)
      if (await this.isComplete(ref)) await this.#announce(ref.key)
      // Unload after a failure: a refused channel is not retried while the core is in memory.
      else if (route === null) await this.#cores.unload(ref.key)
    } catch (error) {
      this.#deps.log('store-error', { text: errorMessage(error) })
    }
  }

  #failuresFor({ tree }: Artifact): RouteFailures {
    const name = toHex(tree.key)
    const entry = this.#failures.get(name) ?? { invalidRoutes: new Set<string>(), lostBytes: 0 }
    this.#failures.set(name, entry)
    return entry
  }

  async #announce(key: Bytes): Promise<void> {
    if (this.#deps.seeding.seed !== 'off') await this.presence.announce(key)
  }
}

/**
 * Keeps channels open on all connections for cores that are not being downloaded, either to
 * advertise a complete copy or to count the peers that have one. Serving does not depend on this.
 */
class CorePresence {
  readonly #deps: StaticCoresDeps
  /** Null while the session is opening. */
  readonly #watched = new Map<string, Hypercore | null>()
  readonly #sessions = new Set<Hypercore>()
  /** By connection, the cores for which `waitForHolder` has returned it. */
  readonly #reported = new WeakMap<object, Set<string>>()
  #isClosed = false
  /** The steady time at which a peer has last been sent a block of a core that `holders` watches. */
  uploadedMs = -Infinity

  constructor(deps: StaticCoresDeps) {
    this.#deps = deps
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const core of this.#sessions) await core.close()
  }

  /**
   * The channels of the peers with a complete copy. The first call starts watching, as does the
   * first one after the core was deleted or replaced.
   */
  holders({ key, blocks }: Pick<CoreRef, 'key' | 'blocks'>): readonly HypercorePeer[] {
    if (!this.#watched.has(toHex(key))) void this.#watch(key)
    return completePeers(this.#watched.get(toHex(key))?.peers ?? [], blocks)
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
      core.on('upload', () => (this.uploadedMs = this.#deps.clock.steadyMs()))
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
