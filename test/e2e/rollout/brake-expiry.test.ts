// One signer brakes a rollout and the brake expires unattended. What happens next depends only on
// the evidence the fleet has collected.
import test from 'brittle'
import { toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import { quickPlan, stagesOf } from '../../support/core/rollout/quick-plan.ts'
import { SimulatedFleet, type SimulatedNode } from '../../support/core/rollout/simulated-fleet.ts'

/** Three stages with bakes of half an hour. */
function plan(nodes: number): Policy {
  const gate = { settle: '30s', checkpoints: ['2m', '10m', '60m', '3h', '6h'] }
  return quickPlan(nodes, { stages: stagesOf([40, 70, 100], '30m'), gate })
}

const phaseOf = (node: SimulatedNode | undefined) => node?.decision?.view.phase
const stageOf = (node: SimulatedNode | undefined) => node?.decision?.view.stage ?? 0
const eValue = (node: SimulatedNode | undefined) => node?.decision?.view.e ?? 0

/** Runs 60 nodes until the first stage has upgraded. */
function startFirstStage(): { fleet: SimulatedFleet; release: Bytes; watcher: SimulatedNode } {
  const fleet = new SimulatedFleet({ nodes: 60, latencyMs: 30_000 })
  fleet.installFirst(plan(60), MINUTE)
  const release = fleet.release(2, plan(60))
  fleet.run(3 * HOUR, () => fleet.nodes.every((node) => phaseOf(node) === 'baking'))
  // Upgrades are spread over a quarter of the bake.
  fleet.run(8 * MINUTE)
  const hex = toHex(release)
  const watcher = fleet.nodes.find(({ running }) => toHex(running!) !== hex)!
  return { fleet, release, watcher }
}

/** Makes `count` upgraded nodes fail. */
function fail(fleet: SimulatedFleet, release: Bytes, count: number): void {
  const hex = toHex(release)
  const canaries = fleet.nodes.filter(({ running }) => toHex(running!) === hex)
  for (const node of canaries.slice(0, count)) {
    node.failsAtMs = fleet.nowMs
    node.nextMs = fleet.nowMs
  }
}

test('without failures, the stage bakes again after expiry and the rollout completes', (t) => {
  const { fleet, release, watcher } = startFirstStage()
  const upgraded = fleet.running(release)
  t.is(fleet.brake(release, DAY), 'accepted')
  fleet.run(DAY - 1)
  t.is(fleet.running(release), upgraded, 'no upgrades while braked')
  t.alike(watcher.decision?.halted, [], 'a brake does not halt the rollout')
  fleet.brake(release, DAY)
  fleet.run(20 * MINUTE)
  t.is(stageOf(watcher), 1, 'the bake restarts after expiry')
  fleet.run(8 * HOUR, () => fleet.nodes.every((node) => phaseOf(node) === 'completed'))
  fleet.run(HOUR)
  t.is(fleet.running(release), 60)
})

test('with some failures, the rollout stalls until the signers resume it', (t) => {
  const { fleet, release, watcher } = startFirstStage()
  fail(fleet, release, 5)
  fleet.run(MINUTE)
  t.ok(
    eValue(watcher) >= 10 && eValue(watcher) < 100,
    `E ${eValue(watcher)} holds and does not halt`
  )
  const upgraded = fleet.running(release)
  fleet.brake(release, DAY)
  fleet.run(DAY + 6 * HOUR)
  t.is(fleet.running(release), upgraded, 'no further upgrades')
  t.is(stageOf(watcher), 1)
  t.is(phaseOf(watcher), 'stalled', 'waits for the signers')
  t.alike(watcher.decision?.halted, [])
  // The signers find the failures unrelated to the release.
  fleet.control(release, { action: 'resume', resume: 1 })
  fleet.run(8 * HOUR, () => stageOf(watcher) > 1)
  t.ok(stageOf(watcher) > 1, 'a resume resets the evidence')
})

test('with many failures, the fleet halts while braked', (t) => {
  const { fleet, release, watcher } = startFirstStage()
  fleet.brake(release, DAY)
  fleet.run(5 * MINUTE)
  fail(fleet, release, 100)
  fleet.run(20 * MINUTE)
  t.is(fleet.running(release), 0)
  t.alike(watcher.decision?.halted, [release])
  fleet.run(DAY + HOUR)
  t.is(fleet.running(release), 0, 'expiry does not undo the halt')
})
