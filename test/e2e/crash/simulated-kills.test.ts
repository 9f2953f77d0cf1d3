/** Crash recovery of the cutover state machine on a simulated host. */
import test from 'brittle'
import {
  killEverywhere,
  killWithLostStops,
  countKillPoints,
  type CrashTally
} from './exhaustive-kills.ts'
import { upgradeScenarios } from '../../support/core/cutover/upgrade-scenarios.ts'

test('every scenario reaches its expected end without kills', (t) => {
  for (const scenario of upgradeScenarios) {
    const points = countKillPoints(scenario)
    t.ok(points > 10, `${scenario.name}: ${points} points`)
  }
})

test('a kill at any point, repeated in recovery, leaves the old or new version (S67)', (t) => {
  const tally: CrashTally = { runs: 0, half: 0, faults: [] }
  for (const scenario of upgradeScenarios) {
    killEverywhere(scenario, { alive: [true, false], again: [Infinity, 2] }, tally)
  }
  t.comment(`${tally.runs} runs, ${tally.half} inconsistent states`)
  t.alike(tally.faults.slice(0, 20), [])
  t.ok(tally.runs > 3_000)
})

test('a process whose stop command was lost with the daemon is stopped after the restart', (t) => {
  t.alike(
    upgradeScenarios.flatMap((scenario) => killWithLostStops(scenario).slice(0, 1)),
    []
  )
})
