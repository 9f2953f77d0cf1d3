// A node returning from a long absence does not report at first. Short downtime is exempt.
import test from 'brittle'
import { toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import { longTimeout } from '../../support/publisher/simulation.ts'
import { SimulatedFleet, type SimulatedNode } from '../../support/core/rollout/simulated-fleet.ts'
import { fiveMinutePlan } from '../../support/core/rollout/quick-plan.ts'

function fleet(nodes: number): SimulatedFleet {
  const testFleet = new SimulatedFleet({ nodes, latencyMs: 10_000 })
  testFleet.installFirst(fiveMinutePlan(nodes), MINUTE)
  return testFleet
}

/** Simulates `forMs` of downtime for all nodes except those matching `stays`. */
function goOffline(
  testFleet: SimulatedFleet,
  forMs: number,
  stays: (node: SimulatedNode) => boolean = () => false
) {
  testFleet.nowMs += forMs
  for (const node of testFleet.nodes) {
    const { census } = node.memory
    if (census === null || !stays(node)) continue
    const interval = Math.floor(testFleet.nowMs / HOUR)
    node.memory = { ...node.memory, census: { ...census, interval } }
  }
  testFleet.wake()
}

const isUp = ({ index }: SimulatedNode) => index % 2 === 0

/** When each node enrolled first, in ms after `sinceMs`. */
function enrolled({ published }: SimulatedFleet, sinceMs: number): ReadonlyMap<number, number> {
  const out = new Map<number, number>()
  for (const { atMs, node, draft } of published) {
    if (draft.body.tag === 'enrol' && !out.has(node)) out.set(node, atMs - sinceMs)
  }
  return out
}

const isCompleted =
  ({ nodes }: SimulatedFleet, release: Bytes) =>
  () =>
    nodes.every(({ memory }) => memory.runs[toHex(release)]?.phase === 'completed')

test('S45 after nine days offline a node reports only after two censuses', longTimeout, (t) => {
  const host = fleet(80)
  goOffline(host, 9 * DAY, isUp)
  const sinceMs = host.nowMs
  const release = host.release(2, fiveMinutePlan(80))
  const quietMs = 2 * HOUR - (sinceMs % HOUR)
  host.run(quietMs - 1)
  const first = [...enrolled(host, sinceMs).keys()]
  t.ok(first.length > 10, `${first.length} nodes that stayed online report at once`)
  t.ok(first.every((index) => index % 2 === 0))
  const waiting = host.nodes.flatMap(({ decision }) => decision?.conditions ?? [])
  t.ok(
    waiting.some(({ ok, text }) => ok === false && text.startsWith('offline for more than a week'))
  )
  // The absence survives a daemon restart.
  for (const node of host.nodes) node.memory = JSON.parse(JSON.stringify(node.memory))
  host.run(12 * HOUR, isCompleted(host, release))
  t.ok(isCompleted(host, release)(), 'the rollout completes')
  const later = [...enrolled(host, sinceMs)].filter(([index]) => index % 2 === 1)
  t.ok(later.length > 0, `${later.length} returning nodes report later`)
  t.ok(later.every(([, afterMs]) => afterMs >= quietMs))
})

test('S45 nights, weekends and a first start do not count as absence', longTimeout, (t) => {
  for (const hours of [0, 14, 6 * 24]) {
    const host = fleet(60)
    goOffline(host, hours * HOUR)
    const sinceMs = host.nowMs
    const release = host.release(2, fiveMinutePlan(60))
    host.run(HOUR, isCompleted(host, release))
    t.ok(isCompleted(host, release)(), `${hours} hours: over after ${host.nowMs - sinceMs} ms`)
  }
})

test('S45 a fleet that was offline for a month still completes a rollout', longTimeout, (t) => {
  const host = fleet(60)
  goOffline(host, 30 * DAY)
  const release = host.release(2, fiveMinutePlan(60))
  const sinceMs = host.nowMs
  host.run(12 * HOUR, isCompleted(host, release))
  t.ok(isCompleted(host, release)())
  t.ok(Math.min(...enrolled(host, sinceMs).values()) > HOUR)
  const next = host.release(3, fiveMinutePlan(60))
  host.run(12 * HOUR, () => host.running(next) > 0)
  goOffline(host, 30 * DAY)
  host.run(12 * HOUR, isCompleted(host, next))
  t.ok(isCompleted(host, next)(), 'also after an outage during a stage')
})

test('S45 in a small fleet a returning node reports immediately', (t) => {
  const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })
  const testFleet = new SimulatedFleet({ nodes: 1 })
  testFleet.installFirst(policy, MINUTE)
  goOffline(testFleet, 300 * DAY)
  const release = testFleet.release(2, policy)
  testFleet.run(HOUR)
  t.is(testFleet.running(release), 1)
  t.is(enrolled(testFleet, 0).size, 1)
})
