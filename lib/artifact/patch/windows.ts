/** Splits a patch into windows, so that memory use is independent of the tree's size. */

/** A byte range of the concatenated files. */
export interface ByteRange {
  readonly start: number
  readonly end: number
}

/** A target range and the source range it is patched from. */
export interface PatchWindow {
  readonly target: ByteRange
  readonly source: ByteRange
}

/** The range of a target file, and that of the source file with the same path, if any. */
export interface FilePair {
  readonly target: ByteRange
  readonly partner: ByteRange | null
}

/**
 * Splits the target into windows whose source and target are each at most `max` bytes. `pieces`
 * must be in order and cover the target. `sourceSize` is the total size of all source files.
 */
export function splitIntoWindows(
  pieces: readonly FilePair[],
  sourceSize: number,
  max: number
): readonly PatchWindow[] {
  const end = pieces[pieces.length - 1]?.target.end ?? 0
  if (end === 0) return []
  if (end <= max && sourceSize <= max) {
    return [{ target: { start: 0, end }, source: { start: 0, end: sourceSize } }]
  }
  const windows: PatchWindow[] = []
  let group: FilePair[] = []
  const closeWindow = (): void => {
    const [first, last] = [group[0], group[group.length - 1]]
    if (first === undefined || last === undefined) return
    const target = { start: first.target.start, end: last.target.end }
    const previousEnd = windows[windows.length - 1]?.source.end ?? 0
    windows.push({
      target,
      source: expandToWindow(sourceHull(group), previousEnd, { sourceSize, max })
    })
    group = []
  }
  for (const piece of pieces.flatMap((pair) => sliceLargeFile(pair, max))) {
    if (piece.target.end === piece.target.start) continue
    if (group.length > 0 && !fits([...group, piece], max)) closeWindow()
    group.push(piece)
  }
  closeWindow()
  return windows
}

function fits(group: readonly FilePair[], max: number): boolean {
  const [first, last] = [group[0], group[group.length - 1]]
  if (first === undefined || last === undefined) return true
  const hull = sourceHull(group)
  return (
    last.target.end - first.target.start <= max && (hull === null || hull.end - hull.start <= max)
  )
}

/** Splits a large file into half-window slices, each paired with a padded part of its source. */
function sliceLargeFile({ target, partner }: FilePair, max: number): readonly FilePair[] {
  const size = target.end - target.start
  const partnerSize = partner === null ? 0 : partner.end - partner.start
  if (size <= max && partnerSize <= max) return [{ target, partner }]
  const step = Math.max(1, Math.floor(max / 2))
  const margin = Math.floor(max / 4)
  const slices: FilePair[] = []
  for (let from = 0; from < size; from += step) {
    const to = Math.min(size, from + step)
    slices.push({
      target: { start: target.start + from, end: target.start + to },
      partner: partner === null ? null : proportionalRange(partner, { from, to, size, margin, max })
    })
  }
  return slices
}

function proportionalRange(
  partner: ByteRange,
  slice: {
    readonly from: number
    readonly to: number
    readonly size: number
    readonly margin: number
    readonly max: number
  }
): ByteRange {
  const { from, to, size, margin, max } = slice
  const partnerSize = partner.end - partner.start
  const start = Math.max(0, Math.floor((from * partnerSize) / size) - margin)
  const end = Math.min(partnerSize, Math.ceil((to * partnerSize) / size) + margin)
  return { start: partner.start + start, end: partner.start + Math.min(end, start + max) }
}

function sourceHull(group: readonly FilePair[]): ByteRange | null {
  let hull: ByteRange | null = null
  for (const { partner } of group) {
    if (partner === null) continue
    hull =
      hull === null
        ? partner
        : { start: Math.min(hull.start, partner.start), end: Math.max(hull.end, partner.end) }
  }
  return hull
}

/** Expands `hull` evenly to a full window. Without a hull, centres the window on `previousEnd`. */
function expandToWindow(
  hull: ByteRange | null,
  previousEnd: number,
  { sourceSize, max }: { readonly sourceSize: number; readonly max: number }
): ByteRange {
  const centre = hull ?? {
    start: Math.min(previousEnd, sourceSize),
    end: Math.min(previousEnd, sourceSize)
  }
  const size = Math.min(max, sourceSize)
  const spare = size - (centre.end - centre.start)
  const start = Math.max(0, Math.min(sourceSize - size, centre.start - Math.floor(spare / 2)))
  return { start, end: Math.max(centre.end, start + size) }
}
