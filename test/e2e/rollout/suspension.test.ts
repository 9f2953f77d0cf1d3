// Tests rollouts suspended by brakes, missing beacons or clock skew. Measurement continues but
// stages do not advance; afterwards the bake either restarts or resumes.
import test from 'brittle'
import { toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import type { Decision } from '../../../lib/core/rollout/state/decision.ts'
import { quickPlan } from '../../support/core/rollout/quick-plan.ts'
import { idOf } from '../../support/core/statements.ts'
import {
  SimulatedFleet,
  type SimulatedNode,
  type SimulatedFleetOptions
} from '../../support/core/rollout/simulated-fleet.ts'

function threeStagePlan(nodes: number, overrides: object = {}): Policy {
  return quickPlan(nodes, { undoSpread: '1m', fillWithin: '30m', ...overrides })
}

const beacons = { beacon: { members: [21, 22, 23], threshold: 1 } }

function createFleet(options: Partial<SimulatedFleetOptions> = {}): {
  fleet: SimulatedFleet
  first: Bytes
} {
  const fleet = new SimulatedFleet({ nodes: 100, latencyMs: 10_000, ...options })
  const first = fleet.release(1, threeStagePlan(fleet.nodes.length))
  fleet.installed(first)
  if (options.roles?.beacon !== undefined) fleet.beacon(21, 1)
  fleet.run(MINUTE)
  return { fleet, first }
}

const runOf = (node: SimulatedNode | undefined, release: Bytes) => node?.memory.runs[toHex(release)]
const phaseOf = (node: SimulatedNode | undefined) => node?.decision?.view.phase
const stageOf = (node: SimulatedNode | undefined) => node?.decision?.view.stage ?? 0

function conditionOf(
  node: SimulatedNode | undefined,
  id: string
): Decision['conditions'][number] | undefined {
  return node?.decision?.conditions.find((condition) => condition.id === id)
}

/** A node that has not switched yet. */
function waitingNode(fleet: SimulatedFleet, release: Bytes): SimulatedNode {
  const hex = toHex(release)
  return fleet.nodes.find(({ running }) => running === null || toHex(running) !== hex)!
}

/** Runs until the first stage is baking on every node. */
function runUntilBaking(fleet: SimulatedFleet, release: Bytes): void {
  fleet.run(2 * HOUR, () => fleet.nodes.every((node) => phaseOf(node) === 'baking'))
  if (stageOf(fleet.nodes[0]) !== 1) throw new Error(`${phaseOf(fleet.nodes[0])}`)
  if (fleet.running(release) === 0) throw new Error('no node upgraded')
}

const isCompleted = (fleet: SimulatedFleet) => () =>
  fleet.nodes.every((node) => phaseOf(node) === 'completed')

test('S104 a brake suspends a stage without stalling, and the bake then restarts', (t) => {
  const { fleet } = createFleet()
  const release = fleet.release(2, threeStagePlan(100))
  runUntilBaking(fleet, release)
  const upgraded = fleet.running(release)
  t.is(fleet.brake(release, 2 * HOUR), 'accepted')
  const endMs = fleet.nowMs + 2 * HOUR
  fleet.run(HOUR)
  t.is(fleet.running(release), upgraded, 'no upgrades while braked')
  const node = waitingNode(fleet, release)
  t.is(phaseOf(node), 'hold', 'held, not stalled')
  t.is(conditionOf(node, 'brake')?.ok, false)
  t.is(conditionOf(node, 'brake')?.code, 'PAUSED')
  t.is(conditionOf(node, 'brake')?.text, 'braked by p1 (outage: "stop"), 1 h 0 min left')
  fleet.run(endMs - fleet.nowMs + 30 * SECOND)
  t.is(stageOf(node), 1, 'expiry does not advance the stage')
  t.is(conditionOf(node, 'brake')?.text, 'no brake')
  t.is(runOf(node, release)?.staged.bakeMs, endMs, 'the bake counts from its end')
  fleet.run(endMs + 8 * MINUTE - 1 - fleet.nowMs)
  t.is(stageOf(node), 1, 'one more full bake')
  fleet.run(MINUTE)
  t.is(stageOf(node), 2)
  fleet.run(6 * HOUR, isCompleted(fleet))
  t.ok(isCompleted(fleet)(), 'the rollout completes')
})

test('S104 a node offline during a brake restarts the bake from its expiry', (t) => {
  const { fleet } = createFleet()
  const release = fleet.release(2, threeStagePlan(100))
  runUntilBaking(fleet, release)
  const sleeper = waitingNode(fleet, release)
  sleeper.off = true
  fleet.brake(release, 5 * MINUTE)
  const endMs = fleet.nowMs + 5 * MINUTE
  fleet.run(6 * MINUTE)
  sleeper.off = false
  sleeper.nextMs = fleet.nowMs
  fleet.run(SECOND)
  t.is(runOf(sleeper, release)?.staged.bakeMs, endMs)
  t.is(runOf(sleeper, release)?.lapsedMs, endMs)
})

test('S104 a brake restarts the fill deadline from its expiry', (t) => {
  const { fleet } = createFleet()
  const release = fleet.release(2, threeStagePlan(100))
  fleet.run(2 * HOUR, () => fleet.running(release) > 0)
  t.is(phaseOf(fleet.nodes[0]), 'filling')
  fleet.brake(release, 2 * HOUR)
  fleet.run(119 * MINUTE)
  t.is(phaseOf(fleet.nodes[0]), 'filling', 'far beyond `fillWithin`, and not stalled')
  fleet.run(HOUR, () => phaseOf(fleet.nodes[0]) !== 'filling')
  t.is(phaseOf(fleet.nodes[0]), 'baking')
})

test('halts and rollbacks still happen during a brake', (t) => {
  const { fleet, first } = createFleet()
  const release = fleet.release(2, threeStagePlan(100))
  runUntilBaking(fleet, release)
  fleet.brake(release, DAY)
  fleet.run(MINUTE)
  const canaries = fleet.nodes.filter(({ running }) => toHex(running!) === toHex(release))
  for (const node of canaries) {
    node.failsAtMs = fleet.nowMs
    node.nextMs = fleet.nowMs
  }
  fleet.run(10 * MINUTE)
  t.is(fleet.running(first), 100)
  t.ok(
    fleet.nodes.every(({ decision }) => decision?.halted.length === 1),
    'every node halts'
  )
})

test('a brake on another release, or below the key threshold, has no effect', (t) => {
  const { fleet, first } = createFleet({ roles: { brake: { members: [1, 2, 3], threshold: 2 } } })
  const release = fleet.release(2, threeStagePlan(100))
  runUntilBaking(fleet, release)
  t.is(fleet.brake(first, DAY), 'accepted')
  t.is(fleet.brake(release, DAY), 'accepted')
  fleet.run(9 * MINUTE)
  const node = waitingNode(fleet, release)
  t.is(stageOf(node), 2)
  t.is(conditionOf(node, 'brake')?.ok, true)
  t.is(conditionOf(node, 'brake')?.text, 'braked by p1, which is too few keys')
  fleet.brake(release, HOUR, 2)
  fleet.run(SECOND)
  t.is(conditionOf(waitingNode(fleet, release), 'brake')?.ok, false, 'two keys meet the threshold')
})

test('S37 stale beacons pause the bake, and the next beacon resumes it', (t) => {
  const { fleet } = createFleet({ roles: beacons })
  const heardMs = fleet.nowMs - MINUTE
  const stages = [25, 50, 100].map((share) => ({ share, bake: '2h' }))
  const release = fleet.release(2, threeStagePlan(100, { stages }))
  runUntilBaking(fleet, release)
  const node = waitingNode(fleet, release)
  const bakeMs = runOf(node, release)?.staged.bakeMs ?? 0
  const staleMs = heardMs + HOUR
  t.ok(fleet.nowMs < staleMs && staleMs < bakeMs + 2 * HOUR, 'the beacons end in mid-bake')
  fleet.run(staleMs - fleet.nowMs)
  fleet.wake()
  fleet.run(1)
  const upgraded = fleet.running(release)
  fleet.run(7 * HOUR)
  t.is(fleet.running(release), upgraded, 'no upgrades')
  t.is(stageOf(node), 1)
  t.is(conditionOf(node, 'trust')?.code, 'STALE')
  t.is(phaseOf(node), 'hold', 'the rollout is not stalled')
  fleet.beacon(21, 3)
  const backMs = fleet.nowMs
  fleet.run(SECOND)
  t.is(conditionOf(node, 'trust')?.ok, true)
  const pausedMs = backMs - staleMs
  const now = runOf(node, release)?.staged.bakeMs ?? 0
  t.ok(Math.abs(now - bakeMs - pausedMs) < MINUTE, 'elapsed bake time is kept')
})

test('S37 a first install proceeds when stale but not when frozen', (t) => {
  const { fleet, first } = createFleet({ roles: beacons })
  const fresh = fleet.addNode()
  fresh.off = true
  fleet.run(2 * HOUR)
  const stale = fleet.step(fresh)
  t.alike(stale.act, { tag: 'fetch', release: first }, 'stale')
  fleet.nowMs += DAY
  const frozen = fleet.step(fresh)
  t.is(frozen.act.tag, 'wait', 'frozen')
  t.is(frozen.conditions.find(({ ok }) => ok === false)?.code, 'FROZEN')
  fleet.beacon(21, 2)
  t.is(fleet.step(fresh).act.tag, 'upgrade', 'a newer beacon ends the suspension')
})

test('S39 S40 upgrades stop when most beacons name unavailable statements', (t) => {
  const { fleet } = createFleet({ roles: beacons })
  const release = fleet.release(2, threeStagePlan(100))
  runUntilBaking(fleet, release)
  const node = waitingNode(fleet, release)
  for (const by of [21, 22, 23]) fleet.beacon(by, 5)
  fleet.beacon(22, 6, { digest: idOf(7) })
  fleet.run(9 * MINUTE)
  t.is(stageOf(node), 2, 'one beacon of three has no effect')
  fleet.beacon(23, 6, { digest: idOf(7) })
  fleet.run(SECOND)
  t.is(conditionOf(node, 'trust')?.code, 'WITHHELD')
  t.is(conditionOf(node, 'trust')?.text, 'no peer provides the statements announced by p22, p23')
  const upgraded = fleet.running(release)
  const trust = { trustVersion: 2, trustId: idOf(8) }
  fleet.beacon(22, 7, trust)
  fleet.beacon(23, 7, trust)
  fleet.run(20 * MINUTE)
  t.is(fleet.running(release), upgraded)
  t.is(conditionOf(node, 'trust')?.code, 'TRUST_WITHHELD')
  fleet.beacon(22, 8)
  fleet.beacon(23, 8)
  fleet.run(MINUTE)
  t.is(conditionOf(node, 'trust')?.ok, true, 'matching beacons clear the condition')
})

test('S47 a temporary forward clock jump does not shorten the bake', (t) => {
  const { fleet } = createFleet()
  const release = fleet.release(2, threeStagePlan(100))
  runUntilBaking(fleet, release)
  const node = waitingNode(fleet, release)
  const input = fleet.inputOf(node)
  const ahead = fleet.decide({
    ...input,
    nowMs: input.nowMs + 5 * HOUR,
    network: { ...input.network, clockSkewMs: -5 * HOUR }
  })
  const back = fleet.decide({ ...input, nowMs: input.nowMs + MINUTE, memory: ahead.memory })
  const before = runOf(node, release)
  const after = back.memory.runs[toHex(release)]
  t.is(after?.stage, 1)
  t.is(after?.staged.bakeMs, before?.staged.bakeMs)
})

test('S47 with over an hour of clock skew a node neither reports nor upgrades', (t) => {
  const { fleet } = createFleet()
  const release = fleet.release(2, threeStagePlan(100))
  const node = waitingNode(fleet, release)
  fleet.run(10 * MINUTE)
  const input = fleet.inputOf(node)
  for (const clockSkewMs of [2 * HOUR, -2 * HOUR]) {
    const off = { ...input, nowMs: input.nowMs + HOUR, network: { ...input.network, clockSkewMs } }
    const decision = fleet.decide(off)
    t.is(decision.evidence.length, 0, 'no census, no enrolment, no outcome')
    t.is(decision.act.tag, 'wait')
    t.is(decision.conditions.find(({ id }) => id === 'trust')?.code, 'CLOCK_SKEW')
  }
  const decision = fleet.decide({ ...input, nowMs: input.nowMs + HOUR })
  t.ok(decision.evidence.length > 0, 'it reports with a correct clock')
})
