// Tests computing a stage's exact size from a complete census.
import test from 'brittle'
import { toHex } from '../../../../../lib/core/base/bytes.ts'
import { MINUTE } from '../../../../../lib/core/base/units.ts'
import { armOf } from '../../../../../lib/core/evidence/stage-plan.ts'
import { drawPosition } from '../../../../../lib/core/evidence/draws.ts'
import { compilePlan } from '../../../../../lib/core/rollout/plan/presets.ts'
import { countAssignedNodes } from '../../../../../lib/core/rollout/progress/stage-size.ts'
import { longTimeout } from '../../../../support/publisher/simulation.ts'
import { SimulatedFleet } from '../../../../support/core/rollout/simulated-fleet.ts'

test('the stage size is known unless the census misses too many nodes', longTimeout, (t) => {
  const policy = compilePlan('short', { nodes: 100 })
  const fleet = new SimulatedFleet({ nodes: 100 })
  fleet.installFirst(policy, 5 * MINUTE)
  const rollout = fleet.pool.rollout(toHex(fleet.release(2, policy)))!
  const { stagePlan, draw } = rollout
  const at = { trustState: fleet.trustState, pool: fleet.pool, nowMs: fleet.nowMs }
  const counts = stagePlan.list.map(({ stage }) => countAssignedNodes(at, rollout, stage))
  const expected = stagePlan.list.map(
    ({ stage }) =>
      fleet.nodes.filter(
        ({ key }) =>
          armOf(stagePlan, stage, { u: drawPosition(draw.seed, key), population: 0, lag: 0 }) ===
          'canary'
      ).length
  )
  t.is(fleet.pool.members(fleet.nowMs).length, 100, 'the census is complete')
  t.alike(counts, expected)
  const larger = { ...rollout, stagePlan: { ...stagePlan, nodes: 112 } }
  t.is(countAssignedNodes(at, larger, 1), null, 'a tenth of the fleet is missing')
})
