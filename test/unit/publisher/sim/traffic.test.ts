import test from 'brittle'
import { DAY, HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { noPrecedent } from '../../../../lib/core/rollout/analysis/analysis.ts'
import { analysisSettings } from '../../../../lib/core/rollout/plan/analysis-settings.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { AgentAnalysis } from '../../../../lib/publisher/sim/agent-analysis.ts'
import { SimulatedAnalysis } from '../../../../lib/publisher/sim/simulated-analysis.ts'
import { SimulatedMembers } from '../../../../lib/publisher/sim/simulated-members.ts'
import { TrafficModel } from '../../../../lib/publisher/sim/traffic-model.ts'
import { steadyWorkload, type Workload } from '../../../../lib/publisher/sim/workloads.ts'
import { createSimulation, longTimeout } from '../../../support/publisher/simulation.ts'

const base = { seed: 1, nodes: 5, basePpm: 0, requestRate: 10 }
const errors = { tag: 'errors', times: 5 } as const
const planWith = (analysis: object) => readPolicyFile({ analysis }, base).policy

test('errors and latency halt at the first node or stage', longTimeout, (t) => {
  for (const effect of [errors, { tag: 'latency', percent: 200 } as const]) {
    const runs = Array.from({ length: 10 }, (_, i) =>
      createSimulation({ ...base, seed: 1 + i, effect }).run()
    )
    t.ok(runs.every(({ ending, upgraded }) => ending === 'halted' && upgraded === 0))
    t.ok(
      runs.every(({ curve }) => curve.some(({ upgraded }) => upgraded > 0)),
      'it is plotted'
    )
    // On about 2 % of nodes, errors are so rare that five times as many are near the margin.
    t.ok(runs.filter(({ exposed }) => exposed === 1).length >= 9, 'the first node stops it')
  }
  const { ending, stage, upgraded } = createSimulation({
    ...base,
    nodes: 100,
    effect: errors
  }).run()
  t.alike([ending, stage, upgraded], ['halted', 1, 0])
})

test('the analysis stops a bad release in every plan and at every size', longTimeout, (t) => {
  const effect = { tag: 'errors', times: 50 } as const
  const custom = { plan: 'custom', stages: [10, 100].map((share) => ({ share, bake: '1h' })) }
  const plans = [
    ...[1, 2, 3, 50].map((nodes) => ({ nodes, file: { plan: 'small' } })),
    ...[1, 3, 60].flatMap((nodes) => ['urgent', 'fast'].map((plan) => ({ nodes, file: { plan } }))),
    { nodes: 60, file: { plan: 'short' } },
    { nodes: 60, file: custom },
    { nodes: 200, file: { plan: 'standard' } }
  ]
  for (const { nodes, file } of plans) {
    const { policy } = readPolicyFile(file, { nodes })
    const run = createSimulation({ ...base, nodes, policy, effect }).run()
    const name = `${file.plan}, ${nodes} nodes`
    t.alike([run.ending, run.upgraded], ['halted', 0], name)
    t.ok(run.exposed <= (policy.plan.small ? 1 : 0.15 * nodes), `${name}: ${run.exposed} exposed`)
  }
})

test('a plan can require data or turn the analysis off', longTimeout, (t) => {
  const policy = planWith({ policy: 'require' })
  const exposedAt = (requestRate: number) =>
    createSimulation({ ...base, policy, requestRate, limitMs: 3 * HOUR }).run().exposed
  t.is(exposedAt(0), 0)
  t.is(exposedAt(10), 5)
  const off = { ...base, effect: errors, policy: planWith({ policy: 'off' }) }
  t.is(createSimulation(off).run().ending, 'completed')
})

const withOutage: Workload = (serving) => {
  const isDown = Math.abs(serving.sinceUpgradeMs - 30 * MINUTE) < 3 * MINUTE
  return steadyWorkload(serving).map((route) => (isDown ? { ...route, failing: 1 } : route))
}

test('an outage after the rollout restarts one node', longTimeout, (t) => {
  const settings = analysisSettings(planWith({}))
  const members = new SimulatedMembers()
  const nodes = Array.from({ length: 8 }, (_, index) => {
    const model = new SimulatedAnalysis(new TrafficModel(1, index, 10), withOutage, settings)
    return new AgentAnalysis(model, () => noPrecedent, members)
  })
  for (const node of nodes) node.begin(DAY)
  const states: (string | null)[] = []
  for (let nowMs = DAY; nowMs < DAY + HOUR; nowMs += 2 * SECOND)
    states.push(...nodes.map((node) => node.advance(nowMs)))
  const count = (state: string): number => states.filter((one) => one === state).length
  t.alike([count('passed'), count('regressed'), count('outage'), count('retrying')], [8, 1, 1, 1])
})

test('a rehearsal reports the halt that follows the last failure', longTimeout, (t) => {
  const effect = { tag: 'workload', name: 'late-errors' } as const
  const policy = planWith({})
  // In these runs, all nodes end their analysis within seconds of each other.
  for (const seed of [100_015, 100_018, 100_021, 100_068]) {
    const { ending, upgraded } = createSimulation({ ...base, seed, policy, effect }).run()
    t.alike([ending, upgraded], ['halted', 0], `seed ${seed}`)
  }
})

test('a rehearsal completes a good release whose canaries meet an outage', longTimeout, (t) => {
  // In the first run they wait for a tester. In the second they ask, since the old version is no better.
  for (const [name, nodes, seed] of [
    ['cold-errors', 60, 100_013],
    ['fix-route', 100, 100_017]
  ] as const) {
    const { policy } = readPolicyFile({}, { nodes })
    const effect = { tag: 'workload', name } as const
    const run = createSimulation({ seed, nodes, policy, effect, requestRate: 10 }).run()
    t.is(run.ending, 'completed', name)
  }
})
