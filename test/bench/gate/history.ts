import { compilePlan } from '../../../lib/rollout/plan/presets.ts'
import { SimDice } from '../../../lib/sim/dice.ts'
import { Upswell } from './judges.ts'
import { failures, play, type Judge } from './model.ts'

/** Windows of the same nodes from before the release that would join the controls. */
const windows = 24

export interface Day {
  readonly what: string
  /** Failure rates before the release, and of both arms during it. */
  readonly past: number
  readonly base: number
  readonly fresh: number
}

/** A release five times worse, and a good one on a day when all fails three times as often. */
export const days: readonly Day[] = [
  { what: 'five times at 1 %', past: 0.01, base: 0.01, fresh: 0.05 },
  { what: 'good, on a day at 3 % after a week at 1 %', past: 0.01, base: 0.03, fresh: 0.03 }
]

/**
 * What it would do to let history stand in for controls (docs/gate.md §14): halted shares without
 * and with it.
 */
export function playDay(day: Day, nodes: number, runs: number): readonly [number, number] {
  const policy = compilePlan(nodes < 2_000 ? 'short' : 'standard', { nodes })
  const halted = (count: number): number => {
    let all = 0
    for (let seed = 1; seed <= runs; seed++) {
      const judge = remembering(new Upswell(policy), count, { past: day.past, seed })
      if (play(policy, day, judge, new SimDice(seed)).ending === 'halted') all++
    }
    return all / runs
  }
  return [halted(0), halted(windows)]
}

function remembering(
  judge: Judge,
  count: number,
  { past, seed }: { readonly past: number; readonly seed: number }
): Judge {
  const dice = new SimDice(100_000 + seed)
  return {
    begin: (band, again) => judge.begin(band, again),
    isSafe: (stepPpm) => judge.isSafe(stepPpm),
    hear: (look) => {
      const more = count * (look.nT + look.nC)
      return judge.hear({ ...look, nC: look.nC + more, y: look.y + failures(more, past, dice) })
    }
  }
}
