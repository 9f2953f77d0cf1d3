/** Tests the rules of intermittent plans on nodes that decide at scripted times. */
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { isIntermittent } from '../../../../lib/core/records/authority/pace-extension.ts'
import { compareRuns } from '../../../../lib/core/rollout/analysis/compare-runs.ts'
import { emptySample } from '../../../../lib/core/rollout/analysis/sample.ts'
import { analysisSettings } from '../../../../lib/core/rollout/plan/analysis-settings.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { MeasuringFleet } from '../../../support/core/rollout/measuring-fleet.ts'
import type { SimulatedFleetOptions } from '../../../support/core/rollout/simulated-fleet.ts'
import { waitOfKind } from '../../../../lib/core/rollout/state/wait.ts'

const plan = compilePlan('intermittent', { nodes: 20 })
const fleetOf = (options: Partial<SimulatedFleetOptions> = {}): MeasuringFleet => {
  const fleet = new MeasuringFleet({ nodes: 20, latencyMs: MINUTE, ...options }, plan)
  fleet.analyse = () => ({ state: 'passed' })
  return fleet
}

test('an open network widens by the clock, and members that have all passed widen early', (t) => {
  const [open, invited] = [fleetOf({ open: true }), fleetOf()]
  for (const fleet of [open, invited]) fleet.run(4 * HOUR)
  t.is(open.upgraded.length, 2)
  t.is(invited.phases, 'completed')
  open.run(32 * HOUR)
  t.is(open.upgraded.length, 8)
})

test('installations that never report are replaced once, and no more', (t) => {
  const fleet = fleetOf()
  fleet.analyse = () => ({ state: 'measuring' })
  fleet.run(DAY)
  t.is(fleet.upgraded.length, 2)
  fleet.run(6 * DAY)
  t.is(fleet.upgraded.length, 4)
})

test('worse metrics hold the rollout, and a widen accepts them', (t) => {
  const fleet = fleetOf()
  fleet.analyse = () => ({ state: 'not-measured', hold: 'metric errors is worse' })
  fleet.run(2 * DAY)
  t.is(fleet.phases, 'hold')
  t.ok(fleet.upgraded.length <= 2)
  const { waits, stage } = fleet.nodes[0]!.decision!.view
  t.alike([waits[0]?.kind, waitOfKind(waits, 'signers')?.next, stage], ['bad-results', 'widen', 1])
  fleet.analyse = () => ({ state: 'passed' })
  fleet.control(fleet.id, { action: 'widen', stage: 2 })
  fleet.run(DAY)
  t.is(fleet.upgraded.length, 20)
})

test('failures halt a completed rollout for four hours, unless they are tolerable', (t) => {
  for (const [hours, phases, back] of [
    [3, 'halted', 6],
    [5, 'completed', 2]
  ] as const) {
    const fleet = new MeasuringFleet({ nodes: 6 }, compilePlan('intermittent', { nodes: 6 }))
    fleet.analyse = () => ({ state: 'passed' })
    fleet.until('completed')
    fleet.advance(hours * HOUR)
    fleet.fail(fleet.upgraded.at(-1), 2)
    fleet.advance(2 * MINUTE)
    t.is(fleet.phases, 'completed', 'one machine may have a fault of its own')
    fleet.fail(fleet.upgraded[0], 2)
    fleet.advance(2 * MINUTE)
    t.alike([fleet.phases, fleet.running(fleet.first)], [phases, back])
  }
})

test('a node that hears of it late joins the stage that is open', (t) => {
  const fleet = fleetOf({ open: true })
  const [late] = fleet.nodes
  late!.off = true
  fleet.run(2 * DAY)
  late!.off = false
  fleet.wake()
  fleet.run(10 * MINUTE)
  t.is(late!.attempts.length, 1)
  t.is(late!.memory.runs[toHex(fleet.id)]?.stage, 3)
})

const follows = (file: object): boolean =>
  isIntermittent(readPolicyFile(file, { nodes: 60, isIntermittent: true }).policy)

test('a plan file follows its audience, unless it needs the gate', (t) => {
  const stages = [{ share: 100, bake: '1h' }]
  t.ok([{}, { bake: ['2h'] }, { stages }, { plan: 'custom', stages }].every(follows))
  t.absent([{ plan: 'short' }, { extraStop: [{ count: 1 }] }].some(follows))
})

const run = (release: string, [sum, count]: readonly [number, number]) => {
  const metrics = new Map([['errors', { count, sum, sumOfSquares: sum }]])
  return { release, fromMs: 0, sample: { ...emptySample, metrics } }
}

const resultOf = (old: [number, number], ...runs: [number, number][]): string => {
  const history = [run('old', old), ...runs.map((counts) => run('new', counts))]
  return compareRuns(history, { previous: 'old', release: 'new' }, analysisSettings(plan)).result
}

test('runs are compared by their error rates', (t) => {
  t.is(resultOf([0, 0], [5, 10]), 'none')
  t.is(resultOf([0, 2], [0, 1]), 'few')
  t.is(resultOf([0, 2], [1, 1]), 'worse')
  t.is(resultOf([0, 40], [1, 20]), 'fine')
  t.is(resultOf([30, 100], [7, 20]), 'fine')
  t.is(resultOf([1, 100], [20, 20], [0, 20], [0, 20]), 'worse', 'an outage is no failure')
  t.is(resultOf([1, 100], [10, 20], [10, 20]), 'regressed')
})
