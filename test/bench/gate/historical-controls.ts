/** Measures the effect of counting pre-release history as control reports. */
import { compilePlan } from '../../../lib/rollout/plan/presets.ts'
import { SeededRandom } from '../../../lib/sim/random.ts'
import { Upswell } from './analyses.ts'
import { failures, simulateRollout, type CanaryAnalysis } from './model.ts'

/** Pre-release windows per node added to the controls. */
const windows = 24

export interface Day {
  readonly what: string
  /** Failure rates before the release, and of both arms during it. */
  readonly past: number
  readonly base: number
  readonly fresh: number
}

/** A release that fails five times as often, and a good one while the base rate has tripled. */
export const days: readonly Day[] = [
  { what: 'five times at 1 %', past: 0.01, base: 0.01, fresh: 0.05 },
  { what: 'good, on a day at 3 % after a week at 1 %', past: 0.01, base: 0.03, fresh: 0.03 }
]

/** Returns the share of runs halted without and with historical controls. */
export function runHistoryScenario(
  day: Day,
  nodes: number,
  runs: number
): readonly [number, number] {
  const policy = compilePlan(nodes < 2_000 ? 'short' : 'standard', { nodes })
  const halted = (count: number): number => {
    let all = 0
    for (let seed = 1; seed <= runs; seed++) {
      const analysis = withHistory(new Upswell(policy), count, { past: day.past, seed })
      if (simulateRollout(policy, day, analysis, new SeededRandom(seed)).ending === 'halted') all++
    }
    return all / runs
  }
  return [halted(0), halted(windows)]
}

function withHistory(
  analysis: CanaryAnalysis,
  count: number,
  { past, seed }: { readonly past: number; readonly seed: number }
): CanaryAnalysis {
  const random = new SeededRandom(100_000 + seed)
  return {
    begin: (band, again) => analysis.begin(band, again),
    isSafe: (stepPpm) => analysis.isSafe(stepPpm),
    hear: (batch) => {
      const more = count * (batch.nT + batch.nC)
      return analysis.hear({
        ...batch,
        nC: batch.nC + more,
        y: batch.y + failures(more, past, random)
      })
    }
  }
}
