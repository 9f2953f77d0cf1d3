import type { Pack } from '../../artifact/pack.ts'
import type { PackStep } from '../../artifact/patch/pack-patches.ts'
import { errorCode } from '../../base/errors.ts'
import { makePatches } from '../../host/workers/make-patches.ts'
import type { CoreRef } from '../../records/authority/release.ts'
import type { PublisherContext } from '../context.ts'
import type { Lint } from '../size-lint.ts'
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
  const { disk, places } = publisher
  const { folder, platform, pack, bases, memoryBytes } = request
  const { signal } = options
  await clearWork(publisher)
  jobCount += 1
  const work = `${places.home}/work/${process.pid}-${jobCount}`
  const output = `${work}/patches`
  await disk.makeFolder(work, 0o700)
  await disk.makeFolder(places.packs, 0o700)
  try {
    const { trees, missing } = await findBaseTrees(publisher, bases, { scratch: work, signal })
    request.onMissing(missing)
    const job = {
      to: { folder, platform, pack: withoutBlocks(pack) },
      bases: trees.map(({ tree }) => tree),
      scratch: `${work}/proof`,
      output,
      memoryBytes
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
  } finally {
    await disk.remove(work)
  }
}

/** Makes work folder names unique within this process. */
let jobCount = 0

/** Removes work folders left by dead processes. */
async function clearWork({ disk, places }: PublisherContext): Promise<void> {
  for (const name of await disk.list(`${places.home}/work`)) {
    const pid = Number(name.split('-')[0])
    if (!isAlive(pid)) await disk.remove(`${places.home}/work/${name}`)
  }
}

function isAlive(pid: number): boolean {
  if (!Number.isSafeInteger(pid) || pid <= 0) return false
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return errorCode(error) === 'EPERM'
  }
}

function withoutBlocks(pack: Pack): Omit<Pack, 'blocks'> {
  const { manifest, treeDigest, entries, bytes, core, head, blockSizes } = pack
  return { manifest, treeDigest, entries, bytes, core, head, blockSizes }
}
