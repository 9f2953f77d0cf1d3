/**
 * Gets a release's files (its tree) onto this node: builds them from source, copies them from another node on
 * this host, or downloads them. Also rebuilds each tree's core, the hypercore from which peers download it.
 */

import { equal } from '../../core/base/bytes.ts'
import { isOtaError, OtaError, type Facts } from '../../core/base/errors.ts'
import { SECOND } from '../../core/base/units.ts'
import { copyTree } from '../../core/artifact/copy-tree.ts'
import type { Event } from '../../core/cutover/events.ts'
import type { DownloadProgress } from '../../net/feed/download/progress.ts'
import type { ReleaseStore } from '../../net/feed/release-store.ts'
import type { LocalTree } from '../../core/artifact/unpack-patch.ts'
import type { Deployer } from '../../host/deploy/deployer.ts'
import type { SourceBuilder } from '../../host/builder/source-builder.ts'
import type { Artifact, CoreRef } from '../../core/records/authority/release.ts'
import { isReleaseName } from '../../core/records/current-pointer.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { GuardResult } from './release-guards.ts'
import type { FetchView } from './views/views.ts'
import { inBackground } from '../../core/base/resource.ts'
import type { NodePorts } from './dependencies.ts'

const progressIntervalMs = SECOND
/** Build errors after which the prebuilt tree is downloaded instead. */
const fallbackCodes = ['CANNOT_BUILD', 'NO_PEERS', 'TIMEOUT'] as const
/** Errors meaning that the source or its output differs from what was signed. */
const mismatchCodes = [
  'BUILD_MISMATCH',
  'HASH_MISMATCH',
  'LENGTH_EXCEEDED',
  'DEPENDENCY_DRIFT',
  'BAD_TREE'
] as const

export interface ReleaseFetcherDeps extends NodePorts {
  readonly store: Pick<
    ReleaseStore,
    'fetchTree' | 'fetchCore' | 'plainBlocks' | 'rebuild' | 'drop' | 'waitForHolder'
  >
  /** Null to always download prebuilt trees. */
  readonly builder: Pick<SourceBuilder, 'check' | 'build'> | null
  readonly deployer: Pick<Deployer, 'home'>
  /** Other homes on this host, whose trees are copied if they verify. */
  readonly homes: readonly string[]
  readonly emit: (event: Event) => void
  /** Publishes a node event. */
  readonly publish: (event: string, facts: Facts) => void
  /** Whether this operation still waits for its release. */
  readonly isFetching: (op: number) => boolean
  /** Looks up a release and its artifact for this platform. */
  readonly find: (
    name: string
  ) => { readonly known: KnownRelease; readonly artifact: Artifact } | null
  /** This platform's artifacts of all known releases. */
  readonly knownArtifacts: () => readonly Artifact[]
  /** Evaluates whether a release may proceed. */
  readonly checkRelease: (name: string) => GuardResult
}

export interface DownloadState {
  /** Null unless a download is running. */
  readonly progress: FetchView | null
  /** The error of the last attempt that ended, or null if it had none. */
  readonly failure: OtaError | null
}

/** The release to fetch and the versions already on disk. */
interface FetchTarget {
  readonly known: KnownRelease
  readonly artifact: Artifact
  readonly versions: readonly string[]
}

/**
 * Whether the release was halted or lost its quorum. A delay such as a brake keeps the download.
 */
function isWithdrawn(result: GuardResult): boolean {
  return (
    result.tag === 'halted' || (result.tag === 'withhold' && result.code === 'THRESHOLD_NOT_MET')
  )
}

/** Votes and endorsements can take days, so downloading does not wait for them. */
function mayDownload(result: GuardResult): boolean {
  if (result.tag === 'confirmed') return true
  return result.tag === 'withhold' && ['VOTE_NOT_MET', 'NOT_ENDORSED'].includes(result.code)
}

/** A failure to rebuild a core for seeding never fails an upgrade. */
export class ReleaseFetcher {
  readonly #deps: ReleaseFetcherDeps
  readonly #stop = new AbortController()
  /** The releases whose cores are yet to be rebuilt. */
  readonly #seeding = new Set<string>()
  readonly #opened = Promise.withResolvers<void>()
  #work: Promise<void>
  #progress: FetchView | null = null
  #failure: OtaError | null = null
  #current: { readonly cancel: AbortController; readonly done: Promise<unknown> } | null = null

  constructor(deps: ReleaseFetcherDeps) {
    this.#deps = deps
    this.#work = this.#opened.promise
  }

