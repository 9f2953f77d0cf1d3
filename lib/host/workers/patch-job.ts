import { writeBlockFile } from '../../artifact/block-file.ts'
import { packPatches, type BaseCost, type PackStep } from '../../artifact/patch/pack-patches.ts'
import { blockingDisk } from '../system/blocking-disk.ts'
import type { PatchJobResult, PatchJob } from './patch-messages.ts'

/** Makes the patches in this process. Writes the output only if a patch is worthwhile. */
export async function runPatchJob(
  job: PatchJob,
  onStep: (step: PackStep) => void
): Promise<PatchJobResult> {
  const { to, bases, scratch, output, memoryBytes, quality } = job
  const disk = blockingDisk()
  const costs: BaseCost[] = []
  const patches = await packPatches(disk, {
    to: { folder: to.folder, platform: to.platform, pack: { ...to.pack, blocks: noBlocks } },
    bases,
    scratch,
    ...(memoryBytes === null ? {} : { memoryBytes }),
    ...(quality !== undefined && { quality }),
    onStep,
    onCost: (cost) => costs.push(cost)
  })
  if (patches === null) return { core: null, costs, solidBytes: null }
  await writeBlockFile(disk, output, patches.blocks())
  return { core: patches.core, costs, solidBytes: patches.solidBytes }
}

/** Patch creation never reads the tree core's blocks. */
async function* noBlocks(): AsyncGenerator<never> {
  yield* await Promise.resolve([])
}
