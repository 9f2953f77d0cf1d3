// A node returning from a long absence does not report at first. Short downtime is exempt.
import test from 'brittle'
import { toHex, type Bytes } from '../../../lib/base/bytes.ts'
import { DAY, HOUR, MINUTE } from '../../../lib/base/units.ts'
import { readPolicyFile } from '../../../lib/rollout/plan/read-policy-file.ts'
import { longTimeout } from '../../support/sim/simulation.ts'
import { fiveMinutePlan } from './quick-plan.ts'
import { TestFleet, type TestFleetNode } from '../../support/rollout/test-fleet.ts'

function fleet(nodes: number): TestFleet {
  const world = new TestFleet({ nodes, latencyMs: 10_000 })
  world.installed(world.release(1, fiveMinutePlan(nodes)))
  world.run(MINUTE)
  return world
}

/** Simulates `forMs` of downtime for all nodes except those matching `stays`. */
function goOffline(
  world: TestFleet,
  forMs: number,
  stays: (node: TestFleetNode) => boolean = () => false
) {
  world.nowMs += forMs
  for (const node of world.nodes) {
    const { census } = node.memory
    if (census === null || !stays(node)) continue
    const interval = Math.floor(world.nowMs / HOUR)
    node.memory = { ...node.memory, census: { ...census, interval } }
  }
  world.wake()
}

const isUp = ({ index }: TestFleetNode) => index % 2 === 0

/** When each node enrolled first, in ms after `sinceMs`. */
function enrolled({ published }: TestFleet, sinceMs: number): ReadonlyMap<number, number> {
  const out = new Map<number, number>()
  for (const { atMs, node, draft } of published) {
    if (draft.body.tag === 'enrol' && !out.has(node)) out.set(node, atMs - sinceMs)
  }
  return out
}

const isCompleted =
  ({ nodes }: TestFleet, release: Bytes) =>
  () =>
    nodes.every(({ memory }) => memory.runs[toHex(release)]?.phase === 'completed')

test('S45 after nine days offline a node reports only after two censuses', longTimeout, (t) => {
  const world = fleet(80)
  goOffline(world, 9 * DAY, isUp)
  const sinceMs = world.nowMs
  const release = world.release(2, fiveMinutePlan(80))
  const quietMs = 2 * HOUR - (sinceMs % HOUR)
  world.run(quietMs - 1)
  const first = [...enrolled(world, sinceMs).keys()]
  t.ok(first.length > 10, `${first.length} nodes that stayed online report at once`)
  t.ok(first.every((index) => index % 2 === 0))
  const waiting = world.nodes.flatMap(({ decision }) => decision?.conditions ?? [])
  t.ok(
    waiting.some(({ ok, text }) => ok === false && text.startsWith('offline for more than a week'))
  )
  // The absence survives a daemon restart.
  for (const node of world.nodes) node.memory = JSON.parse(JSON.stringify(node.memory))
  world.run(12 * HOUR, isCompleted(world, release))
  t.ok(isCompleted(world, release)(), 'the rollout completes')
  const later = [...enrolled(world, sinceMs)].filter(([index]) => index % 2 === 1)
  t.ok(later.length > 0, `${later.length} returning nodes report later`)
  t.ok(later.every(([, afterMs]) => afterMs >= quietMs))
})

test('S45 nights, weekends and a first start do not count as absence', longTimeout, (t) => {
  for (const hours of [0, 14, 6 * 24]) {
    const world = fleet(60)
    goOffline(world, hours * HOUR)
    const sinceMs = world.nowMs
    const release = world.release(2, fiveMinutePlan(60))
    world.run(HOUR, isCompleted(world, release))
    t.ok(isCompleted(world, release)(), `${hours} hours: over after ${world.nowMs - sinceMs} ms`)
  }
})

test('S45 a fleet that was offline for a month still completes a rollout', longTimeout, (t) => {
  const world = fleet(60)
  goOffline(world, 30 * DAY)
  const release = world.release(2, fiveMinutePlan(60))
  const sinceMs = world.nowMs
  world.run(12 * HOUR, isCompleted(world, release))
  t.ok(isCompleted(world, release)())
  t.ok(Math.min(...enrolled(world, sinceMs).values()) > HOUR)
  const next = world.release(3, fiveMinutePlan(60))
  world.run(12 * HOUR, () => world.running(next) > 0)
  goOffline(world, 30 * DAY)
  world.run(12 * HOUR, isCompleted(world, next))
  t.ok(isCompleted(world, next)(), 'also after an outage during a stage')
})

test('S45 in a small fleet a returning node reports immediately', (t) => {
  const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })
  const world = new TestFleet({ nodes: 1 })
  world.installed(world.release(1, policy))
  world.run(MINUTE)
  goOffline(world, 300 * DAY)
  const release = world.release(2, policy)
  world.run(HOUR)
  t.is(world.running(release), 1)
  t.is(enrolled(world, 0).size, 1)
})
