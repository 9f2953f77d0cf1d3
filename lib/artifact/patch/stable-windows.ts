/** Chooses windows that stay the same while their files do, so that later releases reuse them. */
import { KIB, MIB } from '../../base/units.ts'
import { splitIntoWindows, type ByteRange, type FilePair, type PatchWindow } from './windows.ts'

const largeFileBytes = 8 * MIB
/** More new bytes than this may have moved from anywhere, and are compared with all old files. */
const maxUnpairedBytes = 64 * KIB
/** Limits what can be lost by compressing the other files apart. */
const minDominantShare = 0.75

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

/**
 * Splits a solid stream into windows of at most `max` bytes. It cuts between the outermost folders
 * first, which keeps similar files together. Among those, the names decide and not the sizes.
 */
export function splitByFolders(
  files: readonly { readonly path: string; readonly size: number }[],
  max: number
): readonly PatchWindow[] {
  const starts = [0]
  for (const { size } of files) starts.push((starts.at(-1) ?? 0) + size)
  const ranks = files.map(({ path }, index) => boundaryRank(files[index - 1]?.path ?? '', path))
  const ranges: ByteRange[] = []
  const add = (start: number, end: number): void => {
    const last = ranges.at(-1)
    if (last !== undefined && end - last.start <= max / 8) ranges.pop()
    else if (end === start) return
    ranges.push({ start: ranges.at(-1)?.end ?? 0, end })
  }
  const [first, last] = dominantFolder(starts, ranks)
  const pending: [number, number][] = [
    [last, files.length],
    [first, last],
    [0, first]
  ]
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    const [from, to] = next
    const [start, end] = [starts[from] ?? 0, starts[to] ?? 0]
    if (end - start > max && to - from > 1) {
      const cut = indexOfLowest(ranks, from + 1, to)
      pending.push([cut, to], [from, cut])
      continue
    }
    const step = Math.ceil((end - start) / Math.ceil((end - start) / max))
    for (let at = start; at < end; at += step) add(at, Math.min(end, at + step))
  }
  return ranges.map((target) => ({ target, source: { start: 0, end: 0 } }))
}

/**
 * The files of the outermost folder with most of the bytes, or else all files. It is usually the
 * dependencies, which then stay compressed while the app's own files change.
 */
function dominantFolder(starts: readonly number[], ranks: readonly number[]): [number, number] {
  const count = ranks.length
  const depth = Math.floor(ranks[indexOfLowest(ranks, 1, count)] ?? 0)
  for (let [from, to] = [0, 1]; to <= count; to += 1) {
    if (to < count && Math.floor(ranks[to] ?? 0) > depth) continue
    const bytes = (starts[to] ?? 0) - (starts[from] ?? 0)
    if (bytes >= minDominantShare * (starts[count] ?? 0)) return [from, to]
    from = to
  }
  return [0, count]
}

/** The number of folders that both paths are in, plus a fraction that hashes the next name. */
function boundaryRank(before: string, after: string): number {
  let depth = 0
  let hash = 0x811c9dc5
  let isShared = true
  for (let i = 0; i < after.length; i += 1) {
    isShared &&= before[i] === after[i]
    if (after[i] === '/' && !isShared) break
    if (after[i] === '/') depth += 1
    hash = Math.imul(hash ^ after.charCodeAt(i), 0x01000193)
  }
  return depth + (Math.imul(hash ^ (hash >>> 15), 0x85ebca6b) >>> 0) / 2 ** 32
}

function indexOfLowest(values: readonly number[], from: number, to: number): number {
  let best = from
  for (let i = from; i < to; i += 1) if ((values[i] ?? 0) < (values[best] ?? 0)) best = i
  return best
}

function sizeOf({ start, end }: ByteRange): number {
  return end - start
}
