/** The binary patch format: a header, the tree delta and four streams per window. */
import { concat, equal, fromText, type Bytes } from '../../base/bytes.ts'
import { MIB } from '../../base/units.ts'
import { ByteReader, badPatch, ByteSink } from '../byte-codec.ts'
import {
  readStreamDescriptor,
  writeStreamDescriptor,
  type StreamDescriptor,
  type PackedStream
} from './stream-descriptor.ts'
import { KEEP } from './tree-delta.ts'
import { streamNames } from './streams.ts'
import type { ByteRange } from './windows.ts'

const magic = fromText('ODP1')
/** Maximum size of a window's source or target. */
export const windowBytesMax = 128 * MIB
export const deltaBytesMax = 8 * MIB
export const windowsMax = 4_096
/** Maximum header size. Fits 4,096 windows of eleven integers. */
export const maxPatchHeaderBytes = 256 * 1_024

/** Describes the streams of one window, in payload order. */
export interface WindowDescriptor {
  readonly source: ByteRange
  readonly targetSize: number
  readonly control: StreamDescriptor
  readonly zeros: StreamDescriptor
  readonly differences: StreamDescriptor
  readonly extra: StreamDescriptor
}

export interface PatchHeader {
  /** First eight bytes of each tree digest, to catch mix-ups. Zeros mean the empty tree. */
  readonly from: Bytes
  readonly to: Bytes
  readonly delta: StreamDescriptor
  readonly sourceSize: number
  readonly targetSize: number
  readonly windows: readonly WindowDescriptor[]
  /** Size of the header, and so the offset of the payload. */
  readonly size: number
}

/** A generated window: its range and its four compressed streams. */
export interface EncodedWindow {
  readonly source: ByteRange
  readonly targetSize: number
  readonly streams: readonly [PackedStream, PackedStream, PackedStream, PackedStream]
}

export interface PatchContents {
  readonly from: Bytes
  readonly to: Bytes
  readonly delta: PackedStream
  readonly sourceSize: number
  readonly targetSize: number
  readonly windows: readonly EncodedWindow[]
}

export function encodePatch(patch: PatchContents): Bytes {
  const out = new ByteSink()
  out.bytes(magic)
  out.bytes(patch.from.subarray(0, 8))
  out.bytes(patch.to.subarray(0, 8))
  writeStreamDescriptor(out, patch.delta.desc)
  out.varint(patch.sourceSize)
  out.varint(patch.targetSize)
  out.varint(patch.windows.length)
  for (const { source, targetSize, streams } of patch.windows) {
    out.varint(source.start)
    out.varint(source.end - source.start)
    out.varint(targetSize)
    for (const { desc } of streams) writeStreamDescriptor(out, desc)
  }
  const streams = patch.windows.flatMap((window) => window.streams)
  const payload = [patch.delta, ...streams].map(({ bytes }) => bytes)
  return concat([out.toBytes(), ...payload])
}

/** The patch that keeps every entry of a tree. */
export function identityPatch(treeDigest: Bytes, entries: number): Bytes {
  const ops = new ByteSink()
  ops.varint(4 * entries + KEEP)
  const desc = { rawSize: ops.size, codec: 0, packedSize: ops.size } as const
  const delta = { desc, bytes: ops.toBytes() }
  return encodePatch({
    from: treeDigest,
    to: treeDigest,
    delta,
    sourceSize: 0,
    targetSize: 0,
    windows: []
  })
}

/**
 * Decodes the header at the start of `bytes`. Checks every bound before any work depends on it.
 * Throws `PATCH_FAILED` or `BAD_TREE`.
 */
export function decodePatchHeader(bytes: Bytes): PatchHeader {
  const reader = new ByteReader(bytes, 'the patch')
  if (!equal(reader.bytes(4), magic)) throw badPatch('does not begin with "ODP1"')
  const from = reader.bytes(8)
  const to = reader.bytes(8)
  const delta = readStreamDescriptor(reader, deltaBytesMax)
  const sourceSize = reader.varint()
  const targetSize = reader.varint()
  const count = reader.varint(windowsMax)
  if ((count === 0) !== (targetSize === 0)) throw badPatch('has an invalid window count')
  const windows: WindowDescriptor[] = []
  let sum = 0
  for (let i = 0; i < count; i += 1) {
    const window = readWindow(reader, sourceSize)
    sum += window.targetSize
    windows.push(window)
  }
  if (sum !== targetSize) throw badPatch('has windows that do not add up to its target size')
  return { from, to, delta, sourceSize, targetSize, windows, size: reader.offset }
}

function readWindow(reader: ByteReader, sourceSize: number): WindowDescriptor {
  const start = reader.varint(sourceSize)
  const size = reader.varint(Math.min(windowBytesMax, sourceSize - start))
  const targetSize = reader.varint(windowBytesMax)
  if (targetSize === 0) throw badPatch('has an empty window')
  const maxStreamBytes = 2 * targetSize + 64
  const control = readStreamDescriptor(reader, maxStreamBytes)
  const zeros = readStreamDescriptor(reader, maxStreamBytes)
  const differences = readStreamDescriptor(reader, targetSize)
  const extra = readStreamDescriptor(reader, targetSize)
  if (differences.rawSize + extra.rawSize > targetSize) {
    throw badPatch('has more literals than output bytes')
  }
  return { source: { start, end: start + size }, targetSize, control, zeros, differences, extra }
}

/** Total size of the compressed streams after the header. */
export function payloadSize({ delta, windows }: PatchHeader): number {
  const streams = windows.flatMap((window) => streamNames.map((name) => window[name]))
  return [delta, ...streams].reduce((sum, { packedSize }) => sum + packedSize, 0)
}
