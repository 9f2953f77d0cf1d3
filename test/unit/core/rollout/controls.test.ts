// Tests brakes and resumes under the small plan.
import test from 'brittle'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import {
  SimulatedFleet,
  type SimulatedNode
} from '../../../support/core/rollout/simulated-fleet.ts'

const small = readPolicyFile({ plan: 'small' }, { nodes: 4 }).policy

function fourNodeFleet(behaves: () => 'good' | 'crash' = () => 'good'): {
  fleet: SimulatedFleet
  next: Bytes
} {
  const fleet = new SimulatedFleet({ nodes: 4, behaves })
  fleet.installFirst(small, 5 * SECOND)
  return { fleet, next: fleet.release(2, small) }
}

const phaseOf = (node: SimulatedNode | undefined) => node?.decision?.view.phase

test('S104 small plan: a brake stops upgrades, and the step bakes again afterwards', (t) => {
  const { fleet, next } = fourNodeFleet()
  fleet.run(HOUR, () => fleet.running(next) === 1)
  fleet.brake(next, 2 * HOUR)
  const endMs = fleet.nowMs + 2 * HOUR
  fleet.run(2 * HOUR - 1)
  t.is(fleet.running(next), 1)
  t.ok(
    fleet.nodes.every((node) => phaseOf(node) === 'hold'),
    'the rollout never stalls'
  )
  fleet.run(endMs + 14 * MINUTE - fleet.nowMs)
  t.is(fleet.running(next), 1, 'another 15-minute bake')
  fleet.run(3 * HOUR)
  t.is(fleet.running(next), 4)
})

test('S104 small plan: the next node does not lose its turn during a brake', (t) => {
  const { fleet, next } = fourNodeFleet()
  fleet.run(HOUR, () => fleet.running(next) === 1)
  fleet.brake(next, 2 * HOUR)
  fleet.run(3 * HOUR)
  t.ok(fleet.nodes.every(({ memory }) => memory.runs[toHex(next)]?.small.late.length === 0))
})

test('after a resume, an upgraded node re-enrols unless the release failed on it', (t) => {
  const { fleet, next } = fourNodeFleet()
  fleet.run(HOUR, () => fleet.running(next) === 1)
  const canary = fleet.nodes.find(({ running }) => toHex(running!) === toHex(next))!
  fleet.control(next, { action: 'resume', resume: 1 })
  fleet.run(SECOND / 2)
  const input = fleet.inputOf(canary)
  const { upgrade } = input.node
  const run = {
    ...input.memory.runs[toHex(next)]!,
    enrolments: [],
    phase: 'filling',
    stage: 1
  } as const
  const memory = { ...input.memory, runs: { ...input.memory.runs, [toHex(next)]: run } }
  const enrols = (state: 'running' | 'failed') =>
    fleet
      .decide({ ...input, memory, node: { ...input.node, upgrade: { ...upgrade!, state } } })
      .evidence.filter(({ body }) => body.tag === 'enrol').length
  t.is(upgrade?.resume, 0, 'it switched before the resume')
  t.is(enrols('running'), 1)
  t.is(enrols('failed'), 0, 'a node that already failed joins neither arm')
})
