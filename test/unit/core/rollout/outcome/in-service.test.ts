/** Outcomes that are stored, the choice of a rollback's target, and the weight of new nodes. */
import test from 'brittle'
import { toHex, type Bytes } from '../../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE } from '../../../../../lib/core/base/units.ts'
import { Pool } from '../../../../../lib/core/evidence/pool.ts'
import { fleetHistory, selectRollback } from '../../../../../lib/publisher/release/select.ts'
import { selectRecords } from '../../../../../lib/net/offline/select-records.ts'
import {
  inServiceExtension,
  inServiceOf
} from '../../../../../lib/core/records/authority/release-extensions.ts'
import type { Release } from '../../../../../lib/core/records/authority/release.ts'
import {
  outcomesToName,
  releasesToSeed
} from '../../../../../lib/core/rollout/outcome/in-service.ts'
import type { Decision } from '../../../../../lib/core/rollout/state/decision.ts'
import type { FleetKnowledge } from '../../../../../lib/core/rollout/outcome/outcome.ts'
import type { DecideInput } from '../../../../../lib/core/rollout/state/input.ts'
import { compilePlan } from '../../../../../lib/core/rollout/plan/presets.ts'
import { quickPlan, stagesOf } from '../../../../support/core/rollout/quick-plan.ts'
import {
  SimulatedFleet,
  type SimulatedNode
} from '../../../../support/core/rollout/simulated-fleet.ts'
import { makeArtifact } from '../../../../support/core/statements.ts'

/** Three nodes that have release 2 in service. */
function createFleet() {
  const bad = new Set<string>()
  const fleet = new SimulatedFleet({
    nodes: 3,
    behaves: (_, hex) => (bad.has(hex) ? 'crash' : 'good')
  })
  let seq = 0
  const publish = (fields: Partial<Release> = {}): Bytes =>
    fleet.release(++seq, compilePlan('auto', { nodes: 3 }), {
      artifacts: [makeArtifact(seq)],
      ...fields
    })
  const deploy = (isGood: boolean): Bytes => {
    const id = publish()
    if (!isGood) bad.add(toHex(id))
    fleet.run(2 * HOUR)
    return id
  }
  fleet.installed(publish())
  fleet.run(MINUTE)
  return { fleet, publish, deploy, good: deploy(true) }
}

/** A pool that knows no member, as after every node was revoked. */
function restored({ trustState, nowMs }: SimulatedFleet, wires: readonly Bytes[], isSigned = true) {
  const pool = new Pool(trustState, { verify: () => isSigned, memberOf: () => null })
  pool.restore(
    wires.map((wire) => ({ wire, receivedMs: 0 })),
    nowMs
  )
  return { trustState, pool, nowMs: nowMs + 100 * DAY }
}

test('stored evidence and bundles keep the release in service', (t) => {
  const { fleet, deploy, good } = createFleet()
  for (let i = 0; i < 5; i++) deploy(false)
  const stored = fleet.pool.durable().map(({ wire }) => wire)
  const authority = { trustState: fleet.trustState, list: () => [], read: () => null }
  const bundled = selectRecords({ authority, pool: fleet.pool } as never, null)
  for (const wires of [stored, bundled])
    t.alike(outcomesToName(restored(fleet, wires)).completed, [good])
  t.alike(outcomesToName(restored(fleet, stored, false)).completed, [], 'signatures are checked')
  t.alike(outcomesToName(restored(fleet, [])).completed, [], 'the first release is not presumed')
  const damaged = stored.map((wire) => wire.subarray(0, 40))
  t.alike(outcomesToName(restored(fleet, damaged)).completed, [])
})

test('a release names the one in service, which seeders then keep', (t) => {
  const { fleet, publish, deploy, good } = createFleet()
  const bad = deploy(false)
  const ext = inServiceExtension(outcomesToName(fleet))
  t.alike([ext[0]!.tag, toHex(ext[0]!.bytes)], [129, `01${toHex(good)}01${toHex(bad)}`])
  t.alike(inServiceOf({ ext: [{ tag: 129, bytes: Uint8Array.of(9) }] }).completed, [])
  const later = [1, 2, 3].map(() => publish({ ext }))
  t.alike(outcomesToName(restored(fleet, [])), { completed: [good], halted: [bad] })
  const seeded = releasesToSeed(fleet.trustState, 1).map(({ id }) => id)
  t.alike(seeded, [later[2], good])
})

