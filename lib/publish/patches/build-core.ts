import type { Pack } from '../../artifact/pack.ts'
import type { PackStep } from '../../artifact/patch/pack-patches.ts'
import { makePatches } from '../../host/workers/make-patches.ts'
import type { CoreRef } from '../../records/authority/release.ts'
import type { PublisherContext } from '../context.ts'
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
  /** `--patch-memory`; null allows up to 2 GB. */
  readonly memoryBytes: number | null
  /** Brotli quality; 11 by default. */
  readonly quality?: number
  readonly findTrees?: typeof findBaseTrees | undefined
  /** False measures sizes without caching the result. */
  readonly keep: boolean
  /** Called with unavailable base trees before patching starts; may throw. */
  readonly onMissing: (missing: readonly MissingTree[]) => void
}

export interface MakeOptions {
  readonly signal: AbortSignal
  /** `base` null: the solid stream. */
  readonly onStep: (step: PackStep, base: PatchBase | null) => void
}

/**
 * Builds and verifies patches and a solid stream, cached as one core until `commit`. Runs in a
 * child process so that `signal` can stop it immediately.
 */
export async function makePatchCore(
  publisher: PublisherContext,
  request: PatchCoreRequest,
  options: MakeOptions
): Promise<PatchCoreResult> {
  const { disk, paths } = publisher
  const { folder, platform, pack, bases, memoryBytes, quality } = request
  const { findTrees = findBaseTrees } = request
  const { signal } = options
  await removeAbandonedWorkFolders(publisher)
  await disk.makeFolder(paths.packs, 0o700)
  return await withWorkFolder(publisher, async (work) => {
    const output = `${work}/patches`
    const { trees, missing } = await findTrees(publisher, bases, { scratch: work, signal })
    request.onMissing(missing)
    const job = {
      to: { folder, platform, pack: withoutBlocks(pack) },
      bases: trees.map(({ tree }) => tree),
      scratch: `${work}/proof`,
      output,
      memoryBytes,
      ...(quality !== undefined && { quality })
    }
    const { core, costs, solidBytes } = await makePatches(job, {
      signal,
      onStep: (step) => {
        const base = step.what === 'patch' ? trees[step.index]?.base : undefined
        options.onStep(step, base ?? null)
      }
    })
    if (core !== null && request.keep) {
      await disk.rename(output, patchFile(publisher, core.key))
      await cachePatches(publisher, core, platform)
    }
    const updates = trees.flatMap(({ base: { release } }, index) => {
      const cost = costs[index]
      return cost === undefined ? [] : [{ ...cost, release }]
    })
    const [newest] = costs
    const [tree] = trees
    const useless = newest !== undefined && tree !== undefined && isPatchIneffective(newest)
    const to = { folder, manifest: pack.manifest }
    const lint = useless ? await findUnpatchableFiles(disk, tree.tree, to) : []
    return { core, updates, solidBytes, lint }
  })
}

function withoutBlocks(pack: Pack): Omit<Pack, 'blocks'> {
  const { manifest, treeDigest, entries, bytes, core, head, blockSizes } = pack
  return { manifest, treeDigest, entries, bytes, core, head, blockSizes }
}
