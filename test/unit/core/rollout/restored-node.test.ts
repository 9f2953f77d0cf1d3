// A node is restored, during a rollout, from a backup made before it.
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { emptyMemory } from '../../../../lib/core/rollout/state/memory.ts'
import {
  SimulatedFleet,
  type SimulatedNode
} from '../../../support/core/rollout/simulated-fleet.ts'

const gate = { checkpoints: ['10s', '20s', '30s', '4h', '1d'], settle: '2s' }
const file = { plan: 'small', prefetch: '1s', shadow: { policy: 'off' }, gate }
const { policy } = readPolicyFile(file, { nodes: 5 })

for (const [when, attempts] of [
  ['before', 0],
  ['during', 1]
] as const) {
  for (const isNextHour of [false, true]) {
    const hour = isNextHour ? 'in the next census hour' : 'in the same census hour'
    test(`a node restored ${when} its turn, ${hour}, delays nobody`, (t) => {
      const fleet = new SimulatedFleet({ nodes: 5 })
      const first = fleet.release(1, policy)
      fleet.installed(first)
      // The backup predates this hour's census, so the node signs that again too.
      const backups = fleet.nodes.map((node) => ({ ...node, attempts: [] }))
      fleet.run(isNextHour ? HOUR - (fleet.nowMs % HOUR) - 10_000 : MINUTE)
      const before = fleet.trustState
      const second = fleet.release(2, policy)
      fleet.run(MINUTE, () => fleet.running(second) === 1)
      fleet.run(12_000)
      const node = fleet.nodes.find((other) => other.attempts.length === attempts)!
      Object.assign(node, backups[node.index])
      // It signs a census for the network before a peer tells it of the release.
      const { trustState } = fleet
      fleet.trustState = before
      for (const _ of ['due', 'signed']) {
        fleet.step(node)
        fleet.nowMs += 2_000
      }
      fleet.trustState = trustState
      fleet.wake()
      fleet.run(10 * MINUTE)
      t.is(fleet.running(second), 5)
      t.alike(
        fleet.nodes.map(({ memory }) => memory.runs[toHex(second)]?.phase),
        Array.from({ length: 5 }, () => 'completed')
      )
    })
  }
}

class FleetWithMetrics extends SimulatedFleet {
  override inputOf(node: SimulatedNode) {
    const input = super.inputOf(node)
    return { ...input, node: { ...input.node, metrics: { before: 1, buckets: [0] } } }
  }
}

test('a canary that lost its journal does not contradict its enrolment', (t) => {
  const fleet = new FleetWithMetrics({ nodes: 3 })
  const withMetric = { ...file, gate: { ...gate, metrics: [{ name: 'queue', bad: 'down' }] } }
  const plan = readPolicyFile(withMetric, { nodes: 3 }).policy
  fleet.installed(fleet.release(1, plan))
  fleet.run(MINUTE)
  const second = fleet.release(2, plan)
  fleet.run(MINUTE, () => fleet.running(second) === 1)
  const node = fleet.nodes.find(({ attempts }) => attempts.length === 1)!
  Object.assign(node, { memory: emptyMemory, ownUpgrade: null })
  fleet.wake()
  fleet.run(10 * MINUTE)
  const own = fleet.pool.reporters(toHex(second)).find(({ hex }) => hex === node.hex)!
  t.alike([own.conflict, own.live.dataMask, own.result.age > 0], [false, 1, true])
})

// It has lost its journal and installed the release as its first, so it knows of no upgrade.
for (const nodes of [1, 3]) {
  for (const afterMs of [2_000, 12_000, 22_000]) {
    test(`a canary of ${nodes} that is reinstalled after ${afterMs} ms ends its turn`, (t) => {
      const fleet = new SimulatedFleet({ nodes })
      const plan = readPolicyFile(file, { nodes }).policy
      const empty = fleet.nodes.map((node) => ({ ...node, attempts: [] }))
      fleet.installed(fleet.release(1, plan))
      fleet.run(MINUTE)
      const second = fleet.release(2, plan)
      fleet.run(MINUTE, () => fleet.running(second) === 1)
      fleet.run(afterMs)
      const node = fleet.nodes.find(({ attempts }) => attempts.length === 1)!
      Object.assign(node, empty[node.index], { running: second })
      const third = fleet.release(3, plan)
      fleet.wake()
      fleet.run(10 * MINUTE)
      t.is(fleet.running(third), nodes, 'the next release is installed')
    })
  }
}
