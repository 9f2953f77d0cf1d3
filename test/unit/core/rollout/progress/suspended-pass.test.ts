/** Tests that a member whose status lists a worse reading blocks the rollout and the followers. */
import test from 'brittle'
import type { Bytes } from '../../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../../../lib/core/base/units.ts'
import { withImmediate } from '../../../../../lib/core/records/authority/pace-extension.ts'
import { asHotfix } from '../../../../../lib/core/rollout/plan/immediate-plan.ts'
import { compilePlan } from '../../../../../lib/core/rollout/plan/presets.ts'
import type { DecideInput } from '../../../../../lib/core/rollout/state/input.ts'
import { waitOfKind } from '../../../../../lib/core/rollout/state/wait.ts'
import { FollowedFleet } from '../../../../support/core/rollout/followed-fleet.ts'
import {
  MeasuringFleet,
  passesInThreeMinutes
} from '../../../../support/core/rollout/measuring-fleet.ts'
import type { SimulatedNode } from '../../../../support/core/rollout/simulated-fleet.ts'

const withSuspenders = (input: DecideInput, keys: readonly Bytes[]): DecideInput => ({
  ...input,
  network: { ...input.network, suspendersOf: () => keys }
})

const startOf = ({ ownUpgrade }: SimulatedNode): number => ownUpgrade?.startedMs ?? Infinity

/** The first node's reading falls when the second one starts the release. */
class FallingFleet extends MeasuringFleet {
  hasRecovered = false

  override inputOf(node: SimulatedNode): DecideInput {
    const [first, second] = this.upgraded.toSorted((a, b) => startOf(a) - startOf(b))
    const isWorse = first !== undefined && second !== undefined && !this.hasRecovered
    return withSuspenders(super.inputOf(node), isWorse ? [first.key] : [])
  }
}

for (const nodes of [3, 55]) {
  test(`${nodes} members complete only after a recovery or widen --all`, (t) => {
    for (const recovers of [true, false]) {
      const plan = compilePlan('auto', { nodes })
      const fleet = new FallingFleet({ nodes }, plan)
      fleet.advance(HOUR)
      t.not(fleet.phases, 'completed')
      t.ok(waitOfKind(fleet.nodes[0]?.decision?.view.waits ?? [], 'finding'))
      const stage = Math.max(1, plan.plan.stages.length)
      if (recovers) fleet.hasRecovered = true
      else fleet.control(fleet.id, { action: 'widen', stage, ext: withImmediate([]) })
      fleet.advance(4 * HOUR, () => fleet.phases === 'completed')
      t.is(fleet.phases, 'completed')
    }
  })
}

test('a hotfix is not suspended', (t) => {
  const fleet = new FallingFleet({ nodes: 3 }, asHotfix(compilePlan('urgent', { nodes: 3 })))
  fleet.advance(HOUR, () => fleet.phases === 'completed')
  t.is(fleet.phases, 'completed')
})

test('no follower starts, even after the members have completed', (t) => {
  const fleet = new FollowedFleet(3)
  fleet.complete()
  fleet.suspenders = fleet.members.nodes.slice(0, 1).map(({ key }) => key)
  fleet.run(10 * MINUTE)
  t.is(fleet.starts.length, 0)
  fleet.suspenders = []
  fleet.run(MINUTE)
  t.is(fleet.starts.length, 3)
})

/** The second node never passes, and its reading is worse from the start. */
class UnevenFleet extends MeasuringFleet {
  hasRecovered = false

  get second(): SimulatedNode | undefined {
    return this.upgraded.toSorted((a, b) => startOf(a) - startOf(b))[1]
  }

  override inputOf(node: SimulatedNode): DecideInput {
    const keys = this.second === undefined || this.hasRecovered ? [] : [this.second.key]
    return withSuspenders(super.inputOf(node), keys)
  }
}

test("others' passes admit no further member while a later canary's reading is worse", (t) => {
  const fleet = new UnevenFleet({ nodes: 6 })
  fleet.analyse = (node, ageMs) =>
    node === fleet.second && !fleet.hasRecovered
      ? { state: 'measuring' }
      : passesInThreeMinutes(node, ageMs)
  fleet.advance(20 * MINUTE)
  t.ok(fleet.upgraded.length <= 3, `${fleet.upgraded.length} have upgraded`)
  fleet.hasRecovered = true
  fleet.advance(HOUR, () => fleet.phases === 'completed')
  t.is(fleet.phases, 'completed')
})
