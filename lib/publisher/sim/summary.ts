import { PPM } from '../../core/base/units.ts'
import type { SimulationEnding, SimulationResult } from './result.ts'

/** Statistics over several simulation runs of one plan. */
export interface SimulationSummary {
  readonly runs: number
  readonly endings: Readonly<Record<SimulationEnding, number>>
  /** Median share of the fleet exposed when it halted, in ppm; null if none did. */
  readonly exposedPpm: number | null
  /** Median time until the rollout ended, in ms. */
  readonly endedMs: number
  readonly failed: number
}

/** Counts the endings and computes lower medians. */
export function summariseRuns(results: readonly SimulationResult[]): SimulationSummary {
  const endings = { halted: 0, completed: 0, stalled: 0, unfinished: 0 }
  for (const { ending } of results) endings[ending]++
  const halted = results.filter(({ ending }) => ending === 'halted')
  const shares = halted.map(({ exposed, nodes }) => Math.round((exposed * PPM) / nodes))
  return {
    runs: results.length,
    endings,
    exposedPpm: median(shares),
    endedMs: median(results.map(({ endedMs }) => endedMs)) ?? 0,
    failed: median(results.map(({ failed }) => failed)) ?? 0
  }
}

function median(values: readonly number[]): number | null {
  return values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)] ?? null
}
