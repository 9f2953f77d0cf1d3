// Tests the timing and content of a node's census report.
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { takeCensus } from '../../../../lib/core/rollout/reporting/census.ts'
import { NextWakeup, type DecideInput } from '../../../../lib/core/rollout/state/input.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'

const runCensus = (input: DecideInput) =>
  takeCensus(input, null, { wakeup: new NextWakeup(input.nowMs), newest: null })

test('when the fleet size is unknown, nodes with the lowest tickets report first', (t) => {
  const fleet = new SimulatedFleet({ nodes: 2_000 })
  const delays = fleet.nodes.map((node) => {
    const { memory } = runCensus(fleet.inputOf(node))
    return memory!.dueMs - fleet.nowMs
  })
  t.ok(delays.every((delayMs) => delayMs >= 0 && delayMs <= MINUTE))
  const early = (share: number): number => delays.filter((ms) => ms < share * MINUTE).length
  // The count doubles every twentieth of the minute, so half report in the last one.
  t.ok(early(0.5) < 20, `${early(0.5)} of 2,000 in the first half`)
  t.ok(early(0.95) > 800 && early(0.95) < 1_200, `${early(0.95)} before the last twentieth`)
})

const censusCounts = (nodes: number): readonly number[] => {
  const policy = compilePlan('standard', { nodes })
  const fleet = new SimulatedFleet({ nodes: 30 })
  fleet.installFirst(policy, 2 * MINUTE)
  for (const node of fleet.nodes) node.off = true
  fleet.nowMs += 5 * HOUR
  for (const node of fleet.nodes) {
    node.off = false
    fleet.step(node)
  }
  return [0, 1, 2].map(() => {
    const before = fleet.published.length
    fleet.wake()
    fleet.run(HOUR - (fleet.nowMs % HOUR))
    return fleet.published.slice(before).filter(({ draft }) => draft.body.tag === 'census').length
  })
}

test('S45 returning nodes skip two censuses, except in a small fleet', (t) => {
  const [small = 0] = censusCounts(900)
  t.is(small, 30, 'all are counted as soon as they are back')
  const [now, next, later = 0] = censusCounts(1_100)
  t.alike([now, next], [0, 0])
  t.ok(later > 20, `${later} of 30 in the third`)
})

test('a census reports whether the node can migrate its state to the release', (t) => {
  const plan = compilePlan('small', { nodes: 3 })
  const requires = { ...plan.targeting.requires, schemas: [3, 5] }
  const fleet = new SimulatedFleet({ nodes: 3 })
  fleet.installFirst(plan, MINUTE)
  const id = fleet.release(2, { ...plan, targeting: { ...plan.targeting, requires } })
  const [node] = fleet.nodes
  const reportFor = (schema: number | null): readonly unknown[] => {
    const base = fleet.inputOf(node!)
    const input = { ...base, node: { ...base.node, schema } }
    const due = fleet.decide(input).memory
    const decision = fleet.decide({ ...input, nowMs: base.nowMs + 2 * MINUTE, memory: due })
    const migratable = decision.evidence.flatMap(({ body }) =>
      body.tag === 'census' ? [body.census.migratable] : []
    )
    const line = decision.conditions.find((condition) => condition.id === 'requirements')
    return [...migratable, line?.ok]
  }
  t.ok(fleet.pool.rollout(toHex(id)) !== null)
  t.alike(
    [3, 5, 6, null].map(reportFor),
    [3, 5, 6, null].map(() => [true, true])
  )
  t.alike(
    [2, 4].map(reportFor),
    [2, 4].map(() => [false, false]),
    'unsupported schemas fail the requirements'
  )
})
