/** Tests how measured traffic speeds up plans `auto` and `urgent`, with default timers. */
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { isPaced } from '../../../../lib/core/records/authority/pace-extension.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import { analysisSettings } from '../../../../lib/core/rollout/plan/analysis-settings.ts'
import { expectedDuration } from '../../../../lib/core/rollout/plan/duration.ts'
import { compilePlan, presetFor } from '../../../../lib/core/rollout/plan/presets.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { smallSteps } from '../../../../lib/core/rollout/plan/small-steps.ts'
import { checkPolicy } from '../../../../lib/core/rollout/plan/validate-policy.ts'
import {
  MeasuringFleet,
  passesInThreeMinutes
} from '../../../support/core/rollout/measuring-fleet.ts'
import { stagesOf } from '../../../support/core/rollout/quick-plan.ts'
import {
  SimulatedFleet,
  type SimulatedFleetOptions
} from '../../../support/core/rollout/simulated-fleet.ts'

const paced = (file: object) => isPaced(readPolicyFile(file, { nodes: 100 }).policy)
const noTraffic = () => ({ state: 'not-measured' }) as const

test('auto signs the steps of the preset for its size, which older nodes follow', (t) => {
  for (const nodes of [1, 50, 200, 3_000]) {
    const auto = compilePlan('auto', { nodes })
    const preset = presetFor(nodes)
    const stages = compilePlan(preset, { nodes }).plan.stages.map((stage, i) =>
      preset === 'short' ? { ...stage, bakeMs: i === 0 ? HOUR : 15 * MINUTE } : stage
    )
    t.alike(auto.plan.stages, stages)
    t.is(analysisSettings(auto).periodMs, 15 * MINUTE)
    t.ok(auto.ext.length === 1 && auto.ext.every(({ tag }) => tag >= 128), 'not critical')
  }
})

for (const preset of ['auto', 'urgent'] as const) {
  test(`under ${preset}, no fleet is planned to take a fifth longer than a larger one`, (t) => {
    const sizes = Array.from({ length: 250 }, (_, i) => i + 1)
    const durations = sizes.map((nodes) => expectedDuration(compilePlan(preset, { nodes })))
    for (const field of ['withTrafficMs', 'withoutTrafficMs'] as const) {
      const times = durations.map((duration) => duration[field])
      const slower = sizes.filter((_, i) => times[i]! > 1.2 * Math.min(...times.slice(i)))
      t.alike(slower, [], field)
    }
  })
}

const stepsOf = ({ plan, gate }: Policy) => ({
  shares: plan.stages.map(({ sharePpm }) => sharePpm / 10_000),
  risk: gate.riskPerStagePpm / 10_000
})

test('below 200 nodes, auto keeps five stages and allows a larger risk per step', (t) => {
  const risks = { 51: 10, 60: 10, 100: 8.6, 199: 5 }
  for (const [nodes, risk] of Object.entries(risks)) {
    const policy = compilePlan('auto', { nodes: Number(nodes) })
    t.alike(stepsOf(policy), { shares: [5, 10, 25, 55, 100], risk })
    checkPolicy(policy)
  }
})

const stepsOfFile = (file: object) => stepsOf(readPolicyFile(file, { nodes: 60 }).policy)

test('a plan file with its own stages or risk gets neither from a paced preset', (t) => {
  const short = stepsOfFile({ plan: 'short' })
  t.alike(short, { shares: [5, 10, 15, 25, 40, 60, 80, 100], risk: 2.5 })
  for (const plan of ['auto', 'urgent']) {
    t.alike(stepsOfFile({ plan, stages: stagesOf([5, 100], '1h') }), {
      shares: [5, 100],
      risk: 2.5
    })
    t.alike(stepsOfFile({ plan, gate: { riskPerStage: 2 } }), { ...short, risk: 2 })
    t.alike(stepsOfFile({ plan, consent: 'notify' }), stepsOf(compilePlan('auto', { nodes: 60 })))
  }
})

