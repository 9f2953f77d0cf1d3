import { equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { isOtaError, OtaError } from '../../../core/base/errors.ts'
import type { Clock, Disk } from '../../../core/base/ports.ts'
import { SECOND } from '../../../core/base/units.ts'
import {
  rankRoutes,
  type DownloadRoute,
  type ChainStep
} from '../../../core/artifact/download-routes.ts'
import { routeBlockBytes, type PatchIndexItem } from '../../../core/artifact/patch/core-index.ts'
import { identityPatch } from '../../../core/artifact/patch/format.ts'
import type { TreeWorker } from '../../../core/artifact/tree-worker.ts'
import type { LocalTree } from '../../../core/artifact/unpack-patch.ts'
import type { Artifact, CoreRef } from '../../../core/records/authority/release.ts'
import type { PatchSource } from '../../../core/artifact/patch/read-patch.ts'
import type { CoreDownload } from './core-download.ts'
import { PatchIndexLoader, type LoaderDeps } from './patch-index-loader.ts'
import type { ProgressTracker } from './progress.ts'

export interface TreeRequest {
  readonly artifact: Artifact
  readonly into: string
  readonly bases: readonly LocalTree[]
  readonly reuse: readonly string[]
  readonly others: readonly Artifact[]
  readonly lgwinMax: number
  readonly signal: AbortSignal | undefined
}

/** Route failures for one tree. Kept across attempts so that a bad route is not retried. */
export interface RouteFailures {
  /** Routes that produced invalid data. */
  readonly invalidRoutes: Set<string>
  /** Cost of the largest failed route other than chunks. */
  lostBytes: number
  /** What was stored before the first attempt, such as from an earlier install of the same tree. */
  earlierBytes?: number
}

interface TreeDownloaderDeps extends LoaderDeps {
  readonly clock: Clock
  readonly disk: Disk
  readonly work: TreeWorker
  readonly progress: ProgressTracker
  readonly failures: RouteFailures
  /** True without any connection, when switching routes would not help. */
  readonly isAlone: () => boolean
}

/** After these errors the next route is tried. Other errors end the download. */
const invalidDataCodes = [
  'PATCH_FAILED',
  'BAD_TREE',
  'HASH_MISMATCH',
  'LENGTH_EXCEEDED',
  'UNSUPPORTED'
] as const
const unavailableCodes = ['NO_PEERS', 'TIMEOUT'] as const
/** A connected peer that has the tree sends its first block within this time. */
const firstBlockMs = 2 * SECOND
/** The budget as a percentage of the cheapest full download. */
const budgetPercent = 120

/** Thrown when chunks turn out to cost more than the next route. */
class CostExceeded extends Error {}
/** Thrown during chunks when a patch core that no peer served starts to arrive after all. */
class SourceReturned extends Error {}

/**
 * Downloads one tree by trying its routes in order of cost. Chunks are always among them. Every
 * route verifies the result against the signed digest.
 */
export class TreeDownloader {
  readonly #deps: TreeDownloaderDeps
  readonly #request: TreeRequest
  readonly #indices: PatchIndexLoader
  /** Routes that no peer currently serves. */
  readonly #unavailable = new Set<string>()
  /** The patch core last waited for, and how many of its blocks had arrived when that ended. */
  #missed: { readonly download: CoreDownload; readonly received: number } | null = null
  #hasReturned = false

  constructor(deps: TreeDownloaderDeps, request: TreeRequest) {
    this.#deps = deps
    this.#request = request
    this.#indices = new PatchIndexLoader(deps, request)
  }

  /** Builds the tree and returns the route used. Throws the last route's error, or `HELD`. */
  async download(): Promise<DownloadRoute['tag'] | 'copy'> {
    const local = await this.#buildLocally()
    if (local !== null) return local
    try {
      return await this.#tryRoutes()
    } catch (error) {
      if (!(error instanceof SourceReturned)) throw error
      // Only once, so that a peer cannot delay the download by sending single blocks.
      this.#hasReturned = true
      await (await this.#deps.open(this.#request.artifact.tree)).request([], 0)
      return await this.#tryRoutes()
    }
  }

  async #tryRoutes(): Promise<DownloadRoute['tag']> {
    const items = await this.#loadIndex()
    const routes = this.#rank(items, await this.#indices.loadChainSteps(items))
    let lastError: unknown = null
    let remaining = this.#withoutFailed(this.#ordered(routes, items))
    for (let route = remaining.shift(); route !== undefined; route = remaining.shift()) {
      const maxCost = this.#isCostUnknown(route, items)
        ? (remaining[0]?.cost ?? Infinity)
        : Infinity
      if (!(await this.#fitsBudget(route, items, maxCost))) {
        lastError = overBudgetError(this.#budget(items), await this.#storedBytes(items))
        continue
      }
      try {
        await this.#runRoute(route, remaining.length === 0, maxCost)
        return route.tag
      } catch (error) {
        this.#request.signal?.throwIfAborted()
        if (error instanceof CostExceeded) remaining.push(route)
        else if (!this.#canFallBack(route, error)) throw error
        else {
          lastError = error
          await this.#recordFailure(route, error)
          // Try at most one patch or chain.
          if (usesPatch(route)) remaining = remaining.filter((other) => !usesPatch(other))
        }
      }
    }
    throw lastError
  }

  /** Builds the tree from what this machine has, without asking a peer. Null if that is too little. */
  async #buildLocally(): Promise<DownloadRoute['tag'] | 'copy' | null> {
    const { open, isStored } = this.#deps
    const { artifact, signal } = this.#request
    const isWhole = await isStored(artifact.tree, artifact.tree.blocks)
    if (!isWhole && (await this.#tryCopy())) return 'copy'
    const items = await this.#indices.loadStored(artifact)
    const steps = isWhole ? [] : await this.#indices.loadChainSteps(items, 'stored')
    for (const route of this.#withoutFailed(this.#rank(items, steps))) {
      const isLocal =
        route.tag === 'chunks' ? isWhole : (await remainingBytes(open, artifact, route)) === 0
      if (!isLocal) continue
      try {
        await this.#runRoute(route, true, Infinity)
        return route.tag
      } catch (error) {
        signal?.throwIfAborted()
        if (!this.#canFallBack(route, error)) throw error
        if (route.tag === 'chunks') break
        await this.#recordFailure(route, error)
        if (usesPatch(route) && !isWhole) break
      }
    }
    return null
  }

  /** A rollback or a repeated release has the files of an installed one. */
  async #tryCopy(): Promise<boolean> {
    const { artifact, bases, into, signal } = this.#request
    const same = bases.find(({ treeDigest }) => equal(treeDigest, artifact.treeDigest))
    if (same === undefined) return false
    // As a patch, it links the files instead of writing them again.
    const bytes = identityPatch(artifact.treeDigest, artifact.entries)
    const read: PatchSource['read'] = async (offset, size) => bytes.subarray(offset, offset + size)
    const patch = { size: bytes.byteLength, read }
    try {
      await this.#deps.work.unpackPatch({ artifact, patch, from: same, into, signal })
      return true
    } catch (error) {
      signal?.throwIfAborted()
      if (!isOtaError(error) || error.code === 'NO_SPACE') throw error
      this.#deps.log('way-failed', { route: 'copy', code: error.code, message: error.message })
      return false
    }
  }

  #rank(items: readonly PatchIndexItem[], others: readonly ChainStep[]): readonly DownloadRoute[] {
    const { artifact, bases, lgwinMax } = this.#request
    const local = bases.map(({ treeDigest }) => treeDigest)
    return rankRoutes({ artifact, items, local, others, lgwinMax })
  }

  /**
   * A missing index may only mean that the publisher is away, so that no route would work yet. The
   * index is then requested again as soon as some peer has the tree.
   */
  async #loadIndex(): Promise<readonly PatchIndexItem[]> {
    const { clock, open, progress } = this.#deps
    const { artifact } = this.#request
    const items = await this.#indices.load(artifact)
    if (items !== null) return items
    if (artifact.patch !== null)
      this.#missed = { download: await open(artifact.patch), received: 0 }
    const tree = await open(artifact.tree)
    progress.setRoute('index', tree)
    const sinceMs = clock.steadyMs()
    await tree.waitForBlock(0)
    if (clock.steadyMs() - sinceMs < firstBlockMs) return []
    const late = await this.#indices.load(artifact)
    if (late !== null) this.#missed = null
    return late ?? []
  }

  /** Prefers chunks to solid if an unlisted local tree may have most. The head tells cheaply. */
  #ordered(routes: readonly DownloadRoute[], items: readonly PatchIndexItem[]): DownloadRoute[] {
    const [first, ...rest] = routes
    const chunks = routes.find(({ tag }) => tag === 'chunks')
    if (first?.tag !== 'solid' || chunks === undefined) return [...routes]
    if (!this.#isCostUnknown(chunks, items)) return [...routes]
    return [chunks, first, ...rest.filter((route) => route !== chunks)]
  }

  #isCostUnknown(route: DownloadRoute, items: readonly PatchIndexItem[]): boolean {
    const { bases, reuse } = this.#request
    if (route.tag !== 'chunks' || bases.length + reuse.length === 0) return false
    const isKnown = (digest: Bytes): boolean =>
      items.some((item) => item.kind !== 'solid' && equal(item.from, digest))
    return !bases.some(({ treeDigest }) => isKnown(treeDigest))
  }

  #withoutFailed(routes: readonly DownloadRoute[]): DownloadRoute[] {
    const { invalidRoutes } = this.#deps.failures
    const hadPatch = routes.some((route) => usesPatch(route) && invalidRoutes.has(routeKey(route)))
    const usable = routes.filter(
      (route) => !invalidRoutes.has(routeKey(route)) && !(hadPatch && usesPatch(route))
    )
    // Chunks can fail because a local file changed, so they remain the last resort.
    return usable.length > 0 ? usable : routes.filter(({ tag }) => tag === 'chunks')
  }

  #canFallBack(route: DownloadRoute, error: unknown): boolean {
    if (invalidDataCodes.some((code) => isOtaError(error, code))) return true
    // Only a chain needs extra space, for its intermediate trees.
    if (isOtaError(error, 'NO_SPACE')) return route.tag === 'chain'
    return unavailableCodes.some((code) => isOtaError(error, code)) && !this.#deps.isAlone()
  }

  async #recordFailure(route: DownloadRoute, error: unknown): Promise<void> {
    if (!isOtaError(error)) return
    const { failures, log } = this.#deps
    const isInvalid = invalidDataCodes.some((code) => isOtaError(error, code))
    if (isInvalid) failures.invalidRoutes.add(routeKey(route))
    else this.#unavailable.add(routeKey(route))
    if (route.tag !== 'chunks') failures.lostBytes = Math.max(failures.lostBytes, route.cost)
    const core = toHex(this.#request.artifact.tree.key)
    const facts = { core, route: route.tag, code: error.code, message: error.message }
    log(isInvalid && route.tag !== 'chunks' ? 'PATCH_FAILED' : 'way-failed', facts)
  }

  /** Whether the stored bytes plus the rest of this route fit the download budget. */
  async #fitsBudget(
    route: DownloadRoute,
    items: readonly PatchIndexItem[],
    costMax: number
  ): Promise<boolean> {
    const { open, log, failures } = this.#deps
    // The first call also records what was stored before any route ran.
    const stored = await this.#storedBytes(items)
    // What peers served before a cheaper route appeared is no fault of the release.
    if (failures.invalidRoutes.size === 0) return true
    const { artifact } = this.#request
    const bytesLeft = Math.min(costMax, await remainingBytes(open, artifact, route))
    const limit = this.#budget(items)
    if (bytesLeft === 0 || stored + bytesLeft <= limit) return true
    log('fetch-budget', { route: route.tag, stored, toCome: bytesLeft, limit })
    return false
  }

  /** Bytes that this download has stored from the release's tree core and patch core. */
  async #storedBytes(items: readonly PatchIndexItem[]): Promise<number> {
    const { open } = this.#deps
    const { tree, patch } = this.#request.artifact
    let bytes = tree.bytes - (await missingTreeBytes(open, tree))
    for (const item of items) {
      if (item.kind === 'base' || patch === null) continue
      bytes += item.place.bytes - (await missingRouteBytes(open, patch, item.place))
    }
    const { failures } = this.#deps
    failures.earlierBytes ??= bytes
    return Math.max(0, bytes - failures.earlierBytes)
  }

  /**
   * Caps the block bytes stored per release, so that failing routes cannot drain a node's bandwidth.
   * It allows for one failed patch, chain or solid stream.
   */
  #budget(items: readonly PatchIndexItem[]): number {
    const { artifact, lgwinMax } = this.#request
    const { invalidRoutes, lostBytes } = this.#deps.failures
    const solid = items.find((item) => item.kind === 'solid' && item.place.lgwin <= lgwinMax)
    // If the solid stream failed, the budget must allow for chunks instead.
    const isUsable = !this.#unavailable.has('solid') && !invalidRoutes.has('solid')
    const solidBytes = solid?.kind === 'solid' && isUsable ? solid.place.bytes : Infinity
    return Math.ceil((Math.min(artifact.tree.bytes, solidBytes) * budgetPercent) / 100) + lostBytes
  }

  async #runRoute(route: DownloadRoute, isLast: boolean, maxCost: number): Promise<void> {
    const { artifact, into, bases } = this.#request
    if (route.tag === 'chunks') return await this.#fetchChunks(isLast, maxCost)
    if (route.tag === 'solid')
      return await this.#applyPatch(artifact, { ...route, from: null, into, isLast })
    const from = bases.find(({ treeDigest }) => equal(treeDigest, route.from))
    if (from === undefined) throw new OtaError('PATCH_FAILED', 'the base of the patch is gone')
    if (route.tag === 'chain') await this.#applyChain(route.steps, from)
    else await this.#applyPatch(artifact, { ...route, from, into, isLast })
  }

  async #applyPatch(artifact: Artifact, step: PatchStep): Promise<void> {
    const { work, open, progress } = this.#deps
    if (artifact.patch === null) throw new OtaError('PATCH_FAILED', 'there is no patch core')
    const download = await open(artifact.patch)
    download.isLastRoute = step.isLast
    progress.setRoute(step.tag, download)
    const patch = await openRoute(download, step.place)
    progress.report()
    const { from, into } = step
    try {
      await work.unpackPatch({ artifact, patch, from, into, signal: this.#request.signal })
    } catch (error) {
      if (unavailableCodes.some((code) => isOtaError(error, code)))
        this.#missed = { download, received: download.received }
      throw error
    }
  }

  /** Builds and verifies each intermediate tree next to `into`, and removes them afterwards. */
  async #applyChain(steps: readonly ChainStep[], from: LocalTree): Promise<void> {
    const { disk } = this.#deps
    const { into } = this.#request
    const scratch = `${into}.steps`
    await disk.remove(scratch)
    try {
      let base = from
      for (const [i, { artifact, items }] of steps.entries()) {
        const item = items.find(
          (other) => other.kind === 'patch' && equal(other.from, base.treeDigest)
        )
        if (item?.kind !== 'patch') {
          throw new OtaError('PATCH_FAILED', 'a step of the chain has no patch')
        }
        const folder = i === steps.length - 1 ? into : `${scratch}/${i}`
        const step = { place: item.place, from: base, into: folder, isLast: false }
        await this.#applyPatch(artifact, { ...step, tag: 'chain' })
        if (i > 0) await disk.remove(base.folder)
        base = { folder, treeDigest: artifact.treeDigest }
      }
    } finally {
      await disk.remove(scratch)
    }
  }

  async #fetchChunks(isLast: boolean, maxCost: number): Promise<void> {
    const { work, open, progress } = this.#deps
    const { artifact, into, bases, reuse, signal } = this.#request
    const { tree } = artifact
    const download = await open(tree)
    download.isLastRoute = isLast
    progress.setRoute('chunks', download)
    const average = tree.bytes / tree.blocks
    await work.unpackTree({
      artifact,
      readBlock: async (index) => {
        const block = await download.block(index)
        const missed = this.#hasReturned ? null : this.#missed
        if (missed !== null && missed.download.received > missed.received)
          throw new SourceReturned()
        return block
      },
      onNeed: async (needed) => {
        if (needed.length * average > maxCost) throw new CostExceeded('the next route is cheaper')
        await download.request(needed, average)
        progress.report()
      },
      into,
      reuse: [...bases.map(({ folder }) => folder), ...reuse],
      signal
    })
  }
}

