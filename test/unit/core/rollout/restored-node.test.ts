// A node is restored, during a rollout, from a backup made before it.
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'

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
