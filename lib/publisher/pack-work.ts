/** Runs compression with the home's cache and on all cores, and reports its progress. */
import { packTree, type Pack } from '../core/artifact/pack.ts'
import type { KnownHashes } from '../core/artifact/scan.ts'
import { errorMessage } from '../core/base/errors.ts'
import { formatProgress } from '../core/base/format-progress.ts'
import { FileCache } from '../host/system/file-cache.ts'
import { CompressPool } from '../host/workers/compress-pool.ts'
import type { PublisherContext, PublisherPaths } from './context.ts'
import type { Operation } from './operation.ts'

/** A dry run only reads the cache. Without `out`, nothing is reported. */
export type PackOperation = Pick<Operation, 'dryRun'> & Partial<Pick<Operation, 'out' | 'signal'>>

export function workCache({ paths }: PublisherContext, { dryRun, out }: PackOperation): FileCache {
  return new FileCache(`${paths.home}/cache`, {
    isReadOnly: dryRun,
    onError: (error) => out?.warn(`cannot use the cache: ${errorMessage(error)}`)
  })
}

/** The hashes of the files in staged images, which their layers record. */
const stagedHashes = new WeakMap<PublisherPaths, Map<string, KnownHashes>>()

/** Spares `packWithCache` the reading of a folder that this command has staged. */
export function rememberHashes(
  { paths }: PublisherContext,
  folder: string,
  known: KnownHashes
): void {
  stagedHashes.set(paths, new Map(stagedHashes.get(paths)).set(folder, known))
}

/** Like `packTree`. Only data that this home has not packed before is compressed. */
export async function packWithCache(
  publisher: PublisherContext,
  { folder, platform }: { readonly folder: string; readonly platform: string },
  operation: PackOperation
): Promise<Pack> {
  const pool = new CompressPool()
  const cache = workCache(publisher, operation)
  try {
    return await packTree(publisher.disk, folder, platform, {
      cache,
      known: stagedHashes.get(publisher.paths)?.get(folder) ?? null,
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

/** Returns a function that shows the bytes done and the time left, counted from its first call. */
export function byteProgress(
  { clock }: PublisherContext,
  { out }: PackOperation,
  phase: string
): (bytes: number, totalBytes: number) => void {
  let startMs: number | null = null
  return (bytes, totalBytes) => {
    startMs ??= clock.steadyMs()
    out?.progress(phase, formatProgress(bytes, totalBytes, clock.steadyMs() - startMs))
  }
}
