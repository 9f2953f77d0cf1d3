/** A fix starts on the nodes that a bad release has left broken, and is then tried on a healthy one. */
import test from 'brittle'
import { equal, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import { compilePlan, withFixes } from '../../../lib/core/rollout/plan/presets.ts'
import { precedentOf } from '../../../lib/core/rollout/progress/pace.ts'
import type { DecideInput } from '../../../lib/core/rollout/state/input.ts'
import { withOldestVersion } from '../../../lib/publisher/pack/older-nodes.ts'
import { quickPlan, stagesOf } from '../../support/core/rollout/quick-plan.ts'
import {
  SimulatedFleet,
  type SimulatedFleetOptions,
  type SimulatedNode
} from '../../support/core/rollout/simulated-fleet.ts'

class VersionedFleet extends SimulatedFleet {
  /** The nodes that report an older version, by their keys in hex. */
  readonly older = new Set<string>()

  override inputOf(node: SimulatedNode): DecideInput {
    const input = super.inputOf(node)
    const versionOf = (key: Bytes): string => (this.older.has(toHex(key)) ? '0.30.0' : '0.31.0')
    return { ...input, network: { ...input.network, versionOf } }
  }
}

/** Each of `counts` is the number of nodes that are left on another aborted release. */
function brokenFleet(
  nodes: number,
  counts: readonly number[],
  options: Partial<SimulatedFleetOptions> = {}
) {
  const fleet = new VersionedFleet({ nodes, shadows: () => 'unable', ...options })
  const plan = compilePlan('auto', { nodes })
  fleet.installFirst(plan, MINUTE)
  const rest = [...fleet.nodes]
  const bad = counts.map((count, index) => {
    const release = fleet.release(2 + index, plan)
    fleet.control(release, { action: 'abort' })
    for (const node of rest.splice(0, count)) node.running = release
    return release
  })
  for (const node of fleet.nodes) node.self = { daemon: '0.31.0' }
  fleet.run(MINUTE)
  return { fleet, bad, broken: fleet.nodes.filter((node) => !rest.includes(node)), healthy: rest }
}

const forNewNodes = (nodes: number): Policy =>
  withOldestVersion(compilePlan('auto', { nodes }), ['0.31.0'])

function countOn(nodes: SimulatedFleet['nodes'], release: Bytes): number {
  return nodes.filter(({ running }) => running !== null && equal(running, release)).length
}

for (const open of [false, true]) {
  test(`one healthy node tries a fix alone after the broken ones, ${open ? 'open' : 'members'}`, (t) => {
    const { fleet, broken, healthy } = brokenFleet(8, [1], { open })
    const fix = fleet.release(3, compilePlan('auto', { nodes: 8 }))
    fleet.run(3 * HOUR, () => countOn(healthy, fix) > 0)
    t.is(countOn(broken, fix), 1)
    t.ok(precedentOf(fleet.pool, toHex(fix)).isFirstNode, 'it is observed like a first node')
    const startMs = fleet.nowMs
    fleet.run(3 * HOUR, () => countOn(healthy, fix) > 1)
    t.ok(fleet.nowMs - startMs > 2 * MINUTE, 'the next healthy node waits for its result')
    fleet.run(6 * HOUR, () => fleet.running(fix) === 8)
    t.is(fleet.running(fix), 8)
  })
}

test('a release for new nodes only starts on the nodes of every stopped release', (t) => {
  const { fleet, broken, healthy } = brokenFleet(12, [1, 1])
  fleet.older.add(healthy[0]!.hex)
  const fix = fleet.release(4, forNewNodes(12))
  fleet.run(HOUR, () => countOn(healthy, fix) > 0)
  t.ok(broken.every(({ attempts }) => attempts.length === 1))
})

function firstNode(counts: readonly number[]): number {
  const { fleet } = brokenFleet(12, counts)
  fleet.older.add(fleet.nodes.at(-1)!.hex)
  const next = fleet.release(3, compilePlan('auto', { nodes: 12 }))
  fleet.run(HOUR, () => fleet.running(next) > 0)
  return fleet.nodes.findIndex((node) => countOn([node], next) === 1)
}

test('a queue with an older member keeps the drawn order', (t) => {
  const drawn = firstNode([0])
  t.ok(drawn > 0, 'the draw does not favour the first node')
  t.is(firstNode([1]), drawn)
})

const staged = (): Policy =>
  withFixes(quickPlan(20, { stages: stagesOf([30, 100], '4m'), shadow: { policy: 'prefer' } }))

for (const [name, plan, nodes] of [
  ['a queue', compilePlan('auto', { nodes: 6 }), 6],
  ['stages', staged(), 20]
] as const) {
  for (const absence of ['off', 'on hold'] as const) {
    test(`a fix in ${name} reaches the healthy nodes while the broken ones are ${absence}`, (t) => {
      const { fleet, bad, broken, healthy } = brokenFleet(nodes, [2])
      for (const node of broken)
        Object.assign(node, absence === 'off' ? { off: true } : { self: { hold: true } })
      const fix = fleet.release(3, plan, { fixes: bad[0]! })
      fleet.run(3 * HOUR, () => countOn(healthy, fix) === healthy.length)
      t.is(countOn(healthy, fix), healthy.length)
    })
  }
}

test('without a shadow run, the stages of a fix have a solo canary among the healthy nodes too', (t) => {
  const { fleet, bad, broken, healthy } = brokenFleet(20, [6])
  const fix = fleet.release(3, staged(), { fixes: bad[0]! })
  fleet.run(3 * HOUR, () => countOn(healthy, fix) > 0)
  t.is(countOn(broken, fix), 6)
  fleet.run(2 * MINUTE)
  t.is(countOn(healthy, fix), 1)
  fleet.run(4 * HOUR, () => fleet.running(fix) === 20)
  t.is(fleet.running(fix), 20)
})

const stages = stagesOf([25, 50, 100], '4m')
const plain = (): Policy => quickPlan(12, { stages })
const gated = (): Policy =>
  quickPlan(12, { stages: stages.map((one, i) => (i > 0 ? { ...one, approve: 'quorum' } : one)) })

const startMsOf = ({ ownUpgrade }: SimulatedNode): number => ownUpgrade?.startedMs ?? Infinity

for (const [count, open] of [
  [1, false],
  [3, true],
  [7, false],
  [11, false],
  [12, false]
] as const) {
  test(`stages without a flag start on one of ${count} broken members of 12`, (t) => {
    const { fleet, broken, healthy } = brokenFleet(12, [count], { open })
    const fix = fleet.release(3, plain())
    fleet.run(3 * HOUR, () => fleet.running(fix) === 12)
    t.is(fleet.running(fix), 12)
    const [firstBroken] = broken.map(startMsOf).toSorted((a, b) => a - b)
    const [first = Infinity, second = Infinity] = healthy.map(startMsOf).toSorted((a, b) => a - b)
    t.ok(firstBroken! + 2 * MINUTE < first, 'no healthy node begins before its result')
    t.ok(second === Infinity || first + 2 * MINUTE < second, 'the first healthy node goes alone')
  })
}

test('a widen reaches the healthy nodes that it would reach without broken ones', (t) => {
  const reached = (count: number): readonly number[] => {
    const { fleet, broken } = brokenFleet(12, [count])
    const fix = fleet.release(3, gated())
    fleet.control(fix, { action: 'widen', stage: 2 })
    fleet.run(40 * MINUTE)
    t.is(countOn(broken, fix), count)
    return fleet.nodes.slice(2).flatMap((node) => (countOn([node], fix) === 1 ? node.index : []))
  }
  const usual = reached(0)
  t.ok(usual.length > 2 && usual.length < 9)
  t.alike(reached(2), usual)
})

test('many broken members do not all pass a stage that the signers have yet to open', (t) => {
  const { fleet, broken } = brokenFleet(12, [10])
  const fix = fleet.release(3, gated())
  fleet.run(30 * MINUTE)
  const count = countOn(broken, fix)
  t.ok(count > 1 && count <= 5, `${count} of them have it`)
})

test('a bad fix in stages fails on the broken members, and on one healthy node at most', (t) => {
  const { fleet, broken, healthy } = brokenFleet(12, [3], { behaves: () => 'crash' })
  fleet.release(3, plain())
  fleet.run(HOUR)
  t.ok(broken.some(({ attempts }) => attempts.length > 0))
  t.ok(healthy.filter(({ attempts }) => attempts.length > 0).length <= 1)
})

for (const absence of ['off', 'on hold', 'ineligible', 'beside an older member'] as const) {
  test(`stages without a flag reach the healthy nodes while a broken one is ${absence}`, (t) => {
    const { fleet, broken, healthy } = brokenFleet(12, [1])
    if (absence === 'off') broken[0]!.off = true
    if (absence === 'on hold') broken[0]!.self = { hold: true }
    if (absence === 'beside an older member') fleet.older.add(healthy[0]!.hex)
    const fix = fleet.release(3, plain())
    if (absence === 'ineligible') broken[0]!.self = { skipped: [fix] }
    const isWaiting = (): boolean =>
      healthy.slice(1).some(({ memory }) => memory.runs[toHex(fix)]?.staged.awaitsBroken === true)
    fleet.run(3 * MINUTE)
    t.is(isWaiting(), absence === 'ineligible', 'only a member that seems able is waited for')
    fleet.run(15 * MINUTE)
    t.absent(isWaiting())
    fleet.run(3 * HOUR, () => countOn(healthy, fix) === 11)
    t.is(countOn(healthy, fix), 11)
  })
}
