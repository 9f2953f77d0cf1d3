import test from 'brittle'
import { equal } from '../../../../lib/core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { minPlanDurationMs } from '../../../../lib/core/rollout/plan/duration.ts'
import { checkPolicy } from '../../../../lib/core/rollout/plan/validate-policy.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'

test('the fast plan is valid and takes minutes at any size', (t) => {
  for (const nodes of [1, 50, 51, 200, 100_000]) {
    const policy = compilePlan('fast', { nodes })
    checkPolicy(policy)
    t.ok(minPlanDurationMs(policy) <= 5 * MINUTE, `${nodes} nodes`)
  }
})

test('a small fleet completes a release that fixes the one it runs', (t) => {
  const policy = compilePlan('fast', { nodes: 3 })
  const fleet = new SimulatedFleet({ nodes: 3 })
  const first = fleet.installFirst(policy, 5 * SECOND)
  const fix = fleet.release(2, policy, { fixes: first })
  const isCompleted = (): boolean =>
    fleet.nodes.every(({ decision }) => decision?.completed.some((id) => equal(id, fix)))
  fleet.run(MINUTE, isCompleted)
  t.ok(isCompleted())
  t.is(fleet.running(fix), 3)
})
