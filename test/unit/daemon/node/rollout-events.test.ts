// Events that a node publishes for cutover alarms and for changes between decisions.
import test from 'brittle'
import { HOUR } from '../../../../lib/core/base/units.ts'
import type { Command } from '../../../../lib/core/cutover/commands.ts'
import { alarmCode, decisionEvents } from '../../../../lib/daemon/node/event-publisher.ts'
import type { Decision } from '../../../../lib/core/rollout/state/decision.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  releaseA,
  SimulatedHost as Machine,
  upgrade
} from '../../../support/core/cutover/simulated-host.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'

/** Codes of the alarms raised on a simulated host. */
function alarms({ done }: Machine): readonly string[] {
  const raised = done.filter(
    (command): command is Extract<Command, { tag: 'alarm' }> => command.tag === 'alarm'
  )
  return raised.map(alarmCode)
}

function events(from: Decision | null, to: Decision): readonly unknown[][] {
  return decisionEvents(from, to).map(({ event, facts }) => [event, facts['release']])
}

test('a failed first install raises TAKE_BACK_FAILED', (t) => {
  const machine = new Machine()
  upgrade(machine, releaseA)
  t.alike(alarms(machine), [])
  machine.dispatch({ tag: 'unhealthy', slot: 'a' })
  t.alike(alarms(machine), ['TAKE_BACK_FAILED'])
})

test('a scheduled rollback without a rollback target raises NOTHING_PERMITTED', (t) => {
  const machine = new Machine()
  upgrade(machine, releaseA)
  machine.advance(HOUR)
  machine.dispatch({
    tag: 'fleet-rollback',
    release: releaseA,
    atMs: machine.nowMs,
    why: 'aborted'
  })
  machine.advance(HOUR)
  t.alike(alarms(machine), ['NOTHING_PERMITTED'])
})

test('a stage, a halt and a completion are each published once', (t) => {
  const fleet = new SimulatedFleet({ nodes: 3 })
  const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 3 })
  const first = fleet.release(1, policy)
  fleet.installed(first)
  const next = fleet.release(2, policy)
  const node = fleet.nodes[0]!
  const before = fleet.step(node)
  t.alike(decisionEvents(before, before), [])
  t.alike(events(null, before), [
    ['rollout', toZ32(next)],
    ['completed', toZ32(first)]
  ])
  fleet.control(next, { action: 'abort' })
  const after = fleet.step(node)
  t.ok(events(before, after).some(([event, id]) => event === 'halted' && id === toZ32(next)))
  t.alike(decisionEvents(after, fleet.step(node)), [])
})
