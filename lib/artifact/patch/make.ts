import type { Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import type { Disk } from '../../base/ports.ts'
import { MIB } from '../../base/units.ts'
import { encodeManifest, treeDigest, type Manifest } from '../manifest.ts'
import { encodeDelta, type TreeDelta } from './delta.ts'
import {
  deltaBytesMax,
  encodePatch,
  prefixBytesMax,
  windowBytesMax,
  windowsMax,
  type MadePatch,
  type MadeWindow
} from './file.ts'
import { bestOf } from './choose.ts'
import { packStream, windowOf } from './stream-coder.ts'
import { encodeStreams, type Streams } from './streams.ts'
import { Joined } from './joined.ts'
import { windowsOf, type Piece, type Window } from './windows.ts'

/** A tree on disk and its manifest. */
export interface TreeAt {
  readonly folder: string
  readonly manifest: Manifest
}

/** Memory that one byte of a window costs while its patch is made. */
const bytesPerWindowByte = 20
const windowBytes = 64 * MIB
/** The same from nothing: no suffix array, only brotli (measured: 15). */
const bytesPerSolidByte = 16
/** Too small to be worth a window of its own. */
const windowBytesLeast = MIB

export interface MakeOptions {
  /** Bound of memory in bytes (`--patch-memory`); windows become smaller with it. */
  readonly memoryBytes?: number
  /** Brotli's, 0 to 11; 11 unless told. Less is quicker and larger, and unpacks alike. */
  readonly quality?: number
  /** Called before each window, with how many there are. */
  readonly onWindow?: (done: number, of: number) => void
}

export interface Patch {
  readonly bytes: Bytes
  /** Bits of the largest window a decoder needs: 24 or 27. */
  readonly lgwin: number
}

/**
 * A patch from one tree to another, or from nothing (`from` null: the solid stream). Null where the
 * limits of the format cannot be kept; whoever gets one still proves it by applying it.
 */
export async function makePatch(
  disk: Disk,
  from: TreeAt | null,
  to: TreeAt,
  options: MakeOptions = {}
): Promise<Patch | null> {
  const delta = encodeDelta(from?.manifest ?? { entries: [] }, to.manifest)
  if (delta.bytes.byteLength > deltaBytesMax) return null
  const { memoryBytes } = options
  const most =
    from === null
      ? windowFor(memoryBytes, bytesPerSolidByte, windowBytesMax)
      : windowFor(memoryBytes, bytesPerWindowByte, windowBytes)
  const source = new Joined(disk, from?.folder ?? '', delta.sources)
  const target = new Joined(disk, to.folder, delta.targets)
  const windows = windowsOf(piecesOf(delta, source, target), source.size, most)
  if (windows.length > windowsMax) return null
  const made: MadeWindow[] = []
  for (const [index, window] of windows.entries()) {
    options.onWindow?.(index, windows.length)
    made.push(await makeWindow(window, { source, target }, options.quality))
  }
  const patch: MadePatch = {
    from: from === null ? new Uint8Array(8) : treeDigest(encodeManifest(from.manifest)),
    to: treeDigest(encodeManifest(to.manifest)),
    delta: await packStream(delta.bytes),
    sourceSize: source.size,
    targetSize: target.size,
    windows: made
  }
  const streams = [patch.delta, ...made.flatMap((window) => window.streams)]
  const packed = streams.reduce((sum, { bytes }) => sum + bytes.byteLength, 0)
  const bytes = encodePatch(patch)
  if (bytes.byteLength - packed > prefixBytesMax) return null
  return { bytes, lgwin: windowOf(streams) }
}

/**
 * Bytes of a window for a bound of memory, each of which takes `perByte`; `most` without one.
 * `USAGE` if the bound is too little for a patch.
 */
function windowFor(memoryBytes: number | undefined, perByte: number, most: number): number {
  if (memoryBytes === undefined) return most
  if (memoryBytes >= bytesPerWindowByte * windowBytesLeast) {
    return Math.min(most, Math.floor(memoryBytes / perByte))
  }
  throw new OtaError('USAGE', `patches need ${bytesPerWindowByte} MiB of memory or more`)
}

async function makeWindow(
  window: Window,
  { source, target }: { readonly source: Joined; readonly target: Joined },
  quality?: number
): Promise<MadeWindow> {
  const from = await source.read(window.source.start, window.source.end - window.source.start)
  const to = await target.read(window.target.start, window.target.end - window.target.start)
  const best = from.byteLength === 0 ? plain(to) : await bestOf(from, to)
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

/** Nothing to copy from: one op, all literals. */
function plain(target: Bytes): Streams {
  return encodeStreams(target, target, [{ copy: 0, extra: target.byteLength, seek: 0 }])
}

function piecesOf(delta: TreeDelta, source: Joined, target: Joined): readonly Piece[] {
  return delta.targets.map((entry, index) => {
    const partner = delta.partners[index] ?? null
    const start = target.starts[index] ?? 0
    return {
      target: { start, end: start + entry.size },
      partner: partner === null ? null : source.rangeOf(partner)
    }
  })
}
