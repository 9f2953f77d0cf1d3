// Higher tiers upgrade later. A fleet with few or no leaf nodes must still complete.
import test from 'brittle'
import { toHex } from '../../../lib/core/base/bytes.ts'
import { DAY, MINUTE } from '../../../lib/core/base/units.ts'
import { armShares, planStages, noTiers } from '../../../lib/core/evidence/stage-plan.ts'
import { quickPlan, stagesOf } from '../../support/core/rollout/quick-plan.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { SimulatedFleet } from '../../support/core/rollout/simulated-fleet.ts'

function plan(overrides: object = {}) {
  return quickPlan(80, { stages: stagesOf([10, 30, 60, 100], '8m', '16m'), ...overrides })
}

function fleet(lags: readonly (0 | 1 | 2)[], overrides: object = {}) {
  const testFleet = new SimulatedFleet({ nodes: 80, latencyMs: 10_000, lags })
  testFleet.installFirst(plan(), MINUTE)
  const release = testFleet.release(2, plan(overrides))
  const first = new Map<number, number>()
  testFleet.run(2 * DAY, () => {
    for (const { index, memory } of testFleet.nodes) {
      const enrolment = memory.runs[toHex(release)]?.enrolments.find(({ arm }) => arm === 'canary')
      if (enrolment !== undefined && !first.has(index)) first.set(index, enrolment.stage)
    }
    return testFleet.running(release) === 80
  })
  return { done: testFleet.running(release), first }
}

test('arm sizes depend on the tier distribution', (t) => {
  const stagePlan = planStages(compilePlan('short', { nodes: 1_000 }))
  const [one, two] = stagePlan.list
  t.alike(armShares(stagePlan, one!, noTiers), { canariesPpm: 50_000, baselinePpm: 950_000 })
  t.alike(armShares(stagePlan, one!, [0, 7, 0]), { canariesPpm: 0, baselinePpm: 1_000_000 })
  t.alike(armShares(stagePlan, two!, [0, 7, 0]), { canariesPpm: 50_000, baselinePpm: 950_000 })
  t.alike(armShares(stagePlan, two!, [50, 50, 0]), { canariesPpm: 50_000, baselinePpm: 925_000 })
})

test('a fleet of normal nodes only begins one stage later, and completes', (t) => {
  const { done, first } = fleet([1])
  t.is(done, 80)
  t.is(Math.min(...first.values()), 2)
})

test('leaf nodes upgrade first and critical nodes two stages later', (t) => {
  const lags = [0, 1, 0, 2] as const
  const { done, first } = fleet(lags)
  t.is(done, 80)
  const earliest = (lag: number) =>
    Math.min(...[...first].filter(([index]) => lags[index % 4] === lag).map(([, stage]) => stage))
  t.is(earliest(0), 1)
  t.ok(earliest(1) >= 2)
  t.ok(earliest(2) >= 3)
})

test('`order: "random"` ignores tiers', (t) => {
  const { done, first } = fleet([2], { order: 'random' })
  t.is(done, 80)
  t.is(Math.min(...first.values()), 1)
})
