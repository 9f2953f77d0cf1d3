// Workers that exit with 0 in order to be replaced.
import test from 'brittle'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { isCleanExit } from '../../../../lib/core/cutover/restart-backoff.ts'
import { appHealth } from '../../../../lib/daemon/node/app-health.ts'
import {
  installed,
  releaseA,
  releaseB,
  upgrade,
  type SimulatedHost
} from '../../../support/core/cutover/simulated-host.ts'
import {
  checkFinalState,
  upgradeScenarios
} from '../../../support/core/cutover/upgrade-scenarios.ts'
import { lateFailureOf } from '../../../../lib/core/cutover/failure-state.ts'

const goodUpgrades = upgradeScenarios.filter(({ plot }) => plot === 'good')

/** Lets the live process work and exit, and returns whether a new one serves two seconds later. */
function recycle(sim: SimulatedHost, runMs: number): boolean {
  sim.advance(runMs)
  sim.exitAsPlanned(sim.state.live)
  sim.advance(2 * SECOND)
  return sim.serving === releaseB
}

test('only code 0 after some work is a clean exit', (t) => {
  t.ok(isCleanExit(0, 3 * SECOND))
  t.absent(isCleanExit(0, 2 * SECOND))
  t.absent(isCleanExit(1, MINUTE))
  t.absent(isCleanExit(null, MINUTE))
})

test('planned exits never fail a release, in any kind of handover', (t) => {
  for (const scenario of goodUpgrades) {
    for (const runMs of [3 * SECOND, 25 * SECOND, 2 * MINUTE]) {
      const sim = installed(releaseA, scenario.rules)
      upgrade(sim, releaseB)
      let fault: string | null = null
      for (const endMs = sim.nowMs + 15 * MINUTE; sim.nowMs < endMs;) {
        if (!recycle(sim, runMs)) fault ??= 'was not restarted'
        const health = appHealth(sim.state)
        if (health?.loopedMs || health?.restartedMs || lateFailureOf(sim.state)) fault ??= 'failed'
      }
      t.is(fault ?? checkFinalState(sim, scenario), null, `${scenario.name}, ${runMs} ms`)
    }
  }
})

test('a standby that took its lock again stops before the release restarts', async (t) => {
  const sim = installed(releaseA, { plan: { handover: 'exclusive', level: 2 } })
  upgrade(sim, releaseB)
  // The daemon dies before its request to stop the standby is sent.
  sim.killAfter = sim.points + 1
  await t.exception(() => sim.exitAsPlanned(sim.state.live))
  sim.killAfter = Infinity
  sim.restart(true)
  sim.advance(2 * SECOND)
  const running = Object.values(sim.procs).filter((proc) => proc?.role === 'primary')
  t.is(running.length, 1)
})

test('planned exits do not hide crashes', (t) => {
  const sim = installed(releaseA, { plan: { handover: 'exclusive' } })
  upgrade(sim, releaseB)
  const serving = [1, 2, 3].map(() => {
    recycle(sim, MINUTE)
    sim.exit(sim.state.live)
    sim.advance(5 * SECOND)
    return sim.serving
  })
  t.alike(serving, [releaseB, releaseB, releaseA])
})

test('a crash loop is over once the worker has only planned exits', (t) => {
  const sim = installed(releaseB)
  for (let count = 0; count < 3; count++) {
    sim.exit(sim.state.live)
    sim.advance(5 * SECOND)
  }
  t.is(lateFailureOf(sim.state)?.isCrashLoop, true)
  for (let count = 0; count < 6; count++) recycle(sim, 10 * SECOND)
  t.is(lateFailureOf(sim.state), null)
})
