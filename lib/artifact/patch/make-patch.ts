/** Generates a binary patch between two trees. */
import type { Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import type { Disk } from '../../base/ports.ts'
import { MIB } from '../../base/units.ts'
import { encodeManifest, treeDigest, type Manifest } from '../manifest.ts'
import { encodeDelta, type TreeDelta } from './tree-delta.ts'
import {
  deltaBytesMax,
  encodePatch,
  maxPatchHeaderBytes,
  windowBytesMax,
  windowsMax,
  type PatchContents,
  type EncodedWindow
} from './format.ts'
import { findBestStreams } from './tune-alignment.ts'
import { packStream, requiredWindowBits } from './stream-compression.ts'
import { encodeStreams, type PatchStreams } from './streams.ts'
import { ConcatenatedFiles } from './concatenated-files.ts'
import { splitIntoWindows, type FilePair, type PatchWindow } from './windows.ts'

/** A tree on disk and its manifest. */
export interface TreeOnDisk {
  readonly folder: string
  readonly manifest: Manifest
}

/** Memory needed per byte of window while generating a patch. */
const bytesPerWindowByte = 20
const windowBytes = 64 * MIB
/** The same for a solid stream, which needs no suffix array (measured: 15). */
const bytesPerSolidByte = 16
const minWindowBytes = MIB

export interface MakePatchOptions {
  /** Memory limit in bytes (`--patch-memory`). A lower limit means smaller windows. */
  readonly memoryBytes?: number
  /** Brotli quality, 0 to 11 (default). Lower is faster but larger; decoding is unaffected. */
  readonly quality?: number
  /** Called before each window with the completed and total counts. */
  readonly onWindow?: (done: number, of: number) => void
}

export interface Patch {
  readonly bytes: Bytes
  /** Largest decoder window required, in bits: 24 or 27. */
  readonly lgwin: number
}

/**
 * Generates a patch, or a solid stream if `from` is null. Returns null if the result would exceed
 * the format's limits. Callers should verify the patch by applying it.
 */
export async function makePatch(
  disk: Disk,
  from: TreeOnDisk | null,
  to: TreeOnDisk,
  options: MakePatchOptions = {}
): Promise<Patch | null> {
  const delta = encodeDelta(from?.manifest ?? { entries: [] }, to.manifest)
  if (delta.bytes.byteLength > deltaBytesMax) return null
  const { memoryBytes } = options
  const maxSize =
    from === null
      ? windowSizeFor(memoryBytes, bytesPerSolidByte, windowBytesMax)
      : windowSizeFor(memoryBytes, bytesPerWindowByte, windowBytes)
  const source = new ConcatenatedFiles(disk, from?.folder ?? '', delta.sources)
  const target = new ConcatenatedFiles(disk, to.folder, delta.targets)
  const windows = splitIntoWindows(pairFiles(delta, source, target), source.size, maxSize)
  if (windows.length > windowsMax) return null
  const encoded: EncodedWindow[] = []
  for (const [index, window] of windows.entries()) {
    options.onWindow?.(index, windows.length)
    encoded.push(await makeWindow(window, { source, target }, options.quality))
  }
  const patch: PatchContents = {
    from: from === null ? new Uint8Array(8) : treeDigest(encodeManifest(from.manifest)),
    to: treeDigest(encodeManifest(to.manifest)),
    delta: await packStream(delta.bytes),
    sourceSize: source.size,
    targetSize: target.size,
    windows: encoded
  }
  const streams = [patch.delta, ...encoded.flatMap((window) => window.streams)]
  const packed = streams.reduce((sum, { bytes }) => sum + bytes.byteLength, 0)
  const bytes = encodePatch(patch)
  if (bytes.byteLength - packed > maxPatchHeaderBytes) return null
  return { bytes, lgwin: requiredWindowBits(streams) }
}

/**
 * The largest window, up to `maxSize`, that fits the memory limit. Throws `USAGE` if the limit is
 * too low for any patch.
 */
function windowSizeFor(memoryBytes: number | undefined, perByte: number, maxSize: number): number {
  if (memoryBytes === undefined) return maxSize
  if (memoryBytes >= bytesPerWindowByte * minWindowBytes) {
    return Math.min(maxSize, Math.floor(memoryBytes / perByte))
  }
  throw new OtaError('USAGE', `patches need ${bytesPerWindowByte} MiB of memory or more`)
}

async function makeWindow(
  window: PatchWindow,
  { source, target }: { readonly source: ConcatenatedFiles; readonly target: ConcatenatedFiles },
  quality?: number
): Promise<EncodedWindow> {
  const from = await source.read(window.source.start, window.source.end - window.source.start)
  const to = await target.read(window.target.start, window.target.end - window.target.start)
  const best = from.byteLength === 0 ? literalStreams(to) : await findBestStreams(from, to)
  const streams = {
    control: await packStream(best.control, quality),
    zeros: await packStream(best.zeros, quality),
    differences: await packStream(best.differences, quality),
    extra: await packStream(best.extra, quality)
  }
  return {
    source: window.source,
    targetSize: to.byteLength,
    streams: [streams.control, streams.zeros, streams.differences, streams.extra]
  }
}

/** Encodes a target that has no source as a single literal operation. */
function literalStreams(target: Bytes): PatchStreams {
  return encodeStreams(target, target, [{ copy: 0, extra: target.byteLength, seek: 0 }])
}

function pairFiles(
  delta: TreeDelta,
  source: ConcatenatedFiles,
  target: ConcatenatedFiles
): readonly FilePair[] {
  return delta.targets.map((entry, index) => {
    const partner = delta.partners[index] ?? null
    const start = target.starts[index] ?? 0
    return {
      target: { start, end: start + entry.size },
      partner: partner === null ? null : source.rangeOf(partner)
    }
  })
}
