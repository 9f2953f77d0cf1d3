// Only one release can be staged at a time. Tests the choice when a lagging node has two.
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { longTimeout } from '../../../support/publisher/simulation.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'
import { fiveMinutePlan } from '../../../support/core/rollout/quick-plan.ts'

test('a lagging node does not alternate between fetching two releases', longTimeout, (t) => {
  const nodes = 60
  const fleet = new SimulatedFleet({ nodes, latencyMs: 10_000 })
  fleet.installFirst(fiveMinutePlan(nodes), MINUTE)
  // The default hold-back of 3 % is empty in one of six fleets of this size.
  const second = fleet.release(2, fiveMinutePlan(nodes, { holdBack: 10 }))
  const isCompleted = () =>
    fleet.nodes.every(({ memory }) => memory.runs[toHex(second)]?.phase === 'completed')
  fleet.run(6 * HOUR, isCompleted)
  const late = fleet.nodes.filter(({ running }) => toHex(running!) !== toHex(second))
  t.ok(isCompleted() && late.length > 0, `${late.length} nodes are held back until the end`)
  fleet.release(3, fiveMinutePlan(nodes))
  const fetched = new Map(late.map((node) => [node, ['']]))
  fleet.run(10 * MINUTE, () => {
    for (const [{ decision }, names] of fetched) {
      const name = decision?.act.tag === 'fetch' ? toHex(decision.act.release) : null
      if (name !== null && name !== names.at(-1)) names.push(name)
    }
    return [...fetched.values()].some((names) => names.length > 9)
  })
  t.ok(
    late.every(({ attempts }) => attempts.length === 1),
    'each upgraded exactly once'
  )
  const maxFetches = Math.max(...[...fetched.values()].map((names) => names.length - 1))
  t.ok(maxFetches <= 3, `${maxFetches} fetches at most`)
})
