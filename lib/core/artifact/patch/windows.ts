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
 * must be consecutive. `source` is the range of the old files that windows may use.
 */
export function splitIntoWindows(
  pieces: readonly FilePair[],
  source: ByteRange,
  max: number
): readonly PatchWindow[] {
  const [start, end] = [pieces[0]?.target.start ?? 0, pieces.at(-1)?.target.end ?? 0]
  if (end === start) return []
  if (end - start <= max && source.end - source.start <= max) {
    return [{ target: { start, end }, source }]
  }
  const windows: PatchWindow[] = []
  const closeWindow = ({ target, partner }: FilePair): void => {
    const previousEnd = windows.at(-1)?.source.end ?? source.start
    const centre = partner ?? { start: previousEnd, end: previousEnd }
    windows.push({ target, source: expandToWindow(centre, source, max) })
  }
  let group: FilePair | null = null
  for (const piece of pieces.flatMap((pair) => sliceLargeFile(pair, max))) {
    if (piece.target.end === piece.target.start) continue
    const joined: FilePair = group === null ? piece : join(group, piece)
    const fits = [joined.target, joined.partner].every((at) => !at || at.end - at.start <= max)
    if (group !== null && !fits) closeWindow(group)
    group = fits ? joined : piece
  }
  if (group !== null) closeWindow(group)
  return windows
}

function join(a: FilePair, b: FilePair): FilePair {
  const partner = a.partner && b.partner ? hull(a.partner, b.partner) : (a.partner ?? b.partner)
  return { target: hull(a.target, b.target), partner }
}

function hull(a: ByteRange, b: ByteRange): ByteRange {
  return { start: Math.min(a.start, b.start), end: Math.max(a.end, b.end) }
}

/** Splits a large file into half-window slices, each paired with a padded part of its source. */
function sliceLargeFile({ target, partner }: FilePair, max: number): readonly FilePair[] {
  const size = target.end - target.start
  const partnerSize = partner === null ? 0 : partner.end - partner.start
  if (size <= max && partnerSize <= max) return [{ target, partner }]
  const step = Math.max(1, Math.floor(max / 2))
  const margin = Math.floor(max / 4)
  const sourceOf = (from: number, to: number): ByteRange | null => {
    if (partner === null) return null
    const start = Math.max(0, Math.floor((from * partnerSize) / size) - margin)
    const end = Math.min(partnerSize, Math.ceil((to * partnerSize) / size) + margin)
    return { start: partner.start + start, end: partner.start + Math.min(end, start + max) }
  }
  const slices: FilePair[] = []
  for (let from = 0; from < size; from += step) {
    const to = Math.min(size, from + step)
    const slice = { start: target.start + from, end: target.start + to }
    slices.push({ target: slice, partner: sourceOf(from, to) })
  }
  return slices
}

/** Expands `centre` evenly to a full window within `source`. */
function expandToWindow(centre: ByteRange, source: ByteRange, max: number): ByteRange {
  const size = Math.min(max, source.end - source.start)
  const spare = size - (centre.end - centre.start)
  const wanted = centre.start - Math.floor(spare / 2)
  const start = Math.max(source.start, Math.min(source.end - size, wanted))
  return { start, end: start + size }
}
