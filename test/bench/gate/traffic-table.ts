/** Prints the traffic tables of the gate benchmark and checks their targets. */
import type { Policy } from '../../../lib/records/authority/policy.ts'
import type { Effect } from '../../../lib/sim/failure-model.ts'
import { defaultRequestRate, noTrafficEffect } from '../../../lib/sim/traffic-model.ts'
import type { TrafficEffect } from '../../../lib/sim/traffic-model.ts'
import { createSimulation, planFor } from '../../support/sim/simulation.ts'
import { fixedThreshold, runTrafficRollout, sequentialTest } from './traffic.ts'

const sizes = [5, 20, 60, 200]
const fixedChecks = [fixedThreshold(2), fixedThreshold(5)]

interface BadRelease {
  readonly name: string
  readonly effect: Effect
  readonly traffic: TrafficEffect
}

const badReleases: readonly BadRelease[] = [
  { name: '5x errors', effect: { tag: 'errors', times: 5 }, traffic: { errors: 5, latency: 1 } },
  {
    name: '3x latency',
    effect: { tag: 'latency', percent: 200 },
    traffic: { errors: 1, latency: 3 }
  }
]

interface Row {
  readonly cells: readonly (string | number)[]
  readonly isMet: boolean
}

/** Uses the seeds from `seed` on. Returns the targets that were missed. */
export function printTrafficTable(
  runs: number,
  seed: number,
  print: (line: string) => void
): readonly string[] {
  const seeds = Array.from({ length: runs }, (_, i) => seed + i)
  const missed: string[] = []
  const printRow = ({ cells, isMet }: Row): void => {
    const line = `| ${cells.join(' | ')} |`
    print(line)
    if (!isMet) missed.push(`traffic ${line}`)
  }
  print('\nmodelled traffic, good releases, in %')
  print('| nodes | blamed by any node | nodes that retried | fixed, 2 min | fixed, 5 min |')
  print('| ---: | ---: | ---: | ---: | ---: |')
  for (const nodes of sizes) printRow(goodRow(planFor(nodes), seeds))
  print('\nmodelled traffic, bad releases: halted %, and medians at the halt')
  print('| nodes | release | halted | stage | nodes | minutes | fixed, 2 min | fixed, 5 min |')
  print('| ---: | --- | ---: | ---: | ---: | ---: | ---: | ---: |')
  for (const nodes of sizes) {
    for (const release of badReleases) printRow(badRow(planFor(nodes), release, seeds))
  }
  return missed
}

/**
 * A full simulation of a good release takes up to a second. No rule halts without a failed node, so
 * the runs in which any node blames the release are an upper bound on the halts.
 */
function goodRow(policy: Policy, seeds: readonly number[]): Row {
  const runs = seeds.map(
    (seed) => runTrafficRollout(policy, noTrafficEffect, sequentialTest, seed).exposed
  )
  const blamed = percentOf(runs, (nodes) => nodes.some(({ hasFailed }) => hasFailed))
  const retried = percentOf(runs.flat(), ({ wasRolledBack }) => wasRolledBack)
  return {
    cells: [policy.plan.nodes, blamed, retried, ...fixedHalts(policy, noTrafficEffect, seeds)],
    isMet: blamed <= 1
  }
}

/** Runs the simulator of `rehearse`, in which every node calls the production `decide`. */
function badRow(policy: Policy, release: BadRelease, seeds: readonly number[]): Row {
  const { nodes, small } = policy.plan
  const options = { nodes, basePpm: 0, requestRate: defaultRequestRate, effect: release.effect }
  const halts = seeds.flatMap((seed) => {
    const { ending, stage, exposed, endedMs } = createSimulation({ ...options, seed }).run()
    return ending === 'halted' ? [{ stage, exposed, minutes: Math.round(endedMs / 60_000) }] : []
  })
  const halted = percent(halts.length, seeds.length)
  const [stage = 0, exposed = 0, minutes = 0] = (['stage', 'exposed', 'minutes'] as const).map(
    (key) => halts.map((halt) => halt[key]).toSorted((a, b) => a - b)[halts.length >> 1]
  )
  const fixed = fixedHalts(policy, release.traffic, seeds)
  return {
    cells: [nodes, release.name, halted, stage, exposed, minutes, ...fixed],
    isMet: halted >= 95 && (small ? exposed : stage) === 1
  }
}

function fixedHalts(policy: Policy, effect: TrafficEffect, seeds: readonly number[]): number[] {
  return fixedChecks.map((check) =>
    percentOf(seeds, (seed) => runTrafficRollout(policy, effect, check, seed).haltStage !== null)
  )
}

function percentOf<T>(items: readonly T[], matches: (item: T) => boolean): number {
  return percent(items.filter(matches).length, items.length)
}

function percent(count: number, total: number): number {
  return Number(((100 * count) / total).toFixed(1))
}
