// Tests brakes and resumes under the small plan.
import test from 'brittle'
import { toHex, type Bytes } from '../../../lib/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../lib/base/units.ts'
import { readPolicyFile } from '../../../lib/rollout/plan/read-policy-file.ts'
import { TestFleet, type TestFleetNode } from '../../support/rollout/test-fleet.ts'

const small = readPolicyFile({ plan: 'small' }, { nodes: 4 }).policy

function fourNodeFleet(behaves: () => 'good' | 'crash' = () => 'good'): {
  world: TestFleet
  next: Bytes
} {
  const fleet = new TestFleet({ nodes: 4, behaves })
  fleet.installed(fleet.release(1, small))
  fleet.run(5 * SECOND)
  return { world: fleet, next: fleet.release(2, small) }
}

const phaseOf = (node: TestFleetNode | undefined) => node?.decision?.view.phase

test('S104 small plan: a brake stops upgrades, and the step bakes again afterwards', (t) => {
  const { world, next } = fourNodeFleet()
  world.run(HOUR, () => world.running(next) === 1)
  world.brake(next, 2 * HOUR)
  const endMs = world.nowMs + 2 * HOUR
  world.run(2 * HOUR - 1)
  t.is(world.running(next), 1)
  t.ok(
    world.nodes.every((node) => phaseOf(node) === 'hold'),
    'the rollout never stalls'
  )
  world.run(endMs + 14 * MINUTE - world.nowMs)
  t.is(world.running(next), 1, 'another 15-minute bake')
  world.run(3 * HOUR)
  t.is(world.running(next), 4)
})

test('S104 small plan: the next node does not lose its turn during a brake', (t) => {
  const { world, next } = fourNodeFleet()
  world.run(HOUR, () => world.running(next) === 1)
  world.brake(next, 2 * HOUR)
  world.run(3 * HOUR)
  t.ok(world.nodes.every(({ memory }) => memory.runs[toHex(next)]?.late.length === 0))
})

test('after a resume, an upgraded node re-enrols unless the release failed on it', (t) => {
  const { world, next } = fourNodeFleet()
  world.run(HOUR, () => world.running(next) === 1)
  const treated = world.nodes.find(({ running }) => toHex(running!) === toHex(next))!
  world.control(next, { action: 'resume', resume: 1 })
  world.run(10 * SECOND)
  const input = world.inputOf(treated)
  const { treatment } = input.node
  const run = { ...input.memory.runs[toHex(next)]!, mine: [], phase: 'filling', stage: 1 } as const
  const memory = { ...input.memory, runs: { ...input.memory.runs, [toHex(next)]: run } }
  const enrols = (state: 'running' | 'failed') =>
    world
      .decide({ ...input, memory, node: { ...input.node, treatment: { ...treatment!, state } } })
      .say.filter(({ body }) => body.tag === 'enrol').length
  t.is(treatment?.resume, 0, 'it switched before the resume')
  t.is(enrols('running'), 1)
  t.is(enrols('failed'), 0, 'a node that already failed joins neither arm')
})
