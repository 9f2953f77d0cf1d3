import type { Pack } from '../../core/artifact/pack.ts'
import { writeBlockFile } from '../../core/artifact/block-file.ts'
import type { Compression } from '../../core/artifact/patch/make-patch.ts'
import type { BaseCost } from '../../core/artifact/patch/pack-patches.ts'
import { withPlainOtaJson } from '../../core/artifact/plain-ota-json.ts'
import { makePatches } from '../../host/workers/make-patches.ts'
import type { CoreRef } from '../../core/records/authority/release.ts'
import type { PublisherContext } from '../context.ts'
import type { Operation } from '../operation.ts'
import { byteProgress, withWorkCache } from '../pack-work.ts'
import type { Lint } from '../size-lint.ts'
import { removeAbandonedWorkFolders, withWorkFolder } from '../work-folder.ts'
import { isPatchIneffective, findUnpatchableFiles } from './similarity.ts'
import type { PatchBase } from './bases.ts'
import { patchFile, cachePatches } from './cache.ts'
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
  readonly pack: Pack
  readonly bases: readonly PatchBase[]
  /** `--patch-memory`; null allows up to 2 GB per core. */
  readonly memoryBytes: number | null
  readonly compression: Compression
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
    const { trees, missing } = await findTrees(publisher, bases, { scratch: work, to, signal })
    request.onMissing(missing)
    const costs: BaseCost[] = []
    const phase = trees.length === 0 ? 'making the solid stream' : 'making patches'
    const patches = await withWorkCache(publisher, operation, async (cache) => {
      return await makePatches(disk, {
        to: { folder, pack },
        bases: trees.map(({ tree }) => tree),
        memoryBytes,
        compression,
        cache,
        signal,
        onProgress: byteProgress(publisher, operation, phase),
        onCost: (cost) => costs.push(cost)
      })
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
    const useless = newest !== undefined && tree !== undefined && isPatchIneffective(newest)
    const lint = useless ? await findUnpatchableFiles(disk, tree.tree, to) : []
    return { core: patches?.core ?? null, updates, solidBytes: patches?.solidBytes ?? null, lint }
  })
}
