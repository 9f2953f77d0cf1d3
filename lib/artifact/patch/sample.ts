import { concat, type Bytes } from '../../base/bytes.ts'
import { KIB } from '../../base/units.ts'
import type { Matches } from './match.ts'

const blockBytes = 4 * KIB
/**
 * Parts of the sample. Each is of blocks in a row: what is near to each other is copied from near
 * to each other, and many short parts would have more moves than the whole.
 */
const parts = 16

/**
 * Half of `most` bytes of what is new in the target, from all over it: blocks that the source does
 * not have as they are. Null if no more than `most` is new; the same bytes give the same sample.
 */
export function sampleOf(matches: Matches, most: number): Bytes | null {
  const { target } = matches
  const blocks: Bytes[] = []
  for (let at = 0; at < target.byteLength; at += blockBytes) {
    const block = target.subarray(at, at + blockBytes)
    // a match may be known from every second place on only
    const size = block.byteLength - 1
    if (!matches.has(at, size) && !matches.has(at + 1, size)) blocks.push(block)
  }
  if (blocks.length * blockBytes <= most) return null
  const together = Math.max(1, Math.floor(most / 2 / blockBytes / parts))
  const step = blocks.length / parts
  return concat(
    Array.from({ length: parts }, (_, i) => Math.floor(i * step)).flatMap((first) =>
      blocks.slice(first, first + together)
    )
  )
}
