import { compilePlan, type Preset } from '../../../lib/core/rollout/plan/presets.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import { FixedThreshold, MannWhitney, RepeatedZ, Upswell } from './analyses.ts'
import { simulateRollout, type CanaryAnalysis, type RolloutResult, type Rates } from './model.ts'

/** One benchmark scenario: a fleet size, failure rates and the analyses to compare. */
export interface GateScenario {
  /** `table/nodes/description`, such as `good/3000/1%`. */
  readonly id: string
  readonly nodes: number
  /** By default `short`, or `standard` from 2,000 nodes. */
  readonly preset?: Preset
  readonly rates: Rates
  readonly judges: readonly AnalysisName[]
}

/** Run counts for one analysis, and the median percentage of nodes exposed. */
export interface Outcome {
  readonly halted: number
  readonly stalled: number
  readonly exposed: number
}

const analyses = {
  upswell: (policy: Policy): CanaryAnalysis => new Upswell(policy),
  'fixed 2 %': ({ plan }: Policy): CanaryAnalysis => new FixedThreshold(0.02, plan.nodes),
  'fixed 10 %': ({ plan }: Policy): CanaryAnalysis => new FixedThreshold(0.1, plan.nodes),
  'repeated z': (): CanaryAnalysis => new RepeatedZ(),
  'Mann-Whitney': (): CanaryAnalysis => new MannWhitney()
} as const
export type AnalysisName = keyof typeof analyses
export const allAnalyses = Object.keys(analyses) as readonly AnalysisName[]
const ours: readonly AnalysisName[] = ['upswell']

const bases = [0.001, 0.01, 0.05]
const fleets = [2_000, 3_000, 20_000, 1_000_000]
/** Fleet sizes that use the `short` plan. */
const smaller = [60, 100, 150, 200, 500, 1_000, 1_900]
/** Below 200 nodes, `auto` has other steps than `short`. Its rows are named like `bad/60-auto/`. */
const plans = [
  ...[60, 100, 150].map((nodes) => ({ name: `${nodes}-auto`, nodes, preset: 'auto' as const })),
  ...[...smaller, ...fleets].map((nodes) => ({ name: String(nodes), nodes }))
]

const badReleases: readonly (readonly [string, Rates])[] = [
  ['5x at 1%', { base: 0.01, fresh: 0.05 }],
  ['20x at 0.1%', { base: 0.001, fresh: 0.02 }],
  ['20x at 1%', { base: 0.01, fresh: 0.2 }],
  ['5x at 5%', { base: 0.05, fresh: 0.25 }],
  ['2x at 5%', { base: 0.05, fresh: 0.1 }],
  ['2x at 1%', { base: 0.01, fresh: 0.02 }],
  ['crash', { base: 0.01, fresh: 1 }]
]

/** Base failure rate, extra failures caused by restarts, and share of false reporters. */
const troubles: readonly (readonly [number, number, number])[] = [
  [0.001, 0.003, 0],
  [0.001, 0.005, 0],
  [0.01, 0.005, 0],
  [0.01, 0.01, 0],
  [0.01, 0.02, 0],
  [0.05, 0.01, 0],
  [0.01, 0, 0.005],
  [0.01, 0, 0.01]
]

const percent = (share: number) => `${Number((share * 100).toFixed(2))}%`

export const cells: readonly GateScenario[] = [
  ...plans.flatMap(({ name, ...plan }) =>
    bases.map((base) => ({
      id: `good/${name}/${percent(base)}`,
      ...plan,
      rates: { base, fresh: base },
      judges: allAnalyses
    }))
  ),
  ...plans.flatMap(({ name, ...plan }) =>
    badReleases.map(([what, rates]) => ({
      id: `bad/${name}/${what}`,
      ...plan,
      rates,
      judges: allAnalyses
    }))
  ),
  ...[3_000, 1_000_000].flatMap((nodes) =>
    troubles.map(([base, more, liars]) => ({
      id: `trouble/${nodes}/${percent(base)} +${percent(more)}, ${percent(liars)} lie`,
      nodes,
      rates: { base, fresh: base + more, liars },
      judges: ours
    }))
  ),
  // When controls restart too, both arms fail equally often.
  ...[3_000, 1_000_000].map((nodes) => ({
    id: `trouble/${nodes}/1% +2%, controls restart`,
    nodes,
    rates: { base: 0.03, fresh: 0.03 },
    judges: ours
  }))
]

/** Runs a scenario under each analysis with the same seeds. */
export function runGateScenario(
  cell: GateScenario,
  runs: number
): Readonly<Record<string, Outcome>> {
  const { nodes, preset = nodes < 2_000 ? 'short' : 'standard' } = cell
  const policy = compilePlan(preset, { nodes })
  return Object.fromEntries(
    cell.judges.map((name) => {
      const results = Array.from({ length: runs }, (_, seed) =>
        simulateRollout(policy, cell.rates, analyses[name](policy), new SeededRandom(seed + 1))
      )
      return [name, outcomeOf(results)]
    })
  )
}

function outcomeOf(results: readonly RolloutResult[]): Outcome {
  const count = (ending: RolloutResult['ending']) =>
    results.filter((run) => run.ending === ending).length
  const exposed = results
    .filter(({ ending }) => ending !== 'completed')
    .map(({ exposedPpm }) => exposedPpm)
    .toSorted((a, b) => a - b)
  return {
    halted: count('halted'),
    stalled: count('stalled'),
    exposed: (exposed[Math.floor((exposed.length - 1) / 2)] ?? 0) / 10_000
  }
}