test('a plan file is paced unless it names another preset or sets its own timing', (t) => {
  t.ok(paced({ consent: 'notify' }))
  t.ok(paced({ plan: 'auto', bake: ['2h'] }))
  t.ok(paced({ plan: 'urgent' }))
  for (const plan of ['small', 'short', 'standard', 'fast']) t.absent(paced({ plan }), plan)
  t.absent(paced({ bake: ['2h'] }))
  t.absent(paced({ stages: stagesOf([5, 100], '1h') }))
  t.absent(paced({ rate: { perMinute: 1 } }))
})

test('measured successes widen a small plan fourfold, up to half the fleet', (t) => {
  const policy = compilePlan('auto', { nodes: 20 })
  t.alike(smallSteps(policy, { isMeasured: true }), [1, 4, 10, 5])
  t.alike(smallSteps(policy, { isMeasured: false }), [1, 2, 6, 10, 1])
  const fleet = new MeasuringFleet({ nodes: 20 })
  fleet.advance(3 * MINUTE)
  t.is(fleet.upgraded.length, 1)
  const minutes = fleet.until('completed')
  t.ok(minutes < 20, `${minutes} minutes`)
  t.is(fleet.running(fleet.id), 20)
})

function quietFleet(options: SimulatedFleetOptions): MeasuringFleet {
  const fleet = new MeasuringFleet(options)
  fleet.analyse = noTraffic
  return fleet
}

test('without traffic, a small plan spends its wait on the first node', (t) => {
  const fleet = quietFleet({ nodes: 5 })
  fleet.advance(7 * MINUTE)
  t.is(fleet.upgraded.length, 1)
  const expected = expectedDuration(compilePlan('auto', { nodes: 5 })).withoutTrafficMs / MINUTE
  t.is(Math.round(expected), 17)
  const minutes = fleet.until('completed')
  t.ok(Math.abs(minutes - expected) < 2, `${minutes} minutes`)
})

test('without traffic, an open network keeps its steps', (t) => {
  const fleet = quietFleet({ nodes: 5, open: true })
  fleet.advance(30 * MINUTE)
  t.is(fleet.upgraded.length, 2)
})

test('without traffic, a failure makes the other nodes wait in full', (t) => {
  const fleet = quietFleet({ nodes: 10 })
  fleet.advance(HOUR, () => fleet.upgraded.length === 1)
  const [first] = fleet.upgraded
  fleet.advance(HOUR, () => fleet.upgraded.length === 8)
  fleet.fail(first, 1)
  fleet.advance(10 * MINUTE)
  t.is(fleet.upgraded.length, 8)
})

test('without traffic, failures after the completion still roll the fleet back', (t) => {
  const fleet = quietFleet({ nodes: 5 })
  fleet.until('completed')
  fleet.advance(30 * MINUTE)
  for (const node of fleet.upgraded.slice(0, 2)) fleet.fail(node, 1)
  fleet.advance(20 * MINUTE)
  t.alike([fleet.phases, fleet.running(fleet.id)], ['halted', 0])
})

test('plan small ignores an early pass', (t) => {
  const fleet = new MeasuringFleet({ nodes: 1 }, compilePlan('small', { nodes: 1 }))
  t.ok(fleet.until('completed') >= 60)
})

test('urgent takes two steps on three nodes, also without traffic', (t) => {
  const fleet = new MeasuringFleet({ nodes: 3 }, compilePlan('urgent', { nodes: 3 }))
  fleet.analyse = noTraffic
  const minutes = fleet.until('completed')
  t.ok(minutes >= 8 && minutes < 12, `${minutes} minutes`)
})

test('a node that is still analysing is not skipped as silent', (t) => {
  const fleet = new MeasuringFleet({ nodes: 5 })
  fleet.analyse = () => ({ state: 'measuring' })
  fleet.advance(HOUR)
  t.is(fleet.upgraded.length, 1)
  fleet.analyse = passesInThreeMinutes
  fleet.until('completed')
  t.is(fleet.running(fleet.id), 5)
})

