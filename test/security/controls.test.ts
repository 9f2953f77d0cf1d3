// Quorum actions during a rollout: signer removal, abort, replayed controls and widening.
import test, { type TestContext } from 'brittle'
import { toHex, type Bytes } from '../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../lib/core/base/units.ts'
import type { Control } from '../../lib/core/records/authority/control.ts'
import type { Policy } from '../../lib/core/records/authority/policy.ts'
import type { Statement } from '../../lib/core/records/authority/statement.ts'
import { quickPlan, stagesOf } from '../support/core/rollout/quick-plan.ts'
import { toZ32 } from '../../lib/core/trust/z32.ts'
import type { NodeHarness } from '../support/daemon/node-harness.ts'
import { SimulatedFleet } from '../support/core/rollout/simulated-fleet.ts'
import {
  headUnder,
  idOfStatement,
  makeControl,
  makeTrust,
  signControl,
  signed,
  signTrust,
  testNowMs
} from '../support/core/statements.ts'
import { network, release, runningNode } from '../support/daemon/upgraded-node.ts'

const first = release(1)
const second = release(2)
const secondId = idOfStatement(second)
const nameOf = (statement: Statement): string => toZ32(idOfStatement(statement))

/** Removes signer 2, who signed both releases. */
const without2 = signTrust(
  network.id,
  makeTrust({
    version: 2,
    membership: 'open',
    roles: { release: { members: [1, 3], threshold: 2 } }
  }),
  [1, 2]
)

function control(fields: Partial<Control>, minutes = 1): Statement {
  const head = headUnder(1, network.id, testNowMs + minutes * MINUTE)
  return signControl(network.id, makeControl(network.id, secondId, { head, ...fields }))
}

/** A node that runs the first release. */
async function upgradable(t: TestContext): Promise<NodeHarness> {
  const ctx = await runningNode(t)
  ctx.actions.length = 0
  ctx.store.fetched = 0
  return ctx
}

test('S19 a release without a quorum is not fetched', async (t) => {
  const ctx = await upgradable(t)
  await ctx.deliver(second, without2)
  await ctx.run(HOUR)
  t.is(ctx.store.fetched, 0)
  const why = await ctx.node.why(nameOf(second))
  t.alike([why.state, why.first], ['waiting', 'signatures'])
  t.is(why.conditions.find(({ id }) => id === 'signatures')?.code, 'THRESHOLD_NOT_MET')
  t.is(why.sentence, 'waiting: 1 of 2 signatures (p1) under trust 2')
})

test('S19 the quorum is rechecked before unpacking and can be restored', async (t) => {
  const ctx = await upgradable(t)
  let isDelivered = false
  ctx.deployer.beforeAppend = async (lines) => {
    const isWanted = lines.some((line) => line.tag === 'edge' && line.edge === 1)
    if (isWanted && !isDelivered) {
      isDelivered = true
      await ctx.deliver(without2)
    }
  }
  await ctx.deliver(second)
  await ctx.run(HOUR)
  t.ok(isDelivered, 'the release was the target while it had a quorum')
  t.is(ctx.store.fetched, 0, 'the release was not unpacked')
  t.is(ctx.deployer.state.op, null)
  t.alike((await ctx.node.status()).quarantine, [], 'the failure is not attributed to the release')
  await ctx.deliver(signed(second, [3]))
  await ctx.run(2 * HOUR)
  t.is(ctx.node.runs(), nameOf(second), 'the rollout continues with two current signers')
})

test('S19 the quorum is rechecked after the fetch', async (t) => {
  const ctx = await upgradable(t)
  ctx.store.whileFetching = async () => await ctx.deliver(without2)
  await ctx.deliver(second)
  await ctx.run(HOUR)
  t.is(ctx.store.fetched, 1)
  t.absent(ctx.actions.some((action) => action === 'do verify' || action === 'do place'))
  t.is(ctx.deployer.state.op, null)
})

test('S19 the quorum is rechecked before cutover; the committed release stays', async (t) => {
  const ctx = await upgradable(t)
  ctx.deployer.beforeAppend = async (lines) => {
    const isTurn = lines.some((line) => line.tag === 'edge' && line.edge === 7)
    if (isTurn) await ctx.deliver(without2)
  }
  await ctx.deliver(second)
  await ctx.run(HOUR)
  t.ok(ctx.actions.includes('do confirm'), 'the node was due to upgrade')
  t.absent(ctx.actions.includes('do start'))
  t.is(ctx.node.runs(), nameOf(first), 'that release has also lost its quorum')
  const why = await ctx.node.why(nameOf(first))
  t.is(why.state, 'running')
  t.ok(why.sentence.startsWith('running: 1.0.0, which stays; '), why.sentence)
  t.ok(why.sentence.endsWith('1 of 2 signatures (p1) under trust 2'), why.sentence)
})

