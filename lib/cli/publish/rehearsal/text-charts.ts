/** Terminal charts of rehearsal results. */
import { PPM } from '../../../core/base/units.ts'
import type { CurvePoint, SimulationResult } from '../../../publisher/sim/result.ts'
import { formatDuration } from '../../../core/base/quantities.ts'

const columns = 60
const rows = 10
const bars = ' ▁▂▃▄▅▆▇█'

/** Charts the share of the fleet on the new release over time. */
export function adoptionChart({ curve, nodes, restedMs }: SimulationResult): readonly string[] {
  if (curve.length === 0 || restedMs <= 0) return []
  const shares = Array.from({ length: columns }, (_, i) => {
    const point = pointAt(curve, (restedMs * (i + 1)) / columns)
    return point === undefined ? 0 : point.upgraded / nodes
  })
  const max = roundAbove(Math.max(...shares))
  const lines = Array.from({ length: rows }, (_, row) => {
    const from = rows - 1 - row
    const cells = shares.map((share) => {
      const eighths = Math.round(((share / max) * rows - from) * 8)
      return bars[Math.max(0, Math.min(8, eighths))] ?? ' '
    })
    const label = row === 0 ? percent(max) : row === rows - 1 ? percent(0) : ''
    return `${label.padStart(7)} |${cells.join('')}`.trimEnd()
  })
  const end = formatDuration(restedMs)
  const axis = `${' '.repeat(8)}+${'-'.repeat(columns)}`
  const under = `${' '.repeat(9)}0${end.padStart(columns - 1)}`
  return ['share of the fleet on the new release', ...lines, axis, under]
}

/** Histograms of exposure and duration across runs. */
export function distributionChart(results: readonly SimulationResult[]): readonly string[] {
  const halted = results.filter(({ ending }) => ending === 'halted')
  const exposure = halted.map(({ exposed, nodes }) => exposed / nodes)
  const times = results.map(({ endedMs }) => endedMs)
  const longest = Math.max(...times, 1)
  const ended = histogram(times.map((ms) => ms / longest))
  const out = [`time to the end      0 |${ended}| ${formatDuration(longest)}`]
  if (halted.length === 0) return out
  return [`exposed at the halt  0 |${histogram(exposure)}| 100 %`, ...out]
}

function histogram(shares: readonly number[]): string {
  const counts = binned(shares)
  const max = Math.max(...counts, 1)
  return counts.map((count) => bars[count === 0 ? 0 : Math.ceil((8 * count) / max)]).join('')
}

/** The last point at or before a time. */
function pointAt(curve: readonly CurvePoint[], atMs: number): CurvePoint | undefined {
  return curve.findLast((point) => point.atMs <= atMs) ?? curve[0]
}

/** Rounds a share up to a convenient axis maximum. */
export function roundAbove(share: number): number {
  const ends = [1, 2, 4, 6, 8, 10, 20, 40, 60, 80].map((percents) => percents / 100)
  return ends.find((end) => share <= end) ?? 1
}

function percent(share: number): string {
  return `${Math.round((share * PPM) / 100) / 100} %`
}

/** Number of histogram bins. */
const BIN_COUNT = 40

/** Counts values from 0 to 1 into equal-width bins. */
export function binned(shares: readonly number[]): readonly number[] {
  const counts = Array.from({ length: BIN_COUNT }, () => 0)
  for (const share of shares) {
    const index = Math.min(BIN_COUNT - 1, Math.floor(share * BIN_COUNT))
    counts[index] = (counts[index] ?? 0) + 1
  }
  return counts
}
