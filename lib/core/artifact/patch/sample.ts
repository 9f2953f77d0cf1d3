import { concat, type Bytes } from '../../base/bytes.ts'
import { KIB } from '../../base/units.ts'
import type { MatchFinder } from './match-finder.ts'

const blockBytes = 4 * KIB
/**
 * The sample consists of this many contiguous parts. Many short parts would lose locality and need
 * more seeks than the full target does.
 */
const parts = 16

/**
 * Returns a deterministic sample of `maxBytes / 2`, spread over the target blocks that do not occur
 * in the source. Returns null if at most `maxBytes` are new.
 */
export function sampleNewBytes(matches: MatchFinder, maxBytes: number): Bytes | null {
  const { target } = matches
  const blocks: Bytes[] = []
  for (let offset = 0; offset < target.byteLength; offset += blockBytes) {
    const block = target.subarray(offset, offset + blockBytes)
    // Only even source offsets may be indexed, so try both parities.
    const size = block.byteLength - 1
    if (!matches.has(offset, size) && !matches.has(offset + 1, size)) blocks.push(block)
  }
  if (blocks.length * blockBytes <= maxBytes) return null
  const blocksPerPart = Math.max(1, Math.floor(maxBytes / 2 / blockBytes / parts))
  const step = blocks.length / parts
  return concat(
    Array.from({ length: parts }, (_, i) => Math.floor(i * step)).flatMap((first) =>
      blocks.slice(first, first + blocksPerPart)
    )
  )
}