test('S64 during the trial an abort rolls back and a pause does not', async (t) => {
  for (const [action, runs] of [
    ['abort', first],
    ['pause', second]
  ] as const) {
    const ctx = await upgradable(t)
    await ctx.deliver(second)
    const isOnTrial = () => ctx.deployer.state.op?.state === 'trial'
    for (let guard = 0; guard < 100 && !isOnTrial(); guard++) await ctx.run(2 * MINUTE)
    t.ok(isOnTrial())
    await ctx.deliver(control({ action }))
    await ctx.run(HOUR)
    t.is(ctx.node.runs(), nameOf(runs), action)
    t.alike(ctx.failures, [])
    await ctx.close()
  }
})

test('S65 replaying a lifted pause or abort has no effect', async (t) => {
  for (const action of ['pause', 'abort'] as const) {
    const ctx = await upgradable(t)
    const refusal = control({ action })
    await ctx.deliver(second, refusal)
    await ctx.run(HOUR)
    t.is(ctx.store.fetched, 0, action)
    const lifts = [idOfStatement(refusal)]
    await ctx.deliver(control({ action: 'resume', resume: 1, lifts }, 2))
    const again = await ctx.deliver(refusal)
    t.is(again?.tag, 'known', 'replayed by another peer')
    await ctx.deliver(control({ action: 'resume', resume: 1, lifts: [] }, 3))
    await ctx.run(4 * HOUR)
    t.is(ctx.node.runs(), nameOf(second))
    await ctx.close()
  }
})

test('S66 rejects a widen beyond the signed stages', async (t) => {
  const ctx = await upgradable(t)
  await ctx.deliver(second)
  for (const stage of [2, 64]) {
    const verdict = await ctx.deliver(control({ action: 'widen', stage }))
    t.is(verdict !== null && 'code' in verdict ? verdict.code : null, 'CONTROL_OUT_OF_BOUNDS')
  }
})

/** Three stages; a bake of ten minutes each. */
function stages(nodes: number, overrides: object = {}): Policy {
  return quickPlan(nodes, { stages: stagesOf([25, 50, 100], '10m'), ...overrides })
}

function createFleet(overrides: object = {}): { fleet: SimulatedFleet; next: Bytes } {
  const fleet = new SimulatedFleet({ nodes: 100, latencyMs: 5_000 })
  fleet.installFirst(stages(100), MINUTE)
  const next = fleet.release(2, stages(100, overrides))
  const isBaking = () => fleet.nodes.every(({ decision }) => decision?.view.phase === 'baking')
  // Baking starts once the quota is met; the rest of the stage upgrades shortly after.
  fleet.run(2 * HOUR, () => isBaking() && fleet.running(next) >= 6)
  return { fleet, next }
}

test('S64 a halt rolls back healthy nodes only while few are exposed', (t) => {
  const few = [9, 50, 100].map((share) => ({ share, bake: '10m' }))
  for (const [overrides, rolledBack] of [
    [{ stages: few, undoSpread: '1m' }, true],
    [{ stages: few, onHalt: 'stop' }, false],
    [{}, false]
  ] as const) {
    const { fleet, next } = createFleet(overrides)
    const hex = toHex(next)
    const canaries = fleet.nodes.filter(({ running }) => toHex(running!) === hex)
    for (const node of canaries.slice(1)) {
      node.failsAtMs = fleet.nowMs
      node.nextMs = fleet.nowMs
    }
    fleet.run(5 * MINUTE)
    t.alike(fleet.nodes[0]?.decision?.halted, [next])
    t.is(toHex(canaries[0]!.running!) !== hex, rolledBack, 'the healthy node')
    t.is(fleet.running(next) > 0, !rolledBack)
  }
})

const stageOf = (fleet: SimulatedFleet) => fleet.nodes[0]?.decision?.view.stage

test('S66 a widen skips waiting, never the first bake', (t) => {
  const { fleet, next } = createFleet()
  const run = fleet.nodes[0]!.memory.runs[toHex(next)]!
  fleet.control(next, { action: 'widen', stage: 3 })
  fleet.run(run.staged.bakeMs! + 10 * MINUTE - 1 - fleet.nowMs)
  t.is(stageOf(fleet), 1)
  fleet.run(MINUTE)
  t.is(stageOf(fleet), 3, 'stage 2 is skipped, including its bake')
})

test('S66 a widen does not override a brake, after which the bake restarts', (t) => {
  const { fleet, next } = createFleet()
  fleet.brake(next, HOUR)
  fleet.control(next, { action: 'widen', stage: 2 })
  fleet.run(HOUR + 9 * MINUTE)
  t.is(stageOf(fleet), 1)
  fleet.run(2 * MINUTE)
  t.is(stageOf(fleet), 2)
})

test('S66 a widen does not override an unconfirmed halt', (t) => {
  const { fleet, next } = createFleet()
  fleet.coverage = 800_000
  for (const node of fleet.nodes) {
    if (toHex(node.running!) !== toHex(next)) continue
    node.failsAtMs = fleet.nowMs
    node.nextMs = fleet.nowMs
  }
  fleet.run(HOUR)
  t.is(fleet.nodes[0]?.decision?.view.phase, 'stalled', 'crossed, and not covered')
  fleet.control(next, { action: 'widen', stage: 3 })
  fleet.run(HOUR)
  t.is(stageOf(fleet), 1)
  t.is(fleet.nodes[0]?.decision?.view.phase, 'stalled')
})
