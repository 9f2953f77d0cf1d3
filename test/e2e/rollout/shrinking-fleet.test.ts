/** Tests that a sharp drop in the census holds a rollout. */
import test from 'brittle'
import { HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import { quickPlan, stagesOf } from '../../support/core/rollout/quick-plan.ts'
import { SimulatedFleet } from '../../support/core/rollout/simulated-fleet.ts'
import { waitOfKind } from '../../../lib/core/rollout/state/wait.ts'

const nodes = 120

/** The first bake lasts as long as the test. */
const policy = quickPlan(nodes, {
  stages: stagesOf([20, 50, 100], '5h'),
  undoSpread: '1m',
  fillWithin: '2h'
})

test('S63 losing 40 % of the fleet holds the rollout until the nodes return', (t) => {
  const fleet = new SimulatedFleet({ latencyMs: 10_000, nodes })
  fleet.installFirst(policy, MINUTE)
  fleet.release(2, policy)
  const shrunk = () => waitOfKind(fleet.nodes[0]?.decision?.view.waits ?? [], 'shrunk-fleet')
  const isShrunk = (): boolean => shrunk() !== undefined
  fleet.run(3 * HOUR)
  t.absent(isShrunk(), 'three quiet hours')
  const gone = fleet.nodes.slice(-48)
  for (const node of gone) node.mute = true
  // The nodes must miss two censuses, since the current one may be incomplete.
  fleet.run(3 * HOUR, isShrunk)
  t.alike(shrunk(), { kind: 'shrunk-fleet', before: 120, now: 72 })
  for (const node of gone) node.mute = false
  fleet.run(2 * HOUR, () => !isShrunk())
  t.absent(isShrunk())
})
