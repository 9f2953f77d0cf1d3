/** Runs good and bad releases under modelled traffic and checks their targets. */
import { MINUTE } from '../../../lib/core/base/units.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { workloadOf, type Effect } from '../../../lib/publisher/sim/failure-model.ts'
import { Simulation } from '../../../lib/publisher/sim/simulation.ts'
import { defaultRequestRate } from '../../../lib/publisher/sim/traffic-model.ts'
import {
  badWorkloads,
  goodWorkloads,
  isWorkloadName
} from '../../../lib/publisher/sim/workloads.ts'
import { modelRollout, type TrafficRun } from './traffic.ts'

export interface TrafficRow {
  /** `method/kind/nodes/release`, such as `traffic/bad/20/404`. */
  readonly id: string
  /** `crashes` is a good release on nodes of which 1 % crash whatever they run. */
  readonly kind: 'bad' | 'good' | 'crashes'
  readonly nodes: number
  readonly effect: Effect
  /** A few runs in the full simulator, which check the fast model and have no target. */
  readonly isSpotCheck: boolean
}

type Release = readonly [name: string, effect: Effect]

const named = (workloads: object): readonly Release[] =>
  Object.keys(workloads).flatMap((name) =>
    isWorkloadName(name) ? [[name, { tag: 'workload', name }] as const] : []
  )

const badReleases: readonly Release[] = [
  ['errors=5x', { tag: 'errors', times: 5 }],
  ['latency=3x', { tag: 'latency', percent: 200 }],
  ['latency=2x', { tag: 'latency', percent: 100 }],
  ...named(badWorkloads)
]
const goodReleases: readonly Release[] = [['none', { tag: 'none' }], ...named(goodWorkloads)]
const crashPpm = 10_000
const runsPerSpotCheck = 50

export const trafficRows: readonly TrafficRow[] = [false, true].flatMap((isSpotCheck) =>
  [5, 20, 60, 100, 200].flatMap((nodes) => {
    const rows = (kind: TrafficRow['kind'], releases: readonly Release[]): readonly TrafficRow[] =>
      releases.map(([name, effect]) => {
        const id = `${isSpotCheck ? 'simulated' : 'traffic'}/${kind}/${nodes}/${name}`
        return { id, kind, nodes, effect, isSpotCheck }
      })
    if (isSpotCheck) return [...rows('bad', badReleases), ...rows('crashes', goodReleases.slice(1))]
    return [
      // A late regression begins after the first stage, and tests the rules of the fleet.
      ...rows(
        'bad',
        badReleases.filter(([name]) => name !== 'late-errors')
      ),
      ...rows('good', goodReleases),
      ...rows('crashes', goodReleases.slice(0, 1))
    ]
  })
)

export function runsOf({ isSpotCheck }: TrafficRow, runs: number): number {
  return isSpotCheck ? Math.ceil(runs / runsPerSpotCheck) : runs
}

/**
 * The fast model errs against the product: one failed node halts a good release, and a bad one needs
 * as many as the rule for the whole fleet. Crashes need the full simulator.
 */
export function runTrafficRow(
  row: TrafficRow,
  seed: number,
  requestRate = defaultRequestRate
): TrafficRun {
  const { kind, nodes, effect } = row
  const policy = compilePlan('auto', { nodes })
  if (kind !== 'crashes' && !row.isSpotCheck) {
    const failuresToHalt = kind === 'good' || policy.plan.small ? 1 : 1 + Math.ceil(nodes / 100)
    return modelRollout(policy, workloadOf(effect), { seed, failuresToHalt, requestRate })
  }
  const basePpm = kind === 'crashes' ? crashPpm : 0
  const options = { seed, nodes, policy, effect, basePpm, requestRate }
  const { ending, stage, exposed, endedMs } = new Simulation(options).run()
  return { ending, stage, exposed, minutes: Math.round(endedMs / MINUTE), rolledBack: null }
}

export const trafficHeading = [
  'modelled traffic, plan auto; stage, exposed nodes and minutes are medians of the expected ending',
  '| row | runs | halted % | stalled % | stage | exposed | minutes | nodes rolled back % |',
  '| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: |'
].join('\n')

/** A row of the table, and whether it meets its target. */
export function summarizeTraffic(
  row: TrafficRow,
  runs: readonly TrafficRun[]
): { readonly line: string; readonly isMet: boolean } {
  const endedAs = (name: string) => runs.filter(({ ending }) => ending === name)
  const [halted, completed] = [endedAs('halted'), endedAs('completed')]
  const expected = row.kind === 'bad' ? halted : completed
  const [stage = 0, exposed = 0, minutes = 0] = (['stage', 'exposed', 'minutes'] as const).map(
    (field) => expected.map((run) => run[field]).toSorted((a, b) => a - b)[expected.length >> 1]
  )
  const sum = (field: 'exposed' | 'rolledBack'): number =>
    runs.reduce((total, run) => total + (run[field] ?? NaN), 0)
  const stalled = runs.length - halted.length - completed.length
  const shares = [halted.length, stalled].map((count) => percent(count, runs.length))
  const rolledBack = percent(sum('rolledBack'), sum('exposed'))
  const cells = [row.id, runs.length, ...shares, stage, exposed, minutes, rolledBack]
  const isMet =
    row.kind === 'bad'
      ? halted.length >= 0.95 * runs.length && stage === 1
      : halted.length <= runs.length / 100
  return { line: `| ${cells.join(' | ')} |`, isMet: isMet || row.isSpotCheck }
}

function percent(count: number, total: number): string {
  return Number.isNaN(count) ? '' : String(Number(((100 * count) / total).toFixed(1)))
}
