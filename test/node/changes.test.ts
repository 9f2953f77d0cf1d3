// Events that a node publishes for cutover alarms and for changes between decisions.
import test from 'brittle'
import { HOUR } from '../../lib/base/units.ts'
import type { Command } from '../../lib/cutover/commands.ts'
import { alarmCode, changesOf } from '../../lib/node/changes.ts'
import type { Decision } from '../../lib/rollout/decide/decision.ts'
import { readPolicyFile } from '../../lib/rollout/plan/file.ts'
import { toName } from '../../lib/trust/names.ts'
import { upgrade } from '../cutover/upgrades.ts'
import { releaseA, World as Machine } from '../cutover/world.ts'
import { World } from '../rollout/world.ts'

/** Codes of the alarms raised on a simulated host. */
function alarms({ done }: Machine): readonly string[] {
  const raised = done.filter(
    (command): command is Extract<Command, { tag: 'alarm' }> => command.tag === 'alarm'
  )
  return raised.map(alarmCode)
}

function events(from: Decision | null, to: Decision): readonly unknown[][] {
  return changesOf(from, to).map(({ event, facts }) => [event, facts['release']])
}

test('a failed first install raises TAKE_BACK_FAILED', (t) => {
  const machine = new Machine()
  upgrade(machine, releaseA)
  t.alike(alarms(machine), [])
  machine.tell({ tag: 'unhealthy', slot: 'a' })
  t.alike(alarms(machine), ['TAKE_BACK_FAILED'])
})

test('an undo without a rollback target raises NOTHING_PERMITTED', (t) => {
  const machine = new Machine()
  upgrade(machine, releaseA)
  machine.pass(HOUR)
  machine.tell({ tag: 'undo', release: releaseA, atMs: machine.nowMs, why: 'aborted' })
  machine.pass(HOUR)
  t.alike(alarms(machine), ['NOTHING_PERMITTED'])
})

test('a stage, a halt and a completion are each published once', (t) => {
  const world = new World({ nodes: 3 })
  const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 3 })
  const first = world.release(1, policy)
  world.installed(first)
  const next = world.release(2, policy)
  const node = world.nodes[0]!
  const before = world.step(node)
  t.alike(changesOf(before, before), [])
  t.alike(events(null, before), [
    ['rollout', toName(next)],
    ['completed', toName(first)]
  ])
  world.control(next, { action: 'abort' })
  const after = world.step(node)
  t.ok(events(before, after).some(([event, id]) => event === 'halted' && id === toName(next)))
  t.alike(changesOf(after, world.step(node)), [])
})
