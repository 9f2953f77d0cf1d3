import { planStages } from '../../../lib/core/evidence/stage-plan.ts'
import { thresholdq } from '../../../lib/core/evidence/fixed-point.ts'
import { operatorCaps } from '../../../lib/core/evidence/reports/aggregator.ts'
import { combine, minEvidence, crashWeight } from '../../../lib/core/rollout/gate/evaluate.ts'
import { absolute, liarBudget, relative, share } from '../../../lib/core/rollout/gate/e-process.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'

/** A good release for which the canaries of colluding operators report failure. */
export interface Collusion {
  readonly operators: number
  readonly colluding: number
  /** How many times as many nodes the first operator has as each other one. */
  readonly first: number
}

export const collusions: readonly Collusion[] = [
  { operators: 5, colluding: 1, first: 1 },
  { operators: 5, colluding: 2, first: 1 },
  { operators: 5, colluding: 3, first: 1 },
  { operators: 20, colluding: 1, first: 19 },
  { operators: 20, colluding: 2, first: 1 },
  { operators: 20, colluding: 5, first: 1 },
  { operators: 20, colluding: 10, first: 1 },
  { operators: 20, colluding: 11, first: 1 }
]

interface Failure {
  readonly operator: number
  readonly block: number
}

/** Returns the share of runs halted and their median exposure in percent. */
export function runCollusion(
  scenario: Collusion,
  { runs, base }: { readonly runs: number; readonly base: number }
): { readonly halted: number; readonly exposed: number } {
  const exposed = Array.from({ length: runs }, (_, seed) =>
    exposureAtHalt(scenario, base, seed + 1)
  )
    .filter((ppm) => ppm !== null)
    .toSorted((a, b) => a - b)
  const median = exposed[Math.floor((exposed.length - 1) / 2)] ?? 0
  return { halted: exposed.length / runs, exposed: median / 10_000 }
}

/**
 * Runs the standard plan, evaluating after each stage. Returns ppm exposed at the halt, or null.
 */
function exposureAtHalt(
  { operators, colluding, first }: Collusion,
  base: number,
  seed: number
): number | null {
  const policy = compilePlan('standard', { nodes: 20_000 })
  const { gate } = policy
  const random = new SeededRandom(seed)
  const whole = operators - 1 + first
  const draw = (): number => Math.max(0, Math.floor(random.next() * whole) - first + 1)
  const counts = Array.from({ length: operators }, (_, i) => ({
    label: `operator ${String(i).padStart(2, '0')}`,
    canaries: 0,
    canariesFailed: 0,
    baseline: 0,
    baselineFailed: 0
  }))
  const failures: Record<'canaries' | 'baseline', Failure[]> = { canaries: [], baseline: [] }
  const stagePlan = planStages(policy).list
  for (const [block, planned] of stagePlan.entries()) {
    for (const arm of ['canaries', 'baseline'] as const) {
      for (let i = 0; i < (arm === 'canaries' ? planned.maxCanaries : planned.maxBaseline); i++) {
        const operator = draw()
        const count = counts[operator]
        if (count === undefined) continue
        count[arm]++
        const lies = arm === 'canaries' && operator < colluding
        if (!lies && random.next() >= base) continue
        count[`${arm}Failed`]++
        failures[arm].push({ operator, block })
      }
    }
    const caps = operatorCaps(counts, gate.operatorCapPpm)
    const capped = (arm: 'canaries' | 'baseline'): readonly number[] => {
      const left = counts.map(({ label }) => caps.get(label)?.[arm] ?? 0)
      const at = stagePlan.map(() => 0)
      for (const item of failures[arm]) {
        if ((left[item.operator] = (left[item.operator] ?? 0) - 1) >= 0) {
          at[item.block] = (at[item.block] ?? 0) + 1
        }
      }
      return at
    }
    const [x, y] = [capped('canaries'), capped('baseline')]
    const blocks = stagePlan.slice(0, block + 1).map(({ maxCanaries, maxBaseline }, i) => ({
      x: x[i] ?? 0,
      y: y[i] ?? 0,
      nT: maxCanaries,
      nC: maxBaseline
    }))
    const [failed, n] = [blocks.reduce((all, item) => all + item.x, 0), sumOf(counts)]
    const lies = liarBudget(failed, n, gate.liarBudgetPpm)
    const lg = minEvidence(
      relative(blocks, share(gate.rho0, 1_000), lies),
      absolute(failed - lies, n, share(gate.epsilonPpm, 1_000_000))
    )
    const isHalt = combine([{ weight: crashWeight, lg }]) >= thresholdq(1_000_000, gate.alphaPpm)
    if (isHalt) return planned.reachPpm
  }
  return null
}

function sumOf(counts: readonly { readonly canaries: number }[]): number {
  return counts.reduce((all, { canaries }) => all + canaries, 0)
}
