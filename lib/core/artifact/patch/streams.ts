/** Serialises patch operations into four streams. */
import type { Bytes } from '../../base/bytes.ts'
import { ByteSink } from '../byte-codec.ts'
import type { PatchOp } from './align.ts'
import { commonLength } from './unchanged-runs.ts'

/** The streams of one window. Each is compressed separately. */
export interface PatchStreams {
  /** Per operation: copy length, literal length and source seek. */
  readonly control: Bytes
  /** Per copy: alternating run lengths of equal and differing bytes. */
  readonly zeros: Bytes
  /** Differences mod 256, never zero. */
  readonly differences: Bytes
  readonly extra: Bytes
}

export const streamNames = ['control', 'zeros', 'differences', 'extra'] as const

/** Encodes `ops`, which must produce all of `target` from `source`. */
export function encodeStreams(source: Bytes, target: Bytes, ops: readonly PatchOp[]): PatchStreams {
  const control = new ByteSink()
  const zeros = new ByteSink()
  const differences = new ByteSink()
  const extra = new ByteSink()
  let sourceOffset = 0
  let offset = 0
  for (const op of ops) {
    control.varint(op.copy)
    control.varint(op.extra)
    control.zigzag(op.seek)
    const from = source.subarray(sourceOffset, sourceOffset + op.copy)
    encodeCopy(from, target.subarray(offset, offset + op.copy), zeros, differences)
    extra.bytes(target.subarray(offset + op.copy, offset + op.copy + op.extra))
    offset += op.copy + op.extra
    sourceOffset += op.copy + op.seek
  }
  return {
    control: control.toBytes(),
    zeros: zeros.toBytes(),
    differences: differences.toBytes(),
    extra: extra.toBytes()
  }
}

/** Encodes a target that has no source as one literal operation, without copying it. */
export function literalStreams(target: Bytes): PatchStreams {
  const control = new ByteSink()
  for (const value of [0, target.length, 0]) control.varint(value)
  const none = new Uint8Array(0)
  return { control: control.toBytes(), zeros: none, differences: none, extra: target }
}

/** Writes (equal, differing) run lengths for one copy. Only the first equal run may be empty. */
function encodeCopy(source: Bytes, target: Bytes, zeros: ByteSink, differences: ByteSink): void {
  const size = target.length
  const pair = { source, target }
  for (let offset = 0; offset < size;) {
    let end = offset + commonLength(pair, offset, offset, size - offset)
    zeros.varint(end - offset)
    offset = end
    while (end < size && source[end] !== target[end]) {
      differences.u8(((target[end] as number) - (source[end] as number)) & 255)
      end += 1
    }
    zeros.varint(end - offset)
    offset = end
  }
}
