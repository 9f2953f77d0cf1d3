/** A member whose progress is out of step leaves the first place of a small plan to another. */
import test from 'brittle'
import { MINUTE } from '../../../../../lib/core/base/units.ts'
import type { DecideInput } from '../../../../../lib/core/rollout/state/input.ts'
import { MeasuringFleet } from '../../../../support/core/rollout/measuring-fleet.ts'
import type { SimulatedNode } from '../../../../support/core/rollout/simulated-fleet.ts'

class Fleet extends MeasuringFleet {
  outOfStep: readonly SimulatedNode[] = []

  override inputOf(node: SimulatedNode): DecideInput {
    const input = super.inputOf(node)
    if (!this.outOfStep?.includes(node)) return input
    return { ...input, node: { ...input.node, outOfStepFor: this.id } }
  }
}

test('another member goes first at once, and the rollout then reaches all', (t) => {
  for (const inStep of [0, 1, 2]) {
    const fleet = new Fleet({ nodes: 3 })
    fleet.outOfStep = fleet.nodes.filter((_, index) => index !== inStep)
    t.ok(fleet.advance(30 * MINUTE, () => fleet.upgraded.length > 0) < 8)
    t.alike(
      fleet.upgraded.map((node) => fleet.nodes.indexOf(node)),
      [inStep]
    )
    t.ok(fleet.advance(60 * MINUTE, () => fleet.running(fleet.id) === 3) < 20)
    t.ok(fleet.until('completed') < 60)
  }
})

test('if all members are out of step, one of them still goes first', (t) => {
  const fleet = new Fleet({ nodes: 3 })
  fleet.outOfStep = fleet.nodes
  t.ok(fleet.advance(30 * MINUTE, () => fleet.upgraded.length > 0) < 10)
  t.is(fleet.upgraded.length, 1)
})
