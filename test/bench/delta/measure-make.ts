import { writeFile } from 'node:fs/promises'
import { makePatch } from '../../../lib/core/artifact/patch/make-patch.ts'
import { scanTree } from '../../../lib/core/artifact/scan.ts'
import {
  decodeManifest,
  encodeManifest,
  type Manifest
} from '../../../lib/core/artifact/manifest.ts'
import { encodeDelta } from '../../../lib/core/artifact/patch/tree-delta.ts'
import { decodePatchHeader } from '../../../lib/core/artifact/patch/format.ts'
import { ConcatenatedFiles } from '../../../lib/core/artifact/patch/concatenated-files.ts'
import { blockingDisk } from '../../../lib/host/system/blocking-disk.ts'
import { cpuSeconds, peakRss } from './resource-usage.ts'
import { measureSpeeds, type Speeds } from './throughput.ts'

/** The cost of creating a patch, measured in a dedicated process. */
export interface MakeCost {
  readonly patchBytes: number
  /** Size of the new contents; `sourceBytes` is the size of their sources. */
  readonly changedBytes: number
  readonly changedFiles: number
  readonly sourceBytes: number
  readonly files: number
  /** The larger side of the largest window. */
  readonly windowBytes: number
  readonly cpuS: number
  /** Peak memory above the idle process. */
  readonly rssBytes: number
  /** Null for trees too small to time. */
  readonly speeds: Speeds | null
}

/** Minimum tree size for a meaningful speed measurement. */
const minTimedBytes = 8e6

export async function measureMaking(job: {
  readonly old: string
  readonly now: string
  readonly patch: string
}): Promise<MakeCost> {
  const disk = blockingDisk()
  const from = { folder: job.old, manifest: await manifestOf(job.old) }
  const to = { folder: job.now, manifest: await manifestOf(job.now) }
  const delta = encodeDelta(from.manifest, to.manifest)
  const changedBytes = delta.targets.reduce((sum, { size }) => sum + size, 0)
  const idleRss = peakRss()
  const started = cpuSeconds()
  const patch = await makePatch(disk, from, to)
  const cpuS = cpuSeconds() - started
  const rssBytes = peakRss() - idleRss
  if (patch === null) throw new Error('the patch exceeds the format limits')
  await writeFile(job.patch, patch.bytes)
  const sides = decodePatchHeader(patch.bytes).windows.map(({ source, targetSize }) =>
    Math.max(source.end - source.start, targetSize)
  )
  const target = new ConcatenatedFiles(disk, job.now, delta.targets)
  const isLarge =
    to.manifest.entries.reduce((sum, entry) => sum + sizeOf(entry), 0) >= minTimedBytes
  return {
    patchBytes: patch.bytes.byteLength,
    changedBytes,
    changedFiles: delta.targets.length,
    sourceBytes: delta.sources.reduce((sum, { size }) => sum + size, 0),
    files: to.manifest.entries.length,
    windowBytes: Math.max(0, ...sides),
    cpuS,
    rssBytes,
    speeds: isLarge ? await measureSpeeds(job.now, target) : null
  }
}

/** Returns the folder's sorted, validated manifest. */
export async function manifestOf(folder: string): Promise<Manifest> {
  return decodeManifest(encodeManifest(await scanTree(blockingDisk(), folder)))
}

function sizeOf(entry: { readonly tag: string; readonly size?: number }): number {
  return entry.size ?? 0
}
