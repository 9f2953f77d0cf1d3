// Tests manual upgrades, operator maintenance windows and barrier releases in a fleet.
import test from 'brittle'
import { equal, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import type { Policy, Window } from '../../../lib/core/records/authority/policy.ts'
import { findOperatorBlock } from '../../../lib/core/rollout/eligibility/operator-conditions.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import { quickPlan } from '../../support/core/rollout/quick-plan.ts'
import { SimulatedFleet, type SimulatedNode } from '../../support/core/rollout/simulated-fleet.ts'
import type { OperatorPolicy } from '../../../lib/core/rollout/state/input.ts'

function plan(nodes: number, overrides: object = {}): Policy {
  return quickPlan(nodes, { fillWithin: '30m', ...overrides })
}

function createFleet(nodes = 100): { readonly fleet: SimulatedFleet; readonly first: Bytes } {
  const fleet = new SimulatedFleet({ nodes, latencyMs: 30_000 })
  const first = fleet.installFirst(plan(nodes), MINUTE)
  return { fleet, first }
}

const runs = (node: SimulatedNode, release: Bytes): boolean =>
  node.running !== null && equal(node.running, release)
const conditionOf = (node: SimulatedNode, id: string) =>
  node.decision?.conditions.find((entry) => entry.id === id)
const enrolments = (node: SimulatedNode, release: Bytes) =>
  node.memory.runs[toHex(release)]?.enrolments ?? []

/** Finds a node whose stage has not opened yet. */
function findWaitingNode(fleet: SimulatedFleet, release: Bytes): SimulatedNode {
  fleet.run(2 * HOUR, () => fleet.running(release) > 5)
  const found = fleet.nodes.find((node) => conditionOf(node, 'place')?.ok === false)
  if (found === undefined) throw new Error('no waiting node')
  return found
}

function operatorPolicy(fields: Partial<OperatorPolicy>): OperatorPolicy {
  const none = { windows: [], zone: () => 0, urgentWaits: false, skipWindow: [] }
  return { ...none, consent: 'none', jitterMs: 0, holdText: '', unfit: [], ...fields }
}

test('--now upgrades out of turn and excludes the node from the evidence', (t) => {
  const { fleet } = createFleet()
  const release = fleet.release(2, plan(100))
  const node = findWaitingNode(fleet, release)
  node.self = { appliedNow: [release] }
  node.nextMs = fleet.nowMs
  fleet.run(2 * MINUTE)
  t.ok(runs(node, release))
  const canaries = enrolments(node, release).filter(({ arm }) => arm === 'canary')
  t.alike(
    canaries.map(({ isReporter, isFinished }) => [isReporter, isFinished]),
    [[false, true]]
  )
  fleet.run(6 * HOUR)
  const sent = fleet.published.filter(
    (entry) => entry.node === node.index && entry.atMs > fleet.nowMs - DAY
  )
  t.absent(
    sent.some(({ draft }) => draft.body.tag === 'outcome'),
    'no outcome is reported'
  )
})

test('--now does not bypass a brake', (t) => {
  const { fleet } = createFleet()
  const release = fleet.release(2, plan(100))
  const node = findWaitingNode(fleet, release)
  fleet.brake(release, DAY)
  node.self = { appliedNow: [release] }
  fleet.wake()
  fleet.run(HOUR)
  t.absent(runs(node, release))
  t.is(conditionOf(node, 'brake')?.ok, false)
})

test('--now works on an isolated node', (t) => {
  const { fleet } = createFleet(3)
  const release = fleet.release(2, plan(100))
  const [node, ...others] = fleet.nodes
  if (node === undefined) return t.fail('no node')
  for (const other of others) other.off = true
  fleet.coverage = 0
  fleet.run(2 * HOUR)
  t.absent(runs(node, release), 'waits without --now')
  node.self = { appliedNow: [release] }
  node.nextMs = fleet.nowMs
  fleet.run(10 * MINUTE)
  t.ok(runs(node, release))
})

test('--now works for successive releases on an isolated node', (t) => {
  const { fleet } = createFleet(3)
  const [node, ...others] = fleet.nodes
  if (node === undefined) return t.fail('no node')
  for (const other of others) other.off = true
  fleet.coverage = 0
  for (const seq of [2, 3, 4]) {
    const release = fleet.release(seq, plan(100))
    fleet.run(2 * HOUR)
    t.absent(runs(node, release), 'waits without --now')
    node.self = { appliedNow: [release] }
    node.nextMs = fleet.nowMs
    fleet.run(10 * MINUTE)
    t.ok(runs(node, release), `release ${seq}`)
  }
})

test('a node that skips ahead manually neither blocks nor counts in the earlier rollout', (t) => {
  for (const nodes of [6, 100]) {
    const small = readPolicyFile({ plan: 'small' }, { nodes }).policy
    const { fleet } = createFleet(nodes)
    const second = fleet.release(2, nodes === 6 ? small : plan(nodes))
    fleet.run(2 * HOUR, () => fleet.running(second) > 0)
    const node = fleet.nodes.find((entry) => !runs(entry, second) && entry.goingTo === null)
    if (node === undefined) return t.fail('no waiting node')
    const third = fleet.release(3, nodes === 6 ? small : plan(nodes))
    node.self = { appliedNow: [third] }
    node.nextMs = fleet.nowMs
    fleet.run(2 * MINUTE)
    t.ok(runs(node, third), 'does not wait for the previous rollout')
    node.self = {}
    fleet.run(6 * DAY, () => fleet.running(third) === nodes)
    t.is(fleet.running(third), nodes, 'both rollouts complete')
    const passed = fleet.nodes.filter(({ attempts }) => attempts.includes(toHex(second)))
    t.ok(
      passed.length >= 0.9 * (nodes - 1) && !passed.includes(node),
      `${passed.length} took the second`
    )
    t.ok(enrolments(node, second).every(({ isFinished }) => isFinished))
  }
})

// The simulated time is 09:30 UTC.
const night: Window = { days: 127, startMinute: 0, lengthMs: HOUR, tz: 'UTC' }

test('an upgrade waits for the maintenance window unless it is urgent', (t) => {
  const { fleet } = createFleet()
  const own = operatorPolicy({ windows: [night] })
  for (const node of fleet.nodes.slice(0, 50)) node.self = { operatorPolicy: own }
  const release = fleet.release(2, plan(100))
  fleet.run(12 * HOUR)
  const upgraded = fleet.nodes.slice(0, 50).filter((node) => runs(node, release))
  t.is(upgraded.length, 0)
  const { mode } = plan(100)
  const urgent = fleet.release(
    3,
    { ...plan(100), mode: { ...mode, urgent: true } },
    {
      supersedes: release
    }
  )
  fleet.run(4 * HOUR)
  t.ok(fleet.nodes.slice(0, 50).some((node) => runs(node, urgent)))
})

test('with urgent = "no", windows also apply to urgent releases', (t) => {
  const { fleet } = createFleet(1)
  const [node] = fleet.nodes
  if (node === undefined) return t.fail('no node')
  node.self = { operatorPolicy: operatorPolicy({ windows: [night], urgentWaits: true }) }
  const small = readPolicyFile({ plan: 'small' }, { nodes: 1 }).policy
  const release = fleet.release(2, { ...small, mode: { ...small.mode, urgent: true } })
  fleet.run(5 * HOUR)
  t.absent(runs(node, release))
  fleet.run(DAY)
  t.ok(runs(node, release))
})

test('a critical release skips the node delay unless the operator opts out', (t) => {
  for (const urgentWaits of [false, true]) {
    const { fleet } = createFleet(1)
    const [node] = fleet.nodes
    if (node === undefined) return t.fail('no node')
    node.self = { operatorPolicy: operatorPolicy({ jitterMs: 90 * DAY, urgentWaits }) }
    const small = readPolicyFile({ plan: 'small', critical: true }, { nodes: 1 }).policy
    const release = fleet.release(2, small)
    fleet.run(5 * HOUR)
    t.is(runs(node, release), !urgentWaits)
  }
})

test('windows and holds are checked again before the handover', (t) => {
  const { fleet } = createFleet(1)
  const [node] = fleet.nodes
  if (node === undefined) return t.fail('no node')
  node.self = {
    operatorPolicy: operatorPolicy({
      windows: [{ ...night, startMinute: 9 * 60, lengthMs: 3 * HOUR }]
    })
  }
  const release = fleet.release(2, plan(1))
  const input = fleet.inputOf(node)
  t.is(findOperatorBlock(input, release), null)
  const later = findOperatorBlock({ ...input, nowMs: input.nowMs + 4 * HOUR }, release)
  t.is(later?.id, 'window')
  t.is(findOperatorBlock({ ...input, self: { ...input.self, hold: true } }, release)?.id, 'hold')
  t.is(
    findOperatorBlock({ ...input, self: { ...input.self, skipped: [release] } }, release)?.id,
    'hold'
  )
  t.is(findOperatorBlock(input, Uint8Array.of(1)), null, 'an unknown release is not evaluated')
})

test('S50 a returning node installs the barrier release before later ones', (t) => {
  const fleet = new SimulatedFleet({ nodes: 3, latencyMs: 10_000 })
  const small = readPolicyFile({ plan: 'small' }, { nodes: 3 }).policy
  const first = fleet.installFirst(small, MINUTE)
  const everywhere = (release: Bytes) => () => fleet.running(release) === 3
  const barrier = fleet.release(2, small)
  fleet.run(9 * DAY)
  t.ok(everywhere(barrier)())
  const barriers = [{ release: barrier, reason: 'state' }]
  const third = fleet.release(3, { ...small, targeting: { ...small.targeting, barriers } })
  fleet.run(9 * DAY)
  t.ok(everywhere(third)(), 'nodes past the barrier upgrade directly')
  const away = fleet.addNode()
  away.running = first
  away.nextMs = fleet.nowMs
  const order = [toHex(first)]
  fleet.run(9 * DAY, () => {
    const hex = away.running === null ? '' : toHex(away.running)
    if (order.at(-1) !== hex) order.push(hex)
    return hex === toHex(third)
  })
  t.alike(order, [first, barrier, third].map(toHex))
})

test('S50 a node blocked by a barrier reports the reason', (t) => {
  const { fleet } = createFleet(1)
  const [node] = fleet.nodes
  if (node === undefined) return t.fail('no node')
  const base = plan(1)
  const barriers = [{ release: Uint8Array.from({ length: 32 }, () => 9), reason: 'state' }]
  const release = fleet.release(2, { ...base, targeting: { ...base.targeting, barriers } })
  fleet.run(HOUR)
  t.absent(runs(node, release))
  t.ok(conditionOf(node, 'barrier')?.text.endsWith('must be installed first: state'))
})
