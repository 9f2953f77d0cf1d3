import type { PackLayout } from '../../core/artifact/pack.ts'
import { writeBlockFile } from '../../core/artifact/block-file.ts'
import type { Compression, TreeOnDisk } from '../../core/artifact/patch/make-patch.ts'
import type { BaseCost } from '../../core/artifact/patch/pack-patches.ts'
import { withPlainOtaJson } from '../../core/artifact/plain-ota-json.ts'
import { makePatches } from '../../host/workers/make-patches.ts'
import type { CoreRef } from '../../core/records/authority/release.ts'
import type { Bytes } from '../../core/base/bytes.ts'
import type { Disk } from '../../core/base/ports.ts'
import { KIB, MIB } from '../../core/base/units.ts'
import type { TreeEntry } from '../../core/artifact/manifest.ts'
import { contentHashes, deltaSources } from '../../core/artifact/patch/tree-delta.ts'
import type { PublisherContext, Operation } from '../context.ts'
import { byteProgress, workCache } from '../pack/pack-work.ts'
import type { Lint } from '../pack/size-lint.ts'
import { removeAbandonedWorkFolders, withWorkFolder } from '../home/work-folder.ts'
import type { PatchBase, PatchFilter } from './bases.ts'
import { patchFile, cachePatches } from '../home/patch-cache.ts'
import type { Downloads } from './download-sizes.ts'
import { findBaseTrees, type MissingTree } from './base-trees.ts'

export interface PatchCoreResult extends Downloads {
  /** Null if no patch saves anything. */
  readonly core: CoreRef | null
  /** Files that make the patch from the newest release ineffective. */
  readonly lint: readonly Lint[]
}

export interface PatchCoreRequest {
  readonly folder: string
  readonly platform: string
  readonly pack: PackLayout
  readonly bases: readonly PatchBase[]
  /** `--patch-memory`; null allows up to 2 GB per core. */
  readonly memoryBytes: number | null
  readonly compression: Compression
  readonly isWorthPatching: PatchFilter
  readonly findTrees?: typeof findBaseTrees | undefined
  /** Called with unavailable base trees before patching starts; may throw. */
  readonly onMissing: (missing: readonly MissingTree[]) => void
}

/** Builds and verifies patches and a solid stream, cached as one core until `commit`. */
export async function makePatchCore(
  operation: Operation,
  publisher: PublisherContext,
  request: PatchCoreRequest
): Promise<PatchCoreResult> {
  const { folder, platform, pack, bases, memoryBytes, compression } = request
  const { findTrees = findBaseTrees } = request
  const { signal } = operation
  const disk = withPlainOtaJson(publisher.disk, folder)
  const to = { folder, manifest: pack.manifest }
  await removeAbandonedWorkFolders(publisher)
  await disk.makeFolder(publisher.paths.packs, 0o700)
  return await withWorkFolder(publisher, async (work) => {
    if (bases.length > 0) operation.out.progress('making patches', 'reading earlier releases')
    const { trees, missing } = await findTrees(publisher, bases, {
      scratch: work,
      to: request,
      isWorthPatching: request.isWorthPatching,
      signal
    })
    request.onMissing(missing)
    const costs: BaseCost[] = []
    const phase = trees.length === 0 ? 'compressing' : 'making patches'
    const patches = await makePatches(disk, {
      to: { folder, pack },
      bases: trees.map(({ tree }) => tree),
      memoryBytes,
      compression,
      cache: workCache(publisher, operation),
      signal,
      onProgress: byteProgress(publisher, operation, phase),
      onCost: (cost) => costs.push(cost)
    })
    if (patches !== null && !operation.dryRun) {
      await writeBlockFile(disk, `${work}/patches`, patches.blocks())
      await disk.rename(`${work}/patches`, patchFile(publisher, patches.core.key))
      await cachePatches(publisher, patches.core, platform)
    }
    const updates = trees.flatMap(({ base: { release } }, index) => {
      const cost = costs[index]
      return cost === undefined ? [] : [{ ...cost, release }]
    })
    const [newest] = costs
    const [tree] = trees
    const useless =
      newest !== undefined &&
      tree !== undefined &&
      tree.tree.isSkipped !== true &&
      isPatchIneffective(newest)
    const lint = useless ? await findUnpatchableFiles(disk, tree.tree, to) : []
    return { core: patches?.core ?? null, updates, solidBytes: patches?.solidBytes ?? null, lint }
  })
}

/** A patch at least this percentage of the chunk download is ineffective. */
const INEFFECTIVE_PERCENT = 80
/** Smaller updates are not reported. */
const REPORT_BYTES_MIN = 64 * KIB
const FILES_NAMED = 3
/** Files less similar than this are reported. */
const SIMILARITY_MIN = 0.5
const GRAM_BYTES = 8
const WINDOW_BYTES = MIB
/** Maximum amount of old content to index. */
const OLD_BYTES_MAX = 64 * MIB
const SAMPLES = 16_384
const BITS = 2 ** 27

type FileEntry = Extract<TreeEntry, { tag: 'file' }>

