import { lowerMedian } from '../../core/base/collections.ts'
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
    exposedPpm: lowerMedian(shares) ?? null,
    endedMs: lowerMedian(results.map(({ endedMs }) => endedMs)) ?? 0,
    failed: lowerMedian(results.map(({ failed }) => failed)) ?? 0
  }
}