  get download(): DownloadState {
    return { progress: this.#progress, failure: this.#failure }
  }

  /** Starts the work requested so far. Call it once the store is open. */
  open(): void {
    this.#opened.resolve()
  }

  /**
   * Executes a `fetch` command and emits `fetched`, `no-source` or `failed`. A node has one
   * operation at a time, so an earlier fetch is cancelled and emits nothing.
   */
  fetch(op: number, release: string): void {
    const previous = this.#current
    previous?.cancel.abort()
    const cancel = new AbortController()
    const signal = AbortSignal.any([this.#stop.signal, cancel.signal])
    const ready = previous?.done ?? this.#opened.promise
    this.#current = { cancel, done: ready.then(() => this.#fetchWhenOffered(op, release, signal)) }
  }

  /**
   * Rebuilds a release's tree core in the background, one release at a time. That must not wait until
   * a peer needs the core: it is the copy from which the node repairs an edited or damaged file.
   */
  seed(release: string): void {
    const artifact = this.#deps.find(release)?.artifact
    if (artifact === undefined || this.#seeding.has(release)) return
    this.#seeding.add(release)
    this.#work = this.#work.then(async () => {
      if (!this.#stop.signal.aborted) await this.#rebuild(release, artifact)
      this.#seeding.delete(release)
    })
  }

  /** Frees the cores of `releases`, except those shared with `keep`. */
  drop(releases: readonly string[], keep: readonly string[]): void {
    const coresOf = (names: readonly string[]): CoreRef[] =>
      names.flatMap((name) => {
        const found = this.#deps.find(name)
        const { tree, patch } = found?.artifact ?? { tree: null, patch: null }
        const source = found?.known.body.source?.core ?? null
        return [tree, patch, source].filter((ref) => ref !== null)
      })
    const kept = coresOf(keep)
    for (const ref of coresOf(releases)) {
      if (kept.some(({ key }) => equal(key, ref.key))) continue
      this.#work = this.#work.then(async () => {
        // Freeing a cache must not stop the daemon, for example when the store closes meanwhile.
        if (!this.#stop.signal.aborted) await this.#deps.store.drop(ref).catch(inBackground)
      })
    }
  }

  async close(): Promise<void> {
    this.#stop.abort()
    this.#opened.resolve()
    await this.#work
  }

  async #rebuild(release: string, artifact: Artifact): Promise<void> {
    const { store, deployer, log } = this.#deps
    try {
      const manifest = await deployer.home.manifestBytes(release)
      const result = await store.rebuild(artifact, deployer.home.tree(release), manifest)
      log('seeding', { release, result })
    } catch (error) {
      if (!isOtaError(error)) throw error
      log('seed-failed', { release, code: error.code, message: error.message })
    }
  }

  /** Retries are hours apart in the end, so a source that appears meanwhile is used at once. */
  async #fetchWhenOffered(op: number, release: string, signal: AbortSignal): Promise<void> {
    const { store, find, isFetching } = this.#deps
    do {
      try {
        return await this.#fetch(op, release, signal)
      } catch (error) {
        if (signal.aborted) return
        this.#fail(op, error)
        if (!isOtaError(error, 'NO_PEERS') && !isOtaError(error, 'TIMEOUT')) return
      }
      const tree = find(release)?.artifact.tree
      if (tree === undefined) return
      try {
        await store.waitForHolder(tree, signal)
      } catch (error) {
        return inBackground(error)
      }
    } while (isFetching(op))
  }

  async #fetch(op: number, release: string, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted()
    const found = this.#deps.find(release)
    // Recheck before unpacking. The op is dropped without quarantine, so the release is
    // requested again once nothing blocks it.
    if (found === null || !mayDownload(this.#deps.checkRelease(release))) {
      this.#deps.emit({ tag: 'failed', op, reason: 'held' })
      return
    }
    const { home } = this.#deps.deployer
    const names = await this.#deps.disk.list(`${home.path}/versions`)
    const versions = names.filter(isReleaseName)
    // Reuse a tree that is still on disk; `verify` hashes it again.
    if (!versions.includes(release))
      await this.#obtainWithDeadline(op, release, { ...found, versions }, signal)
    signal.throwIfAborted()
    // A fetch can take hours, during which the release may lose its quorum.
    if (isWithdrawn(this.#deps.checkRelease(release))) {
      this.#deps.emit({ tag: 'failed', op, reason: 'held' })
      return
    }
    this.#failure = null
    this.#deps.log('fetched', { release: toZ32(found.known.id), op })
    this.#deps.emit({ tag: 'fetched', op })
  }

  /**
   * Enforces the release's download deadline. A retry keeps the blocks and looks for new sources.
   */
  async #obtainWithDeadline(
    op: number,
    release: string,
    target: FetchTarget,
    signal: AbortSignal
  ): Promise<void> {
    const { clock } = this.#deps
    const { downloadMs } = target.known.body.policy.time
    const timeout = new AbortController()
    const cancel = clock.after(downloadMs, () => timeout.abort())
    try {
      await this.#obtain(op, release, target, AbortSignal.any([signal, timeout.signal]))
    } catch (error) {
      if (!timeout.signal.aborted || signal.aborted) throw error
      const text = `the download did not finish within ${downloadMs} ms`
      throw new OtaError('TIMEOUT', text, { cause: error })
    } finally {
      cancel()
      this.#progress = null
    }
  }

