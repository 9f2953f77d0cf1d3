/** Tests how long a good release takes under the default plan, as `rehearse` simulates it. */
import test from 'brittle'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { Simulation } from '../../../../lib/publisher/sim/simulation.ts'

const targets = [
  { requestRate: 0, nodes: 3, minutes: 25, runs: 5 },
  { requestRate: 0, nodes: 10, minutes: 35, runs: 5 },
  { requestRate: 0, nodes: 50, minutes: 60, runs: 1 },
  { requestRate: 0, nodes: 60, minutes: 105, runs: 1 },
  { requestRate: 0, nodes: 200, minutes: 105, runs: 1 },
  { requestRate: 0.02, nodes: 3, minutes: 25, runs: 5 },
  { requestRate: 1, nodes: 3, minutes: 20, runs: 5 },
  { requestRate: 1, nodes: 10, minutes: 30, runs: 5 },
  { requestRate: 10, nodes: 10, minutes: 15, runs: 5 },
  { requestRate: 10, nodes: 60, minutes: 35, runs: 1 }
]

for (const { requestRate, nodes, minutes, runs } of targets) {
  test(`${nodes} nodes with ${requestRate} requests a second take ${minutes} minutes`, (t) => {
    const policy = compilePlan('auto', { nodes })
    const options = { nodes, policy, requestRate, basePpm: 0, effect: { tag: 'none' } } as const
    const results = Array.from({ length: runs }, (_, i) =>
      new Simulation({ ...options, seed: i + 1 }).run()
    )
    t.ok(results.every(({ ending, upgraded }) => ending === 'completed' && upgraded === nodes))
    const times = results.map(({ endedMs }) => endedMs / MINUTE).toSorted((a, b) => a - b)
    t.ok((times[runs >> 1] ?? Infinity) <= minutes, `the median of ${times.join(', ')}`)
  })
}