for (const hold of [null, 'memory']) {
  const report = hold === null ? 'a delay' : 'a resource hold'
  test(`a node that has reported ${report} makes its second attempt`, (t) => {
    const fleet = new MeasuringFleet({ nodes: 5 })
    fleet.analyse = () => (hold === null ? { state: 'measuring' } : { state: 'passed', hold })
    fleet.advance(HOUR)
    const [node] = fleet.upgraded
    // The analysis rolls back to confirm a regression, which is no failed attempt yet.
    Object.assign(node!, { running: fleet.first, previous: null, ownUpgrade: null })
    fleet.analyse = passesInThreeMinutes
    fleet.advance(HOUR, () => fleet.phases === 'completed')
    t.is(node?.attempts.length, 2)
    t.is(fleet.running(fleet.id), 5)
  })
}

test('a brake also stops a second attempt', (t) => {
  const fleet = new MeasuringFleet({ nodes: 5 })
  fleet.analyse = () => ({ state: 'measuring' })
  fleet.advance(HOUR)
  const [node] = fleet.upgraded
  t.is(fleet.brake(fleet.id, HOUR), 'accepted')
  Object.assign(node!, { running: fleet.first, previous: null, ownUpgrade: null })
  fleet.advance(30 * MINUTE)
  t.is(fleet.phases, 'hold')
  t.is(node?.attempts.length, 1)
})

test('stages widen on measured traffic, and the first waits for all its nodes', (t) => {
  const fleet = new MeasuringFleet({ nodes: 60 })
  fleet.analyse = (node, ageMs) =>
    node === fleet.upgraded[0] ? { state: 'measuring' } : passesInThreeMinutes(node, ageMs)
  fleet.advance(20 * MINUTE)
  t.alike(new Set(fleet.nodes.map(({ decision }) => decision?.view.stage)), new Set([1]))
  fleet.analyse = passesInThreeMinutes
  const minutes = fleet.until('completed')
  t.ok(minutes < 75, `${minutes} minutes`)
  fleet.advance(2 * MINUTE)
  t.is(fleet.running(fleet.id), 60)
})

test('without traffic, or in an open network, the first stage bakes in full', (t) => {
  for (const fleet of [quietFleet({ nodes: 60 }), new MeasuringFleet({ nodes: 60, open: true })]) {
    fleet.advance(15 * MINUTE)
    fleet.run(40 * MINUTE)
    t.is(fleet.phases, 'baking')
    const enrolments = fleet.upgraded.flatMap(
      ({ memory }) => memory.runs[toHex(fleet.id)]!.enrolments
    )
    const canaries = enrolments.filter(({ arm }) => arm === 'canary')
    t.is(new Set(canaries.map(({ stage }) => stage)).size, 1)
  }
})

test('measured nodes make a step safe that their number alone would not', (t) => {
  const file = { stages: stagesOf([5, 25, 100], '30m') }
  const { policy } = readPolicyFile(file, { nodes: 40 })
  const minutes = new MeasuringFleet({ nodes: 40 }, policy).until('completed')
  t.ok(minutes >= 90 && minutes < 120, `${minutes} minutes`)
})

test('held nodes and nodes of another channel do not delay the first turn', (t) => {
  const fleet = new SimulatedFleet({ nodes: 12 })
  const plan = compilePlan('auto', { nodes: 6 })
  fleet.installed(fleet.release(1, plan))
  const staging = fleet.release(1, plan, { channel: 'staging' })
  for (const node of fleet.nodes.slice(6)) {
    node.running = staging
    node.self = { channel: 'staging' }
  }
  for (const node of fleet.nodes.slice(1, 6)) node.self = { hold: true }
  fleet.run(3 * MINUTE)
  const release = fleet.release(2, plan)
  fleet.run(3 * MINUTE)
  t.is(fleet.running(release), 1)
  fleet.run(16 * MINUTE)
  t.alike(fleet.nodes[0]?.decision?.completed.at(-1), release)
})
