/** A fix starts on the nodes that a bad release has left broken, and is then tried on a healthy one. */
import test from 'brittle'
import { equal, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import { compilePlan, withFixes } from '../../../lib/core/rollout/plan/presets.ts'
import { precedentOf } from '../../../lib/core/rollout/progress/pace.ts'
import { withOldestVersion } from '../../../lib/publisher/pack/older-nodes.ts'
import { quickPlan, stagesOf } from '../../support/core/rollout/quick-plan.ts'
import { SimulatedFleet } from '../../support/core/rollout/simulated-fleet.ts'

/** Each of `counts` is the number of nodes that are left on another aborted release. */
function brokenFleet(nodes: number, counts: readonly number[], open = false) {
  const fleet = new SimulatedFleet({ nodes, open, shadows: () => 'unable' })
  const plan = compilePlan('auto', { nodes })
  fleet.installFirst(plan, MINUTE)
  const rest = [...fleet.nodes]
  const bad = counts.map((count, index) => {
    const release = fleet.release(2 + index, plan)
    fleet.control(release, { action: 'abort' })
    for (const node of rest.splice(0, count)) node.running = release
    return release
  })
  for (const node of fleet.nodes) node.self = { daemon: '0.31.0' }
  fleet.run(MINUTE)
  return { fleet, bad, broken: fleet.nodes.filter((node) => !rest.includes(node)), healthy: rest }
}

const forNewNodes = (nodes: number): Policy =>
  withOldestVersion(compilePlan('auto', { nodes }), ['0.31.0'])

function countOn(nodes: SimulatedFleet['nodes'], release: Bytes): number {
  return nodes.filter(({ running }) => running !== null && equal(running, release)).length
}

for (const open of [false, true]) {
  test(`one healthy node tries a fix alone after the broken ones, ${open ? 'open' : 'members'}`, (t) => {
    const { fleet, bad, broken, healthy } = brokenFleet(8, [1], open)
    const fix = fleet.release(3, forNewNodes(8), { fixes: bad[0]! })
    fleet.run(3 * HOUR, () => countOn(healthy, fix) > 0)
    t.is(countOn(broken, fix), 1)
    t.ok(precedentOf(fleet.pool, toHex(fix)).isFirstNode, 'it is observed like a first node')
    const startMs = fleet.nowMs
    fleet.run(3 * HOUR, () => countOn(healthy, fix) > 1)
    t.ok(fleet.nowMs - startMs > 2 * MINUTE, 'the next healthy node waits for its result')
    fleet.run(6 * HOUR, () => fleet.running(fix) === 8)
    t.is(fleet.running(fix), 8)
  })
}

test('a release for new nodes only starts on the nodes of every stopped release', (t) => {
  const { fleet, broken, healthy } = brokenFleet(12, [1, 1])
  const fix = fleet.release(4, forNewNodes(12))
  fleet.run(HOUR, () => countOn(healthy, fix) > 0)
  t.ok(broken.every(({ attempts }) => attempts.length === 1))
})

function firstNode(counts: readonly number[]): number {
  const { fleet } = brokenFleet(12, counts)
  const next = fleet.release(3, compilePlan('auto', { nodes: 12 }))
  fleet.run(HOUR, () => fleet.running(next) > 0)
  return fleet.nodes.findIndex((node) => countOn([node], next) === 1)
}

test('a release that older nodes take keeps the drawn order, unless it names what it fixes', (t) => {
  const drawn = firstNode([0])
  t.ok(drawn > 0, 'the draw does not favour the first node')
  t.is(firstNode([1]), drawn)
})

const staged = (): Policy =>
  withFixes(quickPlan(20, { stages: stagesOf([30, 100], '4m'), shadow: { policy: 'prefer' } }))

for (const [name, plan, nodes] of [
  ['a queue', compilePlan('auto', { nodes: 6 }), 6],
  ['stages', staged(), 20]
] as const) {
  for (const absence of ['off', 'on hold'] as const) {
    test(`a fix in ${name} reaches the healthy nodes while the broken ones are ${absence}`, (t) => {
      const { fleet, bad, broken, healthy } = brokenFleet(nodes, [2])
      for (const node of broken)
        Object.assign(node, absence === 'off' ? { off: true } : { self: { hold: true } })
      const fix = fleet.release(3, plan, { fixes: bad[0]! })
      fleet.run(3 * HOUR, () => countOn(healthy, fix) === healthy.length)
      t.is(countOn(healthy, fix), healthy.length)
    })
  }
}

test('without a shadow run, the stages of a fix have a solo canary among the healthy nodes too', (t) => {
  const { fleet, bad, broken, healthy } = brokenFleet(20, [6])
  const fix = fleet.release(3, staged(), { fixes: bad[0]! })
  fleet.run(3 * HOUR, () => countOn(healthy, fix) > 0)
  t.is(countOn(broken, fix), 6)
  fleet.run(2 * MINUTE)
  t.is(countOn(healthy, fix), 1)
  fleet.run(4 * HOUR, () => fleet.running(fix) === 20)
  t.is(fleet.running(fix), 20)
})