function naming(id: Bytes): Partial<Release> {
  return { ext: inServiceExtension({ completed: [id], halted: [] }) }
}

test('the release in service is kept if its successor was named, and then halted', (t) => {
  const { fleet, publish, good } = createFleet()
  const halted = publish(naming(good))
  publish(naming(halted))
  const newest = [1, 2].map(() => publish(naming(good))).at(-1)
  const seeded = releasesToSeed(fleet.trustState, 1).map(({ id }) => id)
  t.alike(seeded, [newest, halted, good])
})

test('rollback skips releases that failed or never ran, and ends the live rollout', (t) => {
  const { fleet, publish, deploy, good } = createFleet()
  deploy(false)
  const live = publish()
  fleet.run(2 * MINUTE)
  publish()
  publish()
  const { target, ended } = selectRollback(fleetHistory(fleet, true), 'stable', null)
  t.alike([target.id, ended.id], [good, live])
})

/** The stage that is reached with 40 nodes that have just joined, and slow older ones. */
function stageWithNewNodes(older: number): number {
  class SlowFleet extends SimulatedFleet {
    override step(node: SimulatedNode): Decision {
      const decision = super.step(node)
      if (node.index < older) Object.assign(node, { staged: null, nextMs: this.nowMs + MINUTE })
      return decision
    }
  }
  const fleet = new SlowFleet({ nodes: older, latencyMs: 30_000 })
  const plan = quickPlan(older + 40, { stages: stagesOf([50, 100], '4m') })
  const first = fleet.release(1, plan)
  fleet.run(MINUTE)
  for (let i = 0; i < 40; i++) fleet.addNode({ issuedMs: fleet.nowMs })
  fleet.installed(first)
  fleet.run(5 * MINUTE)
  fleet.release(2, plan)
  fleet.run(30 * MINUTE)
  return fleet.nodes.at(-1)!.decision!.view.stage
}

test('new nodes widen a stage, unless it has older nodes and none of those succeeded', (t) => {
  t.is(stageWithNewNodes(0), 2)
  t.is(stageWithNewNodes(10), 1)
})

/** A fleet in which the nodes that run `blocked` find a rise in memory. */
class BlockingFleet extends SimulatedFleet {
  blocked = ''

  override inputOf(node: SimulatedNode): DecideInput {
    const input = super.inputOf(node)
    const release = input.node.running
    if (release === null || toHex(release) !== this.blocked) return input
    const analysis = { release, state: 'passed', hold: 'memory rose', isFirstNode: true } as const
    return { ...input, node: { ...input.node, analysis } }
  }
}

function rollbackTarget(knowledge: FleetKnowledge): number {
  return selectRollback(fleetHistory(knowledge, true), 'stable', null).target.body.seq
}

test('rollback never chooses a blocked second release, at any moment of its fix', (t) => {
  for (const nodes of [1, 2, 3]) {
    const fleet = new BlockingFleet({ nodes })
    const publish = (seq: number): Bytes =>
      fleet.release(seq, compilePlan('auto', { nodes }), { artifacts: [makeArtifact(seq)] })
    // The nodes sign no verdict on a first release that is followed so soon.
    fleet.installed(publish(1))
    fleet.blocked = toHex(publish(2))
    fleet.run(30 * MINUTE)
    t.is(fleet.pool.aggregate(fleet.blocked).held, 1)
    const fix = publish(3)
    for (const ms of [0, 5_000, MINUTE, 10 * MINUTE, HOUR]) {
      fleet.run(ms)
      t.is(rollbackTarget(fleet), 1, `${nodes} nodes, ${ms} ms later`)
    }
    t.alike(outcomesToName(fleet).completed, [fix])
    const stored = fleet.pool.durable().map(({ wire }) => wire)
    t.is(rollbackTarget(restored(fleet, stored)), 1, 'also once the reports are gone')
    t.is(rollbackTarget(restored(fleet, [])), 2, 'nodes that never report go back by one release')
  }
})
