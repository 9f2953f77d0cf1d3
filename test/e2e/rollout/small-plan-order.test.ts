// The small plan starts with exactly one node, even with slow downloads or an outdated census.
import test from 'brittle'
import type { Bytes } from '../../../lib/core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import { SimulatedFleet } from '../../support/core/rollout/simulated-fleet.ts'

/** The small plan with minutes shortened to seconds. */
function quickPlan(nodes: number): Policy {
  const gate = { settle: '1s', checkpoints: ['1s', '3s', '6s', '12s', '24s'] }
  return readPolicyFile({ plan: 'small', shadow: { policy: 'off' }, gate }, { nodes }).policy
}

/** The nodes that would upgrade now if the release were staged. */
function wouldUpgrade(fleet: SimulatedFleet, release: Bytes): readonly number[] {
  return fleet.nodes.flatMap((node) => {
    const input = fleet.inputOf(node)
    const { act } = fleet.decide({ ...input, node: { ...input.node, staged: release } })
    return act.tag === 'upgrade' ? [node.index] : []
  })
}

test('S112 two nodes never have their turn at once, even with slow downloads', (t) => {
  const fleet = new SimulatedFleet({ nodes: 4 })
  fleet.installFirst(quickPlan(4), 5 * SECOND)
  const release = fleet.release(2, quickPlan(4))
  const went = new Set<number>()
  for (let i = 0; i < 250; i += 1) {
    fleet.run(200, () => {
      for (const node of fleet.nodes) node.staged = null
      return false
    })
    const now = wouldUpgrade(fleet, release)
    for (const index of now) went.add(index)
    if (now.length > 1) return t.fail(`${now.join(' and ')} after ${(i * 200) / SECOND} s`)
  }
  t.is(went.size, 4, 'every node gets a turn')
})

test('S112 nodes whose last census showed no release keep their place in the order', (t) => {
  const alone = [0, 1, 2, 3, 4].filter((index) => {
    const fleet = new SimulatedFleet({ nodes: 5 })
    fleet.run(2 * MINUTE)
    t.is(fleet.pool.members(fleet.nowMs).length, 5)
    for (const node of fleet.nodes) node.mute = true
    fleet.installFirst(quickPlan(5), 5 * SECOND)
    // One node learns of the release before the others have sent a new census.
    for (const node of fleet.nodes) node.off = node.index !== index
    const [node] = fleet.nodes.filter(({ off }) => !off)
    if (node === undefined) return false
    node.mute = false
    fleet.release(2, quickPlan(5))
    // After five settle periods, the others would count as retired.
    for (let i = 0; i < 10; i += 1) {
      fleet.wake()
      fleet.run(SECOND / 2)
    }
    return node.attempts.length > 0
  })
  t.is(alone.length, 1, 'only the first in order upgrades')
})
