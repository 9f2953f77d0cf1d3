/** Tests the hold that a gross rise in resource use puts on a rollout. */
import test from 'brittle'
import { HOUR, MINUTE } from '../../../../../lib/core/base/units.ts'
import { compilePlan } from '../../../../../lib/core/rollout/plan/presets.ts'
import {
  MeasuringFleet,
  passesInThreeMinutes,
  type Analyse
} from '../../../../support/core/rollout/measuring-fleet.ts'
import { waitOfKind } from '../../../../../lib/core/rollout/state/wait.ts'

const hold = 'memory rose from 50 to 400 MB'
const leaks: Analyse = (node, ageMs) => ({ ...passesInThreeMinutes(node, ageMs), hold })
const findingOf = (fleet: MeasuringFleet) =>
  waitOfKind(fleet.nodes[0]?.decision?.view.waits ?? [], 'finding')?.finding

for (const [nodes, stage] of [
  [1, 1],
  [10, 1],
  [60, 2]
] as const) {
  test(`a rise holds ${nodes} nodes, stalls them after an hour, and widen overrides it`, (t) => {
    const fleet = new MeasuringFleet({ nodes })
    fleet.analyse = leaks
    fleet.until('hold')
    fleet.advance(5 * MINUTE)
    t.is(findingOf(fleet), null, 'without a status, the cause is unknown')
    fleet.reportedHold = hold
    fleet.advance(5 * MINUTE)
    const exposed = fleet.upgraded.length
    t.is(findingOf(fleet), hold)
    t.ok(fleet.until('stalled') < 75)
    t.is(fleet.upgraded.length, exposed)
    t.is(fleet.running(fleet.id), exposed, 'a hold rolls nothing back')
    fleet.control(fleet.id, { action: 'widen', stage })
    t.ok(fleet.until('completed') < 135)
  })
}

test('a standstill holds a rollout before any result, for as long as it lasts or until a widen', (t) => {
  for (const [nodes, isWidened] of [
    [4, false],
    [4, true],
    [60, false]
  ] as const) {
    const fleet = new MeasuringFleet({ nodes })
    fleet.analyse = () => ({ state: 'measuring', hold: 'no block', blocksAtOnce: true })
    t.ok(fleet.until('hold') < 30)
    fleet.advance(10 * MINUTE)
    const exposed = fleet.upgraded.length
    fleet.advance(4 * HOUR)
    t.is(fleet.upgraded.length, exposed)
    if (isWidened) fleet.control(fleet.id, { action: 'widen', stage: 1 })
    fleet.analyse = isWidened ? () => ({ state: 'not-measured' }) : passesInThreeMinutes
    t.ok(fleet.until('completed') < 7 * 60, `${nodes} nodes`)
  }
})

test('a hold ends when the rise goes away', (t) => {
  const fleet = new MeasuringFleet({ nodes: 10 })
  fleet.analyse = leaks
  fleet.until('hold')
  fleet.analyse = passesInThreeMinutes
  t.ok(fleet.until('completed') < 20)
})

test('a rise after the pass holds the nodes that have not started', (t) => {
  const fleet = new MeasuringFleet({ nodes: 20 })
  fleet.analyse = (node, ageMs) => (ageMs < 5 * MINUTE ? passesInThreeMinutes : leaks)(node, ageMs)
  fleet.advance(30 * MINUTE)
  t.is(fleet.phases, 'hold')
  t.is(fleet.upgraded.length, 5)
})

test('a worker without traffic holds a named preset too', (t) => {
  const fleet = new MeasuringFleet({ nodes: 3 }, compilePlan('small', { nodes: 3 }))
  fleet.analyse = () => ({ state: 'not-measured', hold })
  fleet.advance(4 * HOUR)
  t.is(fleet.phases, 'stalled')
  t.is(fleet.upgraded.length, 1)
})