interface PatchStep {
  readonly tag: 'patch' | 'chain' | 'solid'
  readonly place: PatchLocation
  readonly from: LocalTree | null
  readonly into: string
  readonly isLast: boolean
}

function usesPatch({ tag }: DownloadRoute): boolean {
  return tag === 'patch' || tag === 'chain'
}

function routeKey(route: DownloadRoute): string {
  return usesPatch(route) && 'from' in route ? `${route.tag} ${toHex(route.from)}` : route.tag
}

/** Holds the release until the operator intervenes or a newer one appears. */
function overBudgetError(limit: number, stored: number): OtaError {
  const message = `fetch budget exceeded: the release has used ${stored} of ${limit} bytes`
  return new OtaError('HELD', message, {
    facts: { have: stored, need: limit },
    hint: 'its download routes are inconsistent; it is blocked until a newer release'
  })
}

type OpenDownload = LoaderDeps['open']

/** Bytes still to download for a route. */
async function remainingBytes(
  open: OpenDownload,
  artifact: Artifact,
  route: DownloadRoute
): Promise<number> {
  const { tree, patch } = artifact
  if (route.tag === 'chunks') return Math.min(route.cost, await missingTreeBytes(open, tree))
  if (route.tag !== 'chain') {
    return patch === null ? 0 : await missingRouteBytes(open, patch, route.place)
  }
  let bytes = 0
  let { from } = route
  for (const step of route.steps) {
    const item = step.items.find((entry) => entry.kind === 'patch' && equal(entry.from, from))
    if (item?.kind === 'patch' && step.artifact.patch !== null) {
      bytes += await missingRouteBytes(open, step.artifact.patch, item.place)
    }
    from = step.artifact.treeDigest
  }
  return bytes
}

