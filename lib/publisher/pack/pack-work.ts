/** Runs compression with the home's cache and on all cores, and reports its progress. */
import type { Manifest } from '../../core/artifact/manifest.ts'
import { packTree, type Pack, type PackOptions } from '../../core/artifact/pack.ts'
import type { KnownHashes } from '../../core/artifact/scan.ts'
import type { Bytes } from '../../core/base/bytes.ts'
import { errorMessage, orNull } from '../../core/base/errors.ts'
import { formatProgress } from '../../core/base/format-progress.ts'
import { FileCache } from '../../host/system/file-cache.ts'
import { CompressPool } from '../../host/workers/compress-pool.ts'
import type { PublisherContext, PublisherPaths, Operation, OperationOptions } from '../context.ts'

/** A dry run only reads the cache. Without `out`, nothing is reported. */
export type PackOperation = Pick<Operation, 'dryRun'> &
  Partial<Pick<Operation, 'out' | 'signal'>> &
  Pick<PackOptions, 'listsOnly'>

export function workCache({ paths }: PublisherContext, { dryRun, out }: PackOperation): FileCache {
  return new FileCache(`${paths.home}/cache`, {
    isReadOnly: dryRun,
    onError: (error) => out?.warn(`cannot use the cache: ${errorMessage(error)}`)
  })
}

/** What a staged image's folder holds, according to its layers. */
export interface StagedContent {
  readonly hashes: KnownHashes
  /** False if a file has been added, removed or resized since, or has another mode. */
  readonly matches: (manifest: Manifest) => boolean
}

interface StagedFolder extends StagedContent {
  /** Makes the folder anew from the image. */
  readonly stageAgain: () => Promise<unknown>
}

const stagedFolders = new WeakMap<PublisherPaths, Map<string, StagedFolder>>()

/** Spares `packWithCache` the reading of a folder that this command has staged. */
export function rememberStaged(
  { paths }: PublisherContext,
  folder: string,
  staged: StagedFolder
): void {
  stagedFolders.set(paths, new Map(stagedFolders.get(paths)).set(folder, staged))
}

/** Like `packTree`. Only data that this home has not packed before is compressed. */
export async function packWithCache(
  publisher: PublisherContext,
  tree: { readonly folder: string; readonly platform: string },
  operation: PackOperation
): Promise<Pack> {
  const staged = stagedFolders.get(publisher.paths)?.get(tree.folder)
  const pack = (): Promise<Pack> =>
    packOnce(publisher, { ...tree, known: staged?.hashes ?? null }, operation)
  if (staged === undefined) return await pack()
  const first = await orNull(pack, 'HASH_MISMATCH')
  if (first !== null && staged.matches(first.manifest)) return first
  await staged.stageAgain()
  return await pack()
}

interface TreeToPack {
  readonly folder: string
  readonly platform: string
  readonly known: KnownHashes | null
}

async function packOnce(
  publisher: PublisherContext,
  { folder, platform, known }: TreeToPack,
  operation: PackOperation
): Promise<Pack> {
  const pool = new CompressPool()
  const cache = workCache(publisher, operation)
  try {
    return await packTree(publisher.disk, folder, platform, {
      cache,
      known,
      listsOnly: operation.listsOnly,
      encode: pool.compress,
      concurrency: pool.concurrency,
      signal: operation.signal,
      onProgress: byteProgress(publisher, operation, 'packing')
    })
  } finally {
    await pool.close()
    // Only packing uses enough of the cache to tell how large it must be.
    cache.prune()
  }
}

export type ByteProgress = (bytes: number, totalBytes: number) => void

/** Returns a function that shows the bytes done and the time left, counted from its first call. */
export function byteProgress(
  { clock }: PublisherContext,
  { out }: Partial<Pick<OperationOptions, 'out'>>,
  phase: string
): ByteProgress {
  let startMs: number | null = null
  return (bytes, totalBytes) => {
    startMs ??= clock.steadyMs()
    out?.progress(phase, formatProgress(bytes, totalBytes, clock.steadyMs() - startMs), true)
  }
}

/** Passes blocks on, and reports how many bytes have been taken. */
export async function* counted(
  blocks: AsyncIterable<Bytes>,
  totalBytes: number,
  onProgress: ByteProgress
): AsyncGenerator<Bytes> {
  let bytes = 0
  for await (const block of blocks) {
    yield block
    onProgress((bytes += block.byteLength), totalBytes)
  }
}
