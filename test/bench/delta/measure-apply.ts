import { readFile } from 'node:fs/promises'
import { unpackPatch } from '../../../lib/core/artifact/unpack-patch.ts'
import {
  totalFileBytes,
  encodeManifest,
  treeDigest,
  type Manifest
} from '../../../lib/core/artifact/manifest.ts'
import { applyWindow, bufferedLiterals } from '../../../lib/core/artifact/patch/apply-window.ts'
import { encodeDelta } from '../../../lib/core/artifact/patch/tree-delta.ts'
import type { StreamDescriptor } from '../../../lib/core/artifact/patch/stream-descriptor.ts'
import { decodePatchHeader } from '../../../lib/core/artifact/patch/format.ts'
import { ConcatenatedFiles } from '../../../lib/core/artifact/patch/concatenated-files.ts'
import { unpackStream } from '../../../lib/core/artifact/patch/stream-compression.ts'
import { blockingDisk } from '../../../lib/host/system/blocking-disk.ts'
import type { Artifact } from '../../../lib/core/records/authority/release.ts'
import { cpuSeconds, peakRss } from './resource-usage.ts'
import { manifestOf } from './measure-make.ts'

/** The cost of applying a downloaded patch, measured in a dedicated process. */
export interface ApplyCost {
  readonly madeBytes: number
  /** CPU seconds to decompress and apply windows, excluding hashing and writing. */
  readonly applyS: number
  /** Total seconds to hash the base, then write, sync and verify the tree. */
  readonly wholeS: number
  readonly wholeCpuS: number
  readonly rssBytes: number
  /** Null if the OS does not report it. */
  readonly writtenBytes: number | null
}

export async function measureApplying(job: {
  readonly old: string
  readonly now: string
  readonly patch: string
  readonly into: string
}): Promise<ApplyCost> {
  const disk = blockingDisk()
  const manifest = await manifestOf(job.now)
  const from = await manifestOf(job.old)
  const artifact = artifactFor(manifest)
  const written = await writtenBytes()
  const idleRss = peakRss()
  const startedMs = performance.now()
  const started = cpuSeconds()
  await unpackPatch(disk, {
    artifact,
    patch: await bytesFrom(job.patch),
    from: { folder: job.old, treeDigest: treeDigest(encodeManifest(from)) },
    into: job.into
  })
  const wholeS = (performance.now() - startedMs) / 1_000
  const wholeCpuS = cpuSeconds() - started
  const rssBytes = peakRss() - idleRss
  const after = await writtenBytes()
  return {
    ...(await applyAlone(
      job.patch,
      new ConcatenatedFiles(disk, job.old, encodeDelta(from, manifest).sources)
    )),
    wholeS,
    wholeCpuS,
    rssBytes,
    writtenBytes: written === null || after === null ? null : after - written
  }
}

/** Uses a placeholder core, which patching never reads. */
function artifactFor(manifest: Manifest): Artifact {
  return {
    component: '',
    platform: 'linux-x64',
    treeDigest: treeDigest(encodeManifest(manifest)),
    entries: manifest.entries.length,
    bytes: totalFileBytes(manifest),
    tree: { key: new Uint8Array(32), blocks: 1, bytes: 1 },
    patch: null
  }
}

async function bytesFrom(path: string) {
  const disk = blockingDisk()
  const stat = await disk.stat(path)
  return {
    size: stat?.size ?? 0,
    read: async (offset: number, size: number) => await disk.readAt(path, offset, size)
  }
}

async function applyAlone(
  path: string,
  source: ConcatenatedFiles
): Promise<Pick<ApplyCost, 'madeBytes' | 'applyS'>> {
  const bytes = new Uint8Array(await readFile(path))
  const prefix = decodePatchHeader(bytes)
  let at = prefix.size + prefix.delta.packedSize
  let madeBytes = 0
  const started = cpuSeconds()
  for (const window of prefix.windows) {
    const next = async (desc: StreamDescriptor): Promise<Uint8Array> => {
      at += desc.packedSize
      return await unpackStream(bytes.subarray(at - desc.packedSize, at), desc)
    }
    const input = {
      targetSize: window.targetSize,
      sourceSize: window.source.end - window.source.start,
      control: await next(window.control),
      zeros: await next(window.zeros),
      differences: await next(window.differences),
      extra: bufferedLiterals(await next(window.extra))
    }
    const read = async (offset: number, size: number): Promise<Uint8Array> =>
      await source.read(window.source.start + offset, size)
    for await (const piece of applyWindow(input, read)) madeBytes += piece.byteLength
  }
  return { madeBytes, applyS: cpuSeconds() - started }
}

/** Linux counts what a process has written to storage. */
async function writtenBytes(): Promise<number | null> {
  try {
    const text = await readFile('/proc/self/io', 'utf8')
    const [, count] = /^write_bytes: (\d+)$/m.exec(text) ?? []
    return count === undefined ? null : Number(count)
  } catch {
    return null
  }
}
