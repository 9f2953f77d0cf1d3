/** Tests that an unexpected destination blocks a rollout before any node starts the release. */
import test from 'brittle'
import { HOUR, MINUTE } from '../../../../../lib/core/base/units.ts'
import { withLastingBlock } from '../../../../../lib/core/records/authority/pace-extension.ts'
import { compilePlan } from '../../../../../lib/core/rollout/plan/presets.ts'
import { findLostGround } from '../../../../../lib/core/rollout/decide/turn.ts'
import type { DecideInput } from '../../../../../lib/core/rollout/state/input.ts'
import { waitOfKind } from '../../../../../lib/core/rollout/state/wait.ts'
import { MeasuringFleet } from '../../../../support/core/rollout/measuring-fleet.ts'
import type { SimulatedNode } from '../../../../support/core/rollout/simulated-fleet.ts'

class AskingFleet extends MeasuringFleet {
  override inputOf(node: SimulatedNode): DecideInput {
    const input = super.inputOf(node)
    const unexpectedEgressOf = node.attempts.length === 0 ? node.staged : null
    return { ...input, node: { ...input.node, unexpectedEgressOf } }
  }
}

for (const options of [{ nodes: 1 }, { nodes: 3 }, { nodes: 3, open: true }, { nodes: 55 }]) {
  test(`it blocks ${JSON.stringify(options)} until a widen accepts it`, (t) => {
    const plan = compilePlan('auto', options)
    const fleet = new AskingFleet(options, { ...plan, ext: withLastingBlock(plan.ext) })
    fleet.advance(2 * HOUR)
    t.is(fleet.upgraded.length, 0)
    t.ok(waitOfKind(fleet.nodes[0]?.decision?.view.waits ?? [], 'finding'))
    fleet.control(fleet.id, { action: 'widen', stage: options.nodes > 50 ? 2 : 1 })
    fleet.advance(4 * HOUR, () => fleet.phases === 'completed')
    t.is(fleet.phases, 'completed')
  })
}

test('a handover that has begun is given up, except after apply --now', (t) => {
  const fleet = new AskingFleet({ nodes: 1 })
  fleet.advance(5 * MINUTE)
  const [node] = fleet.nodes
  t.ok(findLostGround(fleet.inputOf(node!), fleet.id))
  node!.self = { appliedNow: [fleet.id] }
  t.is(findLostGround(fleet.inputOf(node!), fleet.id), null)
})