  /** Builds, copies or downloads the tree, after discarding any partial one left by a crash. */
  async #obtain(
    op: number,
    release: string,
    target: FetchTarget,
    signal: AbortSignal
  ): Promise<void> {
    const { store, deployer, publish } = this.#deps
    const { home } = deployer
    await home.discard(op)
    if (await this.#tryBuild(op, release, target, signal)) return
    await home.discard(op)
    if (await this.#tryCopy(release, target, home.work(op))) return
    const { bases, reuse } = await this.#localTrees(target.versions)
    await store.fetchTree(target.artifact, {
      into: home.work(op),
      bases,
      reuse,
      others: this.#deps.knownArtifacts(),
      signal,
      onProgress: this.#progressReporter(release),
      onAlarm: ({ code, text }) => publish('alarm', { code, text })
    })
  }

  /** Tries to copy and verify the tree from another home on this host. */
  async #tryCopy(release: string, { artifact }: FetchTarget, into: string): Promise<boolean> {
    const { disk, homes, log } = this.#deps
    for (const home of homes) {
      const from = `${home}/versions/${release}`
      try {
        if ((await disk.stat(from))?.type !== 'folder') continue
        await copyTree(disk, from, { artifact, into })
        log('fetched-beside', { release, home })
        return true
      } catch (error) {
        // A bad copy is not the release's fault; try the next source.
        if (!isOtaError(error) || error.code === 'NO_SPACE') throw error
        log('not-taken-beside', { release, home, code: error.code, message: error.message })
      }
    }
    return false
  }

  /**
   * Tries to build the tree from source. Returns false if building is disabled or impossible here.
   * Throws if the output differs from the signed tree.
   */
  async #tryBuild(
    op: number,
    release: string,
    target: FetchTarget,
    signal: AbortSignal
  ): Promise<boolean> {
    const { builder, disk, store, deployer, log } = this.#deps
    const { source } = target.known.body
    if (builder === null || source === null) return false
    const into = deployer.home.work(op)
    const folder = `${into}.source`
    try {
      await builder.check()
      await store.fetchCore(source.core, { signal, onProgress: this.#progressReporter(release) })
      const blocks = store.plainBlocks(source.core)
      const { artifact } = target
      await builder.build({ source, artifact, blocks, folder, into, signal })
      log('built', { release, commit: source.commit })
      return true
    } catch (error) {
      if (!isOtaError(error)) throw error
      if (mismatchCodes.some((code) => isOtaError(error, code)))
        throw this.#reportMismatch(release, error)
      if (fallbackCodes.every((code) => !isOtaError(error, code))) throw error
      log('not-built', { release, code: error.code, message: error.message })
      return false
    } finally {
      await disk.remove(folder)
    }
  }

  /** Publishes an alarm with the expected and actual values, and returns the error to throw. */
  #reportMismatch(release: string, error: OtaError): OtaError {
    const { have = null, need = null } = error.facts
    const text = error.message
    this.#deps.publish('alarm', { code: error.code, text, release, have, need })
    return new OtaError('BUILD_MISMATCH', text, { cause: error })
  }

  /** Local trees to reuse: known releases serve as patch bases, others only supply chunks. */
  async #localTrees(versions: readonly string[]): Promise<{ bases: LocalTree[]; reuse: string[] }> {
    const { home } = this.#deps.deployer
    const bases: LocalTree[] = []
    const reuse: string[] = []
    for (const name of versions) {
      const folder = home.tree(name)
      const treeDigest = this.#deps.find(name)?.artifact.treeDigest
      if (treeDigest === undefined) reuse.push(folder)
      else bases.push({ folder, treeDigest, manifestBytes: await home.manifestBytes(name) })
    }
    return { bases, reuse }
  }

  #progressReporter(release: string): (progress: DownloadProgress) => void {
    const { clock, publish } = this.#deps
    let lastReportMs = -Infinity
    return (progress) => {
      const { route, bytes, bytesNeeded, rate, peers, msLeft } = progress
      this.#progress = { release, route, bytes, bytesNeeded, rate, peers, msLeft }
      const nowMs = clock.steadyMs()
      const isComplete = progress.blocksNeeded > 0 && progress.blocks === progress.blocksNeeded
      if (nowMs - lastReportMs < progressIntervalMs && !isComplete) return
      lastReportMs = nowMs
      publish('progress', { release, ...progress })
    }
  }

  #fail(op: number, error: unknown): void {
    if (!isOtaError(error)) throw error
    this.#deps.log('fetch-failed', { op, code: error.code, message: error.message })
    this.#failure = error
    if (error.code === 'NO_SPACE') this.#deps.emit({ tag: 'failed', op, reason: 'disk' })
    else if (error.code === 'NO_PERMISSION')
      this.#deps.emit({ tag: 'failed', op, reason: 'denied' })
    else if (error.code === 'BUILD_MISMATCH')
      this.#deps.emit({ tag: 'failed', op, reason: 'unreproducible' })
    else if (error.code === 'BAD_TREE') this.#deps.emit({ tag: 'failed', op, reason: 'tree-rule' })
    else this.#deps.emit({ tag: 'no-source', op })
  }
}