/** An estimate based on the average block size. */
async function missingTreeBytes(open: OpenDownload, tree: CoreRef): Promise<number> {
  const all = Array.from({ length: tree.blocks }, (_, index) => index)
  const missing = await (await open(tree)).missing(all)
  return Math.round((tree.bytes * missing.length) / tree.blocks)
}

async function missingRouteBytes(
  open: OpenDownload,
  patch: CoreRef,
  location: PatchLocation
): Promise<number> {
  const missing = await (await open(patch)).missing(routeBlocks(location))
  return missing.reduce((sum, block) => sum + blockSize(location, block - location.startBlock), 0)
}

/** Location of a route in its patch core. */
type PatchLocation = Extract<PatchIndexItem, { kind: 'solid' }>['place']

/** The block indices of a route, in order. */
function routeBlocks({ startBlock, bytes }: PatchLocation): readonly number[] {
  const count = Math.ceil(bytes / routeBlockBytes)
  return Array.from({ length: count }, (_, i) => startBlock + i)
}

/** Only the last block of a route can be short. */
function blockSize({ bytes }: PatchLocation, index: number): number {
  return Math.min(routeBlockBytes, bytes - index * routeBlockBytes)
}

/** Requests all blocks of a route, header first, and returns a reader that waits for them. */
async function openRoute(download: CoreDownload, location: PatchLocation): Promise<PatchSource> {
  const blocks = routeBlocks(location)
  await download.request(blocks, location.bytes / blocks.length)
  return {
    size: location.bytes,
    read: async (offset, size) => await readAt(download, location, offset, size)
  }
}

async function readAt(
  download: CoreDownload,
  location: PatchLocation,
  offset: number,
  size: number
): Promise<Bytes> {
  const end = Math.min(location.bytes, offset + size)
  const bytes = new Uint8Array(Math.max(0, end - offset))
  for (let position = offset; position < end;) {
    const index = Math.floor(position / routeBlockBytes)
    const start = index * routeBlockBytes
    const block = await download.block(location.startBlock + index)
    const need = blockSize(location, index)
    if (block.byteLength !== need) {
      const facts = { block: location.startBlock + index, have: block.byteLength, need }
      throw new OtaError('PATCH_FAILED', `a block of the patch is not ${need} bytes long`, {
        facts
      })
    }
    const piece = block.subarray(position - start, end - start)
    bytes.set(piece, position - offset)
    position += piece.byteLength
  }
  return bytes
}
