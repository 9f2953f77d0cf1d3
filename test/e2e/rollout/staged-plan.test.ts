/** Tests staged rollouts on a simulated fleet. */
import test from 'brittle'
import { toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import { armOf } from '../../../lib/core/evidence/stage-plan.ts'
import { drawPosition } from '../../../lib/core/evidence/draws.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import type { Artifact } from '../../../lib/core/records/authority/release.ts'
import { encodeEvidence, sealEvidence } from '../../../lib/core/records/evidence/envelope.ts'
import type { EvidenceDraft } from '../../../lib/core/records/evidence/types.ts'
import { quickPlan, stagesOf } from '../../support/core/rollout/quick-plan.ts'
import { makeRelease } from '../../support/core/statements.ts'
import {
  SimulatedFleet,
  type SimulatedNode,
  type SimulatedFleetOptions
} from '../../support/core/rollout/simulated-fleet.ts'

function fiveStagePlan(nodes: number, overrides: object = {}): Policy {
  const stages = stagesOf([5, 20, 50, 75, 100], '4m', '8m')
  return quickPlan(nodes, { stages, undoSpread: '1m', fillWithin: '2h', ...overrides })
}

function createFleet(options: SimulatedFleetOptions): { fleet: SimulatedFleet; first: Bytes } {
  const fleet = new SimulatedFleet({ latencyMs: 10_000, ...options })
  const first = fleet.installFirst(fiveStagePlan(options.nodes), MINUTE)
  return { fleet, first }
}

/** The first `count` starts succeed and all later ones crash. */
function goodFirst(count: number): () => 'good' | 'crash' {
  let starts = 0
  return () => (starts++ < count ? 'good' : 'crash')
}

const phaseOf = (node: SimulatedNode | undefined) => node?.decision?.view.phase
const stageOf = (node: SimulatedNode | undefined) => node?.decision?.view.stage ?? 0

test('two hundred nodes widen stage by stage and complete, the hold-back last', (t) => {
  const { fleet } = createFleet({ nodes: 200 })
  const release = fleet.release(2, fiveStagePlan(200))
  let exposedAtFirst = 0
  fleet.run(6 * HOUR, () => {
    if (stageOf(fleet.nodes[0]) === 1)
      exposedAtFirst = Math.max(exposedAtFirst, fleet.running(release))
    return fleet.nodes.every((node) => phaseOf(node) === 'completed')
  })
  t.ok(exposedAtFirst > 4 && exposedAtFirst < 30, `${exposedAtFirst} nodes in the first 5 %`)
  t.ok(
    fleet.nodes.every((node) => phaseOf(node) === 'completed'),
    'completed on every node'
  )
  fleet.run(10 * MINUTE)
  t.is(fleet.running(release), 200)
  const tags = new Set(fleet.published.map(({ draft }) => draft.body.tag))
  t.alike([...tags].toSorted(), ['census', 'enrol', 'outcome', 'verdict'])
})

test('S68 a crashing release is halted in its first stage and rolled back', (t) => {
  const { fleet, first } = createFleet({ nodes: 200, behaves: () => 'crash' })
  const release = fleet.release(2, fiveStagePlan(200))
  fleet.run(HOUR)
  t.alike(fleet.nodes[0]?.decision?.halted, [release])
  t.is(stageOf(fleet.nodes[0]), 1)
  const tried = fleet.nodes.filter(({ attempts }) => attempts.length > 0).length
  t.ok(tried <= 30, `${tried} nodes tried it`)
  t.is(fleet.running(first), 200)
  t.ok(
    fleet.nodes.every(({ attempts }) => attempts.length <= 1),
    'no retries'
  )
})

test('S64 healthy nodes also roll back when exposure is low', (t) => {
  const { fleet, first } = createFleet({ nodes: 200, behaves: goodFirst(3) })
  const release = fleet.release(2, fiveStagePlan(200))
  fleet.run(2 * HOUR, () => fleet.nodes[0]?.decision?.halted.length === 1)
  const upgraded = fleet.running(release)
  t.ok(upgraded > 0, `${upgraded} healthy nodes run it when it halts`)
  fleet.run(2 * MINUTE)
  t.is(fleet.running(first), 200)
})

test('S64 onHalt "stop" ends upgrades without rolling back', (t) => {
  const { fleet } = createFleet({ nodes: 200, behaves: goodFirst(3) })
  const release = fleet.release(2, fiveStagePlan(200, { onHalt: 'stop' }))
  fleet.run(2 * HOUR, () => fleet.nodes[0]?.decision?.halted.length === 1)
  const upgraded = fleet.running(release)
  fleet.run(10 * MINUTE)
  t.is(fleet.running(release), upgraded)
  t.ok(upgraded > 0)
})

test('S63 without coverage the evidence holds and stalls, and does not halt', (t) => {
  const { fleet } = createFleet({ nodes: 200, behaves: () => 'crash', coverage: 800_000 })
  const release = fleet.release(2, fiveStagePlan(200))
  fleet.run(2 * HOUR)
  t.alike(fleet.nodes[0]?.decision?.halted, [])
  t.is(phaseOf(fleet.nodes[0]), 'stalled')
  const tried = fleet.nodes.filter(({ attempts }) => attempts.length > 0).length
  t.ok(tried <= 30, `${tried} tried it`)
  fleet.coverage = 1_000_000
  const halted = () => fleet.nodes[0]?.decision?.halted ?? []
  fleet.run(HOUR, () => halted().length > 0)
  t.alike(halted(), [release], 'halts once coverage is restored')
})

test('S62 a stage does not advance without its quota of reports', (t) => {
  const { fleet } = createFleet({ nodes: 200 })
  const release = fleet.release(2, fiveStagePlan(200))
  for (const node of fleet.nodes) node.mute = true
  fleet.run(4 * HOUR)
  t.is(stageOf(fleet.nodes[0]), 1)
  t.is(phaseOf(fleet.nodes[0]), 'stalled')
  t.ok(fleet.running(release) < 30)
})

test('S69 a newer release waits; `supersedes` ends the active rollout at its current stage', (t) => {
  const { fleet } = createFleet({ nodes: 200 })
  const second = fleet.release(2, fiveStagePlan(200))
  fleet.run(10 * MINUTE)
  const third = fleet.release(3, fiveStagePlan(200))
  fleet.run(MINUTE)
  t.alike(fleet.nodes[0]?.decision?.view.release, second)
  t.alike(fleet.nodes[0]?.decision?.view.queued, [third])
  const upgraded = fleet.running(second)
  const fourth = fleet.release(4, fiveStagePlan(200), { supersedes: second })
  fleet.run(2 * MINUTE)
  t.alike(fleet.nodes[0]?.decision?.view.release, fourth)
  t.ok(fleet.running(second) <= upgraded + 1, 'never started again')
  fleet.run(6 * HOUR)
  t.is(fleet.running(fourth), 200)
  t.is(fleet.running(third), 0, 'the skipped release never starts')
})

test('S66 a widen skips waiting, but not the first bake', (t) => {
  const { fleet } = createFleet({ nodes: 200 })
  const release = fleet.release(2, fiveStagePlan(200))
  fleet.run(2 * MINUTE)
  fleet.control(release, { action: 'widen', stage: 3 })
  fleet.run(MINUTE)
  t.is(stageOf(fleet.nodes[0]), 1, 'the first bake is not over')
  fleet.run(15 * MINUTE)
  t.ok(stageOf(fleet.nodes[0]) >= 3)
})

test('S57 an invalid signed policy blocks every node', (t) => {
  const { fleet } = createFleet({ nodes: 10 })
  const policy = fiveStagePlan(10)
  const gate = { ...policy.gate, rho0: 9_000 }
  const release = fleet.release(2, { ...policy, gate })
  fleet.run(2 * HOUR)
  t.is(fleet.running(release), 0)
  const condition = fleet.nodes[0]?.decision?.conditions.find(({ id }) => id === 'policy')
  t.is(condition?.ok, false)
  t.ok(condition?.text.includes('gate.rho0'))
})

test('missing attestations block the release with a failed condition', (t) => {
  const { fleet } = createFleet({ nodes: 10 })
  const policy = fiveStagePlan(10)
  const release = fleet.release(2, { ...policy, approvals: { ...policy.approvals, attest: 2 } })
  fleet.run(2 * HOUR)
  t.is(fleet.running(release), 0)
  const condition = fleet.nodes[0]?.decision?.conditions.find(({ id }) => id === 'attestations')
  t.is(condition?.ok, false)
})

test('without shadow runs, a solo canary precedes the first stage', (t) => {
  const { fleet } = createFleet({ nodes: 200, shadows: () => 'unable' })
  const release = fleet.release(
    2,
    fiveStagePlan(200, { shadow: { policy: 'prefer', wait: '10m' } })
  )
  fleet.run(9 * MINUTE, () => fleet.running(release) > 0)
  fleet.run(MINUTE)
  const alone = fleet.running(release)
  t.ok(alone >= 1 && alone <= 3, `${alone} alone`)
  fleet.run(6 * HOUR)
  t.is(fleet.running(release), 200)
})

test('S58 a report for the wrong arm is ignored', (t) => {
  const { fleet } = createFleet({ nodes: 200 })
  const release = fleet.release(2, fiveStagePlan(200))
  fleet.run(10)
  const rollout = fleet.pool.rollout(toHex(release))!
  const seed = rollout.draw.seed
  const late = fleet.nodes.find(
    ({ key }) =>
      armOf(rollout.stagePlan, 1, { u: drawPosition(seed, key), population: 0, lag: 0 }) ===
      'baseline'
  )!
  const enrol = (arm: 'canary' | 'baseline'): EvidenceDraft => ({
    subject: release.slice(0, 16),
    stage: 1,
    interval: 0,
    seq: 0,
    ttlS: 0,
    body: { tag: 'enrol', enrol: { arm, stratum: 1, dataMask: 0 } }
  })
  const offer = (draft: EvidenceDraft) => {
    const bare = encodeEvidence(fleet.network.id, late.key, Math.floor(fleet.nowMs / 1_000), draft)
    return fleet.pool.add(sealEvidence(bare, new Uint8Array(64)), fleet.nowMs).answer
  }
  t.is(offer(enrol('canary')), 'ignored')
  t.is(fleet.pool.aggregate(toHex(release)).n, 0)
  t.is(offer(enrol('baseline')), 'accepted', 'the assigned arm is accepted')
})

test('S49 another platform or channel is not eligible, with the reason', (t) => {
  const { fleet } = createFleet({ nodes: 10 })
  const node = fleet.nodes[0]!
  node.self = { platform: 'win32-x64' }
  fleet.release(2, fiveStagePlan(10))
  fleet.step(node)
  const condition = node.decision?.conditions.find(({ id }) => id === 'platform')
  t.is(condition?.ok, false)
  t.ok(condition?.text.includes('win32-x64') && condition.text.includes('linux-x64'))
  node.self = { channel: 'beta' }
  fleet.step(node)
  t.is(node.decision?.about, null)
  t.is(node.decision?.act.tag, 'wait')
})

test('S51 a release missing a component for this platform is not installed', (t) => {
  const here = 'linux-x64'
  const all = ['', 'cache', 'index']
  const platformCondition = (offered: Readonly<Record<string, readonly string[]>>) => {
    const { fleet } = createFleet({ nodes: 1 })
    const [whole] = makeRelease(fleet.network.id, {}).artifacts
    const artifacts = Object.entries(offered).flatMap(([platform, components]) =>
      components.map((component): Artifact => ({ ...whole!, platform, component }))
    )
    fleet.release(2, fiveStagePlan(10), { artifacts })
    fleet.step(fleet.nodes[0]!)
    t.is(fleet.nodes[0]?.decision?.act.tag, 'wait')
    return fleet.nodes[0]?.decision?.conditions.find(({ id }) => id === 'platform')
  }
  const missing = platformCondition({ [here]: ['', 'cache'], 'darwin-arm64': all })
  t.alike([missing?.ok, missing?.code], [false, 'INCOMPLETE'])
  t.ok(missing?.text.includes('lacks component index'))
  const several = platformCondition({ [here]: all })
  t.alike([several?.ok, several?.code], [false, 'NOT_ELIGIBLE'], 'complete but unsupported')
  const named = platformCondition({ [here]: ['cache'] })
  t.alike([named?.ok, named?.code], [false, 'NOT_ELIGIBLE'])
})

test('S106 rollbacks after an abort are spread over time', (t) => {
  const { fleet } = createFleet({ nodes: 200 })
  const release = fleet.release(2, fiveStagePlan(200))
  fleet.run(8 * HOUR, () => fleet.running(release) > 120)
  const upgraded = fleet.running(release)
  fleet.control(release, { action: 'abort' })
  fleet.run(1_000)
  t.ok(upgraded - fleet.running(release) < upgraded / 4, 'a few in the first second of a minute')
  fleet.run(MINUTE)
  t.is(fleet.running(release), 0)
})

test('a resume after a halt starts again with new reporters, and excluded keys stay out', (t) => {
  let broken = true
  const { fleet } = createFleet({ nodes: 200, behaves: () => (broken ? 'crash' : 'good') })
  const release = fleet.release(2, fiveStagePlan(200))
  fleet.run(HOUR)
  t.alike(fleet.nodes[0]?.decision?.halted, [release])
  broken = false
  const liar = fleet.nodes.find(({ attempts }) => attempts.length > 0)!
  fleet.control(release, { action: 'resume', resume: 1, exclude: [liar.key] })
  fleet.run(8 * HOUR)
  t.alike(fleet.nodes[0]?.decision?.halted, [])
  t.is(phaseOf(fleet.nodes.find((node) => node.quarantine.length === 0)), 'completed')
  t.absent(fleet.pool.reporters(toHex(release)).some(({ hex }) => hex === liar.hex))
})
