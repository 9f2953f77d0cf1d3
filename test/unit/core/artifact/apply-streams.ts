import { applyWindow, bufferedLiterals } from '../../../../lib/core/artifact/patch/apply-window.ts'
import type { PatchStreams } from '../../../../lib/core/artifact/patch/streams.ts'
import { concat, type Bytes } from '../../../../lib/core/base/bytes.ts'

/** Applies one patch window's streams to `source` and returns the target bytes. */
export async function applyStreams(
  source: Bytes,
  targetSize: number,
  streams: PatchStreams
): Promise<Bytes> {
  const parts: Bytes[] = []
  const extra = bufferedLiterals(streams.extra)
  const window = { ...streams, extra, targetSize, sourceSize: source.byteLength }
  const read = async (at: number, size: number) => source.subarray(at, at + size)
  for await (const piece of applyWindow(window, read)) parts.push(piece.slice())
  return concat(parts)
}
