// `policy.minAge`: a node waits from when it first saw a release, and the others do not wait for it.
import test from 'brittle'
import { equal, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import { withoutStages } from '../../../../lib/core/rollout/plan/immediate-plan.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { buildOperatorPolicy, noOverrides } from '../../../../lib/daemon/node/operator/overrides.ts'
import { MeasuringFleet } from '../../../support/core/rollout/measuring-fleet.ts'
import { assignedNodes } from '../../../../lib/core/rollout/progress/stage-size.ts'
import {
  SimulatedFleet,
  type SimulatedNode
} from '../../../support/core/rollout/simulated-fleet.ts'
import { headUnder } from '../../../support/core/statements.ts'

function setMinAge(node: SimulatedNode, minAgeMs: number): void {
  node.self = { operatorPolicy: buildOperatorPolicy({ minAgeMs } as never, noOverrides, []) }
}

const runs = (node: SimulatedNode, id: Bytes) => node.running !== null && equal(node.running, id)

/** A fleet on its first release, in which the nodes at `indexes` have the minimum age. */
function fleetWith(policy: Policy, indexes: readonly number[], minAgeMs: number) {
  const fleet = new SimulatedFleet({ nodes: policy.plan.nodes, latencyMs: 5_000 })
  for (const index of indexes) setMinAge(fleet.nodes[index]!, minAgeMs)
  fleet.installFirst(policy, 5 * MINUTE)
  return fleet
}

const plans = {
  auto: compilePlan('auto', { nodes: 3 }),
  small: compilePlan('small', { nodes: 3 }),
  urgent: compilePlan('urgent', { nodes: 3 }),
  rollback: withoutStages(compilePlan('urgent', { nodes: 3 }))
}

test('under every plan and at every place, it waits in full and holds nobody up', (t) => {
  for (const [name, policy] of Object.entries(plans)) {
    const minutes = [[], [0], [1], [2]].map((indexes) => {
      const fleet = fleetWith(policy, indexes, 6 * HOUR)
      const startMs = fleet.nowMs
      const head = headUnder(1, fleet.network.id, startMs - 10 * HOUR)
      const id = fleet.release(2, policy, { head })
      const isCompleted = ({ memory }: SimulatedNode) =>
        memory.runs[toHex(id)]?.phase === 'completed'
      fleet.run(5 * HOUR, () => fleet.nodes.every(isCompleted))
      const completedMs = fleet.nowMs - startMs
      fleet.run(DAY, () => fleet.running(id) === 3)
      const lateMs = fleet.nowMs - startMs - 6 * HOUR
      if (indexes.length > 0) t.ok(lateMs >= 0 && lateMs < 20 * MINUTE, `${name}: ${lateMs} ms`)
      return Math.round(completedMs / MINUTE)
    })
    t.is(Math.max(...minutes), minutes[0], `${name} completes after ${minutes.join(', ')} minutes`)
  }
})

test('a first stage whose nodes all wait does not stall a staged plan', (t) => {
  const policy = compilePlan('auto', { nodes: 60 })
  const draw = new MeasuringFleet({ nodes: 60 }, policy)
  const first = assignedNodes(draw.inputOf(draw.nodes[0]!), draw.pool.rollout(toHex(draw.id))!, 1)!
  t.ok(first.length > 0)
  // The nodes have not yet decided on the release.
  for (const node of draw.nodes) if (first.some(({ hex }) => hex === node.hex)) setMinAge(node, DAY)
  const minutes = draw.until('completed')
  t.ok(minutes < 90, `${minutes} minutes`)
  t.absent(draw.upgraded.some((node) => first.some(({ hex }) => hex === node.hex)))
})

/** Sixty nodes on a new release, of which the first `late` have the minimum age. */
function stagedFleet(late: number, minAgeMs: number): MeasuringFleet {
  const fleet = new MeasuringFleet({ nodes: 60 })
  for (const node of fleet.nodes.slice(0, late)) setMinAge(node, minAgeMs)
  return fleet
}

test('a staged plan completes even if most of its nodes wait', (t) => {
  for (const late of [40, 59]) {
    const fleet = stagedFleet(late, 2 * DAY)
    const minutes = fleet.advance(90 * MINUTE, () => fleet.phases === 'completed')
    t.is(fleet.phases, 'completed', `${late} of 60 wait: ${Math.round(minutes)} minutes`)
    t.ok(fleet.upgraded.length > 0)
    t.absent(fleet.upgraded.some((node) => fleet.nodes.indexOf(node) < late))
  }
})

test('if all nodes wait, they still upgrade in stages', (t) => {
  const fleet = stagedFleet(60, 2 * HOUR)
  fleet.advance(3 * HOUR, () => fleet.upgraded.length > 0)
  fleet.advance(MINUTE)
  t.ok(
    fleet.upgraded.length > 0 && fleet.upgraded.length <= 15,
    `${fleet.upgraded.length} at first`
  )
  fleet.advance(HOUR, () => fleet.phases === 'completed')
  t.is(fleet.phases, 'completed')
})

test('releases that come faster than the minimum age are still installed, each in its time', (t) => {
  for (const [nodes, indexes] of [
    [3, [0]],
    [3, [0, 1, 2]],
    [1, [0]]
  ] as const) {
    const policy = compilePlan('auto', { nodes })
    const fleet = fleetWith(policy, indexes, 5 * HOUR)
    const node = fleet.nodes[0]!
    const seenMs = new Map<string, number>()
    const agesMs: number[] = []
    for (let seq = 2; seq < 9; seq++) {
      seenMs.set(toHex(fleet.release(seq, policy)), fleet.nowMs)
      fleet.run(2 * HOUR, () => {
        const started = node.attempts[agesMs.length]
        if (started !== undefined) agesMs.push(fleet.nowMs - seenMs.get(started)!)
        return false
      })
    }
    const what = `${indexes.length} of ${nodes} nodes wait`
    t.ok(agesMs.length >= 2, `${what}: ${agesMs.length} upgrades`)
    t.ok(Math.min(...agesMs) >= 5 * HOUR, `${what}: none too early`)
  }
})

test('a release that is skipped or aborted in time is never installed', (t) => {
  for (const how of ['skip', 'abort']) {
    const fleet = fleetWith(plans.auto, [0], 3 * HOUR)
    const node = fleet.nodes[0]!
    const id = fleet.release(2, plans.auto)
    fleet.run(2 * HOUR)
    t.is(node.decision?.conditions.find(({ ok }) => ok === false)?.id, 'age')
    if (how === 'skip') node.self = { ...node.self, skipped: [id] }
    else fleet.control(id, { action: 'abort' })
    fleet.run(3 * HOUR)
    t.alike(node.attempts, [], how)
  }
})

test('`apply --now` ends the wait, and plain `apply` does not', (t) => {
  const fleet = fleetWith(plans.auto, [0], DAY)
  const node = fleet.nodes[0]!
  const id = fleet.release(2, plans.auto)
  node.self = { ...node.self, applied: [id] }
  fleet.run(2 * HOUR)
  t.absent(runs(node, id))
  node.self = { ...node.self, appliedNow: [id] }
  fleet.wake()
  fleet.run(MINUTE)
  t.ok(runs(node, id))
})

test('a first install does not wait, but a node whose release is suspended does', (t) => {
  const fleet = fleetWith(plans.auto, [], 0)
  const node = fleet.addNode()
  setMinAge(node, DAY)
  const age = (schema: number | null) => {
    const input = fleet.inputOf(node)
    const { conditions } = fleet.decide({ ...input, node: { ...input.node, schema } })
    return conditions.find(({ id }) => id === 'age')?.ok
  }
  t.is(age(null), true)
  t.is(age(1), false)
})
