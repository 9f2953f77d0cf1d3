/** Prints the traffic table of the gate benchmark and checks its targets. */
import { compilePlan, presetFor } from '../../../lib/rollout/plan/presets.ts'
import { noTrafficEffect } from '../../../lib/sim/traffic-model.ts'
import {
  fixedThreshold,
  runTrafficRollout,
  sequentialTest,
  type NodeCheck,
  type TrafficRun
} from './traffic.ts'

const effects = {
  good: noTrafficEffect,
  '5x errors': { errors: 5, latency: 1 },
  '3x latency': { errors: 1, latency: 3 }
}

/** Uses the seeds from `seed` on. Returns the targets that were missed. */
export function printTrafficTable(
  runs: number,
  seed: number,
  print: (line: string) => void
): readonly string[] {
  const missed: string[] = []
  print('\nmodelled traffic: halted % (median exposure at the halt)')
  print(
    '| nodes | release | upswell | fixed, 2 min | fixed, 5 min | nodes rolled back % | runs with a failed node % |'
  )
  print('| ---: | --- | ---: | ---: | ---: | ---: | ---: |')
  for (const nodes of [5, 20, 60, 200]) {
    const policy = compilePlan(presetFor(nodes), { nodes })
    for (const [name, effect] of Object.entries(effects)) {
      const run = (check: NodeCheck) => {
        const results = Array.from({ length: runs }, (_, i) =>
          runTrafficRollout(policy, effect, check, seed + i)
        )
        return summarise(results, policy.plan.small)
      }
      const ours = run(sequentialTest)
      const cells = [ours, run(fixedThreshold(2)), run(fixedThreshold(5))].map(
        ({ halted, exposure }) =>
          name === 'good'
            ? halted
            : `${halted} (${policy.plan.small ? 'node' : 'stage'} ${exposure})`
      )
      print(`| ${[nodes, name, ...cells, ours.rolledBack, ours.failed].join(' | ')} |`)
      const isMet = name === 'good' ? ours.halted <= 1 : ours.halted >= 95 && ours.exposure === 1
      if (!isMet) missed.push(`traffic/${nodes}/${name}: ${cells[0]}`)
    }
  }
  return missed
}

function summarise(results: readonly TrafficRun[], isSmall: boolean) {
  const exposures = results
    .flatMap(({ haltStage, exposed }) =>
      haltStage === null ? [] : [isSmall ? exposed.length : haltStage]
    )
    .toSorted((a, b) => a - b)
  return {
    halted: percentOf(results, ({ haltStage }) => haltStage !== null),
    exposure: exposures[exposures.length >> 1] ?? 0,
    rolledBack: percentOf(
      results.flatMap(({ exposed }) => exposed),
      (node) => node.wasRolledBack
    ),
    failed: percentOf(results, ({ exposed }) => exposed.some((node) => node.hasFailed))
  }
}

function percentOf<T>(items: readonly T[], matches: (item: T) => boolean): number {
  return Number(((100 * items.filter(matches).length) / items.length).toFixed(1))
}
