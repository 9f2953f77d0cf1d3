/** Serialises patch operations into four streams. */
import type { Bytes } from '../../base/bytes.ts'
import { Sink } from './sink.ts'
import type { Op } from './parse.ts'

/** The streams of one window. Each is compressed separately. */
export interface Streams {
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
export function encodeStreams(source: Bytes, target: Bytes, ops: readonly Op[]): Streams {
  const control = new Sink()
  const zeros = new Sink()
  const differences = new Sink()
  const extra = new Sink()
  let sourceOffset = 0
  let offset = 0
  for (const op of ops) {
    control.varint(op.copy)
    control.varint(op.extra)
    control.zigzag(op.seek)
    encodeCopy(source.subarray(sourceOffset, sourceOffset + op.copy), target.subarray(offset, offset + op.copy), {
      zeros,
      differences
    })
    extra.bytes(target.subarray(offset + op.copy, offset + op.copy + op.extra))
    offset += op.copy + op.extra
    sourceOffset += op.copy + op.seek
  }
  return {
    control: control.done(),
    zeros: zeros.done(),
    differences: differences.done(),
    extra: extra.done()
  }
}

/** Writes (equal, differing) run lengths for one copy. Only the first equal run may be empty. */
function encodeCopy(
  source: Bytes,
  target: Bytes,
  { zeros, differences }: { readonly zeros: Sink; readonly differences: Sink }
): void {
  const size = target.byteLength
  for (let offset = 0; offset < size;) {
    let end = offset
    while (end < size && source[end] === target[end]) end += 1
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
