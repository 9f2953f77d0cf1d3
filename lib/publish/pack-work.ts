/** Runs compression with the home's cache and on all cores, and reports its progress. */
import { packTree, type Pack } from '../artifact/pack.ts'
import type { WorkCache } from '../artifact/work-cache.ts'
import { errorMessage } from '../base/errors.ts'
import { formatProgress } from '../base/format-progress.ts'
import { FileCache } from '../host/system/file-cache.ts'
import { CompressPool } from '../host/workers/compress-pool.ts'
import type { PublisherContext } from './context.ts'
import type { Operation } from './operation.ts'

/** A dry run only reads the cache. Without `out`, nothing is reported. */
export type PackOperation = Pick<Operation, 'dryRun'> & Partial<Pick<Operation, 'out' | 'signal'>>

export async function withWorkCache<T>(
  { paths }: PublisherContext,
  { dryRun, out }: PackOperation,
  use: (cache: WorkCache) => Promise<T>
): Promise<T> {
  const cache = new FileCache(`${paths.home}/cache`, {
    isReadOnly: dryRun,
    onError: (error) => out?.warn(`cannot use the cache: ${errorMessage(error)}`)
  })
  try {
    return await use(cache)
  } finally {
    cache.prune()
  }
}

/** Like `packTree`. Only data that this home has not packed before is compressed. */
export async function packWithCache(
  publisher: PublisherContext,
  { folder, platform }: { readonly folder: string; readonly platform: string },
  operation: PackOperation
): Promise<Pack> {
  const pool = new CompressPool()
  const { signal } = operation
  const onProgress = byteProgress(publisher, operation, 'packing')
  try {
    return await withWorkCache(publisher, operation, async (cache) => {
      const options = {
        cache,
        encode: pool.compress,
        concurrency: pool.concurrency,
        signal,
        onProgress
      }
      return await packTree(publisher.disk, folder, platform, options)
    })
  } finally {
    await pool.close()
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
