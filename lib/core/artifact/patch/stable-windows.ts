/** Chooses windows that stay the same while their files do, so that later releases reuse them. */
import { KIB, MIB } from '../../base/units.ts'
import { splitIntoWindows, type ByteRange, type FilePair, type PatchWindow } from './windows.ts'

const largeFileBytes = 8 * MIB
/** More new bytes than this may have moved from anywhere, and are compared with all old files. */
const maxUnpairedBytes = 64 * KIB

/** Whether a large file replaces one of a comparable size. */
export function isLargePair({ target, partner }: FilePair): boolean {
  return partner !== null && Math.min(sizeOf(target), 2 * sizeOf(partner)) >= largeFileBytes
}

/**
 * Like `splitIntoWindows`, but the `separate` files get windows of their own, so that a change to
 * another file does not diff them again.
 */
export function splitAround(
  pairs: readonly FilePair[],
  separate: ReadonlySet<FilePair>,
  sourceSize: number,
  max: number
): readonly PatchWindow[] {
  const windows: PatchWindow[] = []
  let group: FilePair[] = []
  let gapStart = 0
  const closeGroup = (gapEnd: number): void => {
    const gap = { start: gapStart, end: Math.max(gapStart, gapEnd) }
    const source = staysWithin(group, gap) ? gap : { start: 0, end: sourceSize }
    windows.push(...splitIntoWindows(group, source, max))
    group = []
  }
  for (const pair of pairs) {
    const { partner } = pair
    if (partner === null || !separate.has(pair)) {
      group.push(pair)
      continue
    }
    closeGroup(partner.start)
    windows.push(...splitIntoWindows([pair], partner, max))
    gapStart = partner.end
  }
  closeGroup(sourceSize)
  return windows
}

function staysWithin(group: readonly FilePair[], gap: ByteRange): boolean {
  let unpaired = 0
  for (const { target, partner } of group) {
    const isInside = partner !== null && partner.start >= gap.start && partner.end <= gap.end
    if (!isInside) unpaired += sizeOf(target)
  }
  return unpaired <= maxUnpairedBytes
}

function sizeOf({ start, end }: ByteRange): number {
  return end - start
}
