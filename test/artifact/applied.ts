import { applyWindow } from '../../lib/artifact/patch/apply.ts'
import { heldLiterals } from '../../lib/artifact/patch/literals.ts'
import type { Streams } from '../../lib/artifact/patch/streams.ts'
import { concat, type Bytes } from '../../lib/base/bytes.ts'

/** Applies one patch window's streams to `source` and returns the target bytes. */
export async function apply(source: Bytes, targetSize: number, streams: Streams): Promise<Bytes> {
  const parts: Bytes[] = []
  const extra = heldLiterals(streams.extra)
  const window = { ...streams, extra, targetSize, sourceSize: source.byteLength }
  const read = async (at: number, size: number) => source.subarray(at, at + size)
  for await (const piece of applyWindow(window, read)) parts.push(piece.slice())
  return concat(parts)
}