function isPatchIneffective({ madeBytes, chunkBytes }: BaseCost): boolean {
  if (chunkBytes < REPORT_BYTES_MIN) return false
  return madeBytes === null || 100 * madeBytes >= INEFFECTIVE_PERCENT * chunkBytes
}

/**
 * Reports the largest changed files that share under half their 8-grams with the old content, or
 * else the largest changed file.
 */
async function findUnpatchableFiles(
  disk: Disk,
  from: TreeOnDisk,
  to: TreeOnDisk
): Promise<readonly Lint[]> {
  const changed = replacing(from, to, newFiles(from, to)).toSorted((a, b) => b.size - a.size)
  const grams = await gramsOf(disk, from.folder, newFiles(to, from))
  const dissimilar: FileEntry[] = []
  for (const file of changed) {
    if (dissimilar.length === FILES_NAMED || file.size < REPORT_BYTES_MIN) break
    const share = await grams.shareIn(disk, `${to.folder}/${file.path}`, file.size)
    if (share < SIMILARITY_MIN) dissimilar.push(file)
  }
  const named = dissimilar.length > 0 ? dissimilar : changed.slice(0, 1)
  return named.map(({ path, size }) => ({ code: 'NOT_DELTA_ABLE', path, bytes: size }))
}

/**
 * Keeps files that replace an old one: same path, or same folder and extension as a removed file
 * (`app-1.bin` to `app-2.bin`).
 */
function replacing(from: TreeOnDisk, to: TreeOnDisk, files: readonly FileEntry[]): FileEntry[] {
  const now = new Set(filesOf(to).map(({ path }) => path))
  const before = filesOf(from).map(({ path }) => path)
  const gone = new Set(before.filter((path) => !now.has(path)).map(kindOf))
  const old = new Set(before)
  return files.filter(({ path }) => old.has(path) || gone.has(kindOf(path)))
}

/** Returns `folder/*.ext`. */
function kindOf(path: string): string {
  const name = path.slice(path.lastIndexOf('/') + 1)
  const dot = name.lastIndexOf('.')
  return `${path.slice(0, path.length - name.length)}*${dot < 0 ? '' : name.slice(dot)}`
}

/** The first file of each content that `from` does not have. */
function newFiles(from: TreeOnDisk, to: TreeOnDisk): readonly FileEntry[] {
  return deltaSources(to.manifest.entries, contentHashes(from.manifest))
}

function filesOf({ manifest }: TreeOnDisk): readonly FileEntry[] {
  return manifest.entries.filter((entry) => entry.tag === 'file')
}

async function gramsOf(disk: Disk, folder: string, files: readonly FileEntry[]): Promise<NgramSet> {
  const grams = new NgramSet()
  let left = OLD_BYTES_MAX
  for (const { path, size } of files) {
    const end = Math.min(size, left)
    left -= end
    for (let at = 0; at < end; at += WINDOW_BYTES - GRAM_BYTES) {
      grams.add(await disk.readAt(`${folder}/${path}`, at, Math.min(WINDOW_BYTES, end - at)))
    }
  }
  return grams
}

/** A bitset of hashed 8-byte sequences. */
class NgramSet {
  readonly #bits = new Uint8Array(BITS / 8)
  #set = 0

  add(bytes: Bytes): void {
    for (let at = 0; at + GRAM_BYTES <= bytes.byteLength; at += 1) {
      const bit = bitOf(bytes, at)
      const byte = this.#bits[bit >>> 3] ?? 0
      const mask = 1 << (bit & 7)
      if ((byte & mask) !== 0) continue
      this.#bits[bit >>> 3] = byte | mask
      this.#set += 1
    }
  }

  /** Estimates the fraction of a file's n-grams in the set, corrected for false positives. */
  async shareIn(disk: Disk, path: string, size: number): Promise<number> {
    const windows = Math.ceil(size / WINDOW_BYTES)
    const each = Math.ceil(SAMPLES / windows)
    let [hits, sampled] = [0, 0]
    for (let start = 0; start < size; start += WINDOW_BYTES) {
      const bytes = await disk.readAt(path, start, WINDOW_BYTES)
      const step = Math.max(1, Math.floor(bytes.byteLength / each))
      for (let at = 0; at + GRAM_BYTES <= bytes.byteLength; at += step) {
        sampled += 1
        const bit = bitOf(bytes, at)
        if (((this.#bits[bit >>> 3] ?? 0) & (1 << (bit & 7))) !== 0) hits += 1
      }
    }
    const chance = this.#set / BITS
    return sampled === 0 ? 1 : (hits / sampled - chance) / (1 - chance)
  }
}

function bitOf(bytes: Bytes, at: number): number {
  let h = 0x811c9dc5
  for (let i = 0; i < GRAM_BYTES; i += 1) h = Math.imul(h ^ (bytes[at + i] ?? 0), 0x01000193)
  h ^= h >>> 15
  h = Math.imul(h, 0x85ebca6b)
  h ^= h >>> 13
  return (h >>> 0) % BITS
}
