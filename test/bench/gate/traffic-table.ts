/** Runs good and bad releases under modelled traffic in the simulator of `rehearse`. */
import { MINUTE } from '../../../lib/base/units.ts'
import { compilePlan } from '../../../lib/rollout/plan/presets.ts'
import type { Effect } from '../../../lib/sim/failure-model.ts'
import { Simulation } from '../../../lib/sim/simulation.ts'
import { defaultRequestRate } from '../../../lib/sim/traffic-model.ts'
import { badWorkloads, goodWorkloads, isWorkloadName } from '../../../lib/sim/workloads.ts'

export interface TrafficRow {
  /** `traffic/kind/nodes/release`, such as `traffic/bad/20/404`. */
  readonly id: string
  readonly isBad: boolean
  readonly nodes: number
  readonly effect: Effect
  /** The share of nodes that crash whatever they run, in ppm. */
  readonly basePpm: number
}

/** How one run ended: in which stage, with how many nodes exposed, after how many minutes. */
export type TrafficRun = readonly [ending: string, stage: number, exposed: number, minutes: number]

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

export const trafficRows: readonly TrafficRow[] = [5, 20, 200].flatMap((nodes) => {
  const rows = (kind: string, releases: readonly Release[], basePpm: number) =>
    releases.map(([name, effect]) => {
      const id = `traffic/${kind}/${nodes}/${name}`
      return { id, isBad: kind === 'bad', nodes, effect, basePpm }
    })
  return [
    ...rows('bad', badReleases, 0),
    ...rows('good', goodReleases, 0),
    ...rows('crashes', goodReleases, crashPpm)
  ]
})

export function runTrafficRow({ nodes, effect, basePpm }: TrafficRow, seed: number): TrafficRun {
  const policy = compilePlan('auto', { nodes })
  const options = { seed, nodes, policy, effect, basePpm, requestRate: defaultRequestRate }
  const { ending, stage, exposed, endedMs } = new Simulation(options).run()
  return [ending, stage, exposed, Math.round(endedMs / MINUTE)]
}

export const trafficHeading = [
  'modelled traffic, plan auto; stage, nodes exposed and minutes are medians of the expected ending',
  '| kind | nodes | release | runs | halted % | neither % | stage | exposed | minutes |',
  '| --- | ---: | --- | ---: | ---: | ---: | ---: | ---: | ---: |'
].join('\n')

/** A row of the table, and whether it meets its target. */
export function summarizeTraffic(
  row: TrafficRow,
  runs: readonly TrafficRun[]
): { readonly line: string; readonly isMet: boolean } {
  const endedAs = (ending: string) => runs.filter((run) => run[0] === ending)
  const [halted, completed] = [endedAs('halted'), endedAs('completed')]
  const percent = (count: number): number => Number(((100 * count) / runs.length).toFixed(1))
  const expected = row.isBad ? halted : completed
  const [stage = 0, exposed = 0, minutes = 0] = ([1, 2, 3] as const).map(
    (field) => expected.map((run) => run[field]).toSorted((a, b) => a - b)[expected.length >> 1]
  )
  const others = percent(runs.length - halted.length - completed.length)
  const cells = [runs.length, percent(halted.length), others, stage, exposed, minutes]
  const isFirstStage = compilePlan('auto', row).plan.small
    ? exposed <= Math.ceil(row.nodes / 20)
    : stage === 1
  // A late regression begins only after the first stage has passed.
  const isEarly = isFirstStage || row.id.endsWith('/late-errors')
  return {
    line: `| ${[...row.id.split('/').slice(1), ...cells].join(' | ')} |`,
    isMet: row.isBad
      ? halted.length >= 0.95 * runs.length && isEarly
      : halted.length <= runs.length / 100
  }
}
