import { writeFile } from 'node:fs/promises'
import { makePatch } from '../../../lib/artifact/patch/make.ts'
import { scanTree } from '../../../lib/artifact/scan.ts'
import { decodeManifest, encodeManifest, type Manifest } from '../../../lib/artifact/manifest.ts'
import { encodeDelta } from '../../../lib/artifact/patch/delta.ts'
import { decodePrefix } from '../../../lib/artifact/patch/file.ts'
import { Joined } from '../../../lib/artifact/patch/joined.ts'
import { aloneDisk } from '../../../lib/host/alone.ts'
import { cpuSeconds, peakRss } from './cpu.ts'
import { speedsOf, type Speeds } from './speeds.ts'

/** What making a patch costs, alone in a process. */
export interface Making {
  readonly patchBytes: number
  /** Bytes of contents that are new, and of those they are made from. */
  readonly changedBytes: number
  readonly changedFiles: number
  readonly sourceBytes: number
  readonly files: number
  /** The larger side of the largest window. */
  readonly windowBytes: number
  readonly cpuS: number
  /** Above the process at rest. */
  readonly rssBytes: number
  /** Null for trees too small to say something of a speed. */
  readonly speeds: Speeds | null
}

/** Trees smaller than this say nothing of a speed. */
const speedFrom = 8e6

export async function measureMaking(job: {
  readonly old: string
  readonly now: string
  readonly patch: string
}): Promise<Making> {
  const disk = aloneDisk()
  const from = { folder: job.old, manifest: await manifestOf(job.old) }
  const to = { folder: job.now, manifest: await manifestOf(job.now) }
  const delta = encodeDelta(from.manifest, to.manifest)
  const changedBytes = delta.targets.reduce((sum, { size }) => sum + size, 0)
  const rest = peakRss()
  const started = cpuSeconds()
  const patch = await makePatch(disk, from, to)
  const cpuS = cpuSeconds() - started
  const rssBytes = peakRss() - rest
  if (patch === null) throw new Error('the limits of the format leave no patch')
  await writeFile(job.patch, patch.bytes)
  const sides = decodePrefix(patch.bytes).windows.map(({ source, targetSize }) =>
    Math.max(source.end - source.start, targetSize)
  )
  const target = new Joined(disk, job.now, delta.targets)
  const isLarge = to.manifest.entries.reduce((sum, one) => sum + sizeOf(one), 0) >= speedFrom
  return {
    patchBytes: patch.bytes.byteLength,
    changedBytes,
    changedFiles: delta.targets.length,
    sourceBytes: delta.sources.reduce((sum, { size }) => sum + size, 0),
    files: to.manifest.entries.length,
    windowBytes: Math.max(0, ...sides),
    cpuS,
    rssBytes,
    speeds: isLarge ? await speedsOf(job.now, target) : null
  }
}

/** As a release would carry it: in order, and by the rules of paths and links. */
export async function manifestOf(folder: string): Promise<Manifest> {
  return decodeManifest(encodeManifest(await scanTree(aloneDisk(), folder)))
}

function sizeOf(entry: { readonly tag: string; readonly size?: number }): number {
  return entry.size ?? 0
}
