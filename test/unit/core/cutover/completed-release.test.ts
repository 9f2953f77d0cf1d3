// A release whose rollout is complete is rolled back only for a failure of its own.
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { isTrafficExcused } from '../../../../lib/core/cutover/edges/late-failure.ts'
import type { HandoverPlan } from '../../../../lib/core/cutover/state.ts'
import { appHealth, lateFailureAlarm } from '../../../../lib/daemon/node/app-health.ts'
import {
  releaseA,
  releaseB,
  releaseC,
  SimulatedHost,
  installed,
  upgrade
} from '../../../support/core/cutover/simulated-host.ts'
import { lateFailureOf } from '../../../../lib/core/cutover/failure-state.ts'

type Outcome = 'exit' | 'timeout'

const plans: readonly Partial<HandoverPlan>[] = [
  { handover: 'overlap' },
  { handover: 'exclusive' },
  { handover: 'overlap', level: 1 }
]
const cases = plans.flatMap((plan) =>
  (['exit', 'timeout'] as const).map((outcome) => {
    return { plan, outcome, name: `${JSON.stringify(plan)}, ${outcome}` }
  })
)

function completed(plan: Partial<HandoverPlan>, ageMs = 12 * MINUTE): SimulatedHost {
  const sim = installed(releaseA, { plan })
  upgrade(sim, releaseB)
  sim.dispatch({ tag: 'completed', release: releaseB })
  sim.advance(ageMs)
  sim.done.length = 0
  return sim
}

/** From now on, each start of `releases` has this outcome, and others succeed. */
function breakStarts(sim: SimulatedHost, outcome: Outcome, ...releases: readonly string[]): void {
  sim.rules = { ...sim.rules, start: Object.fromEntries(releases.map((name) => [name, outcome])) }
}

function fail(sim: SimulatedHost, outcome: Outcome, ...releases: readonly string[]): void {
  breakStarts(sim, outcome, ...releases)
  if (outcome === 'exit') sim.exit(sim.state.live)
  else sim.dispatch({ tag: 'unhealthy', slot: sim.state.live })
}

/** Ends an outage: starts succeed, and a process that is waiting passes its next probe. */
function repair(sim: SimulatedHost): void {
  breakStarts(sim, 'exit')
  const { live, slots } = sim.state
  if (slots[live]?.status === 'bad') sim.dispatch({ tag: 'healthy', slot: live })
  sim.advance(3 * MINUTE)
}

function outcomeOf({ serving, pointer, state, procs }: SimulatedHost): readonly unknown[] {
  const running = [procs.a, procs.b].filter((proc) => proc !== null && proc.role !== 'down')
  const quarantines = state.quarantine.filter(({ active }) => active).length
  return [serving, pointer?.release, quarantines, lateFailureOf(state), running.length]
}

const unchanged = [releaseB, releaseB, 0, null, 1]

test('after a reboot or a restart of the daemon, it waits for what it needs', (t) => {
  for (const { plan, outcome, name } of cases) {
    for (const alive of [false, true]) {
      const sim = completed(plan)
      // Only the new version needs the service.
      if (alive) fail(sim, outcome, releaseB)
      else breakStarts(sim, outcome, releaseB)
      sim.restart(alive)
      sim.advance(2 * HOUR)
      t.ok(lateFailureAlarm(sim.state)?.text.includes('ota-node rollback'), name)
      t.ok(appHealth(sim.state)?.isHostFault, 'the fleet hears of no failure')
      repair(sim)
      t.alike(outcomeOf(sim), unchanged, name)
    }
  }
})

test('its requests are not analysed just after a reboot, or while it waits', (t) => {
  const sim = completed({ handover: 'exclusive' })
  const isExcused = (): boolean => isTrafficExcused(sim.state, sim.nowMs)
  sim.restart(true)
  t.absent(isExcused(), 'a new daemon does not affect the app')
  sim.restart(false)
  t.ok(isExcused())
  sim.advance(11 * MINUTE)
  t.absent(isExcused())
  sim.dispatch({ tag: 'unhealthy', slot: sim.state.live, loggedConnectionError: true })
  t.ok(isExcused())
})

test('a reboot during its trial does not roll it back', (t) => {
  for (const { plan, outcome, name } of cases) {
    const sim = completed(plan, 2 * MINUTE)
    breakStarts(sim, outcome, releaseA, releaseB)
    sim.restart(false)
    sim.advance(HOUR)
    repair(sim)
    t.alike(outcomeOf(sim), unchanged, name)
  }
})

test('an outage that affects both versions changes nothing, whenever it ends', (t) => {
  for (const { plan, outcome, name } of cases) {
    for (const outageMs of [2 * SECOND, 5 * SECOND, 40 * SECOND, 3 * MINUTE, 3 * HOUR]) {
      const sim = completed(plan)
      fail(sim, outcome, releaseA, releaseB)
      sim.advance(outageMs)
      repair(sim)
      t.alike([...outcomeOf(sim), sim.commands('flip').length], [...unchanged, 0], name)
    }
  }
})

test('a missing service or a host fault rules out even a test of the previous version', (t) => {
  for (const { plan, name } of cases) {
    for (const cause of [{ loggedConnectionError: true }, { fault: 'mount' }] as const) {
      const sim = completed(plan)
      sim.dispatch({ tag: 'unhealthy', slot: sim.state.live, ...cause })
      sim.advance(5 * HOUR)
      t.alike([sim.commands('start'), lateFailureAlarm(sim.state)?.code], [[], 'HEALTH_FAILED'])
      repair(sim)
      t.alike(outcomeOf(sim), unchanged, name)
    }
  }
})

test('an app that does not reconnect after an outage is restarted, not rolled back', (t) => {
  for (const plan of plans) {
    const sim = completed(plan)
    sim.dispatch({ tag: 'unhealthy', slot: sim.state.live })
    sim.advance(5 * MINUTE)
    t.alike(outcomeOf(sim), unchanged)
  }
})

test('a previous version that passes its probes and then exits proves nothing', (t) => {
  for (const plan of plans) {
    const sim = completed(plan)
    fail(sim, 'exit', releaseB)
    sim.advance(4 * SECOND)
    t.is(lateFailureOf(sim.state)?.phase, 'confirming')
    sim.exit(sim.procs.a?.release === releaseA ? 'a' : 'b')
    sim.advance(MINUTE)
    repair(sim)
    t.alike(outcomeOf(sim), unchanged)
  }
})

test('a failure of its own still rolls it back', (t) => {
  for (const { plan, outcome, name } of cases) {
    const sim = completed(plan)
    sim.restart(false)
    sim.advance(HOUR)
    fail(sim, outcome, releaseB)
    sim.advance(MINUTE)
    t.alike(outcomeOf(sim), [releaseA, releaseA, 1, null, 1], name)
  }
})

test('a test of the previous version can be interrupted', (t) => {
  const interruptions: readonly (readonly [string, (sim: SimulatedHost) => void])[] = [
    [releaseB, (sim) => sim.restart(true)],
    [releaseB, (sim) => sim.restart(false)],
    [releaseB, (sim) => sim.dispatch({ tag: 'forget' })],
    [releaseA, (sim) => sim.dispatch({ tag: 'rollback' })]
  ]
  for (const plan of plans) {
    for (const [expected, interrupt] of interruptions) {
      const sim = completed(plan)
      fail(sim, 'exit', releaseB)
      sim.advance(4 * SECOND)
      breakStarts(sim, 'exit')
      interrupt(sim)
      sim.advance(5 * MINUTE)
      t.alike([sim.serving, sim.state.op], [expected, null])
    }
  }
})

test('a fix can be installed while it waits', (t) => {
  for (const { plan, outcome, name } of cases) {
    const sim = completed(plan)
    breakStarts(sim, outcome, releaseB)
    sim.restart(false)
    sim.advance(HOUR)
    upgrade(sim, releaseC)
    sim.advance(15 * MINUTE)
    t.is(sim.serving, releaseC, name)
  }
})

test('new settings restart an app in a crash loop, but not one that works', (t) => {
  const sim = completed({ handover: 'exclusive' })
  sim.dispatch({ tag: 'reconfigured' })
  t.alike(sim.done, [])
  breakStarts(sim, 'exit', releaseB)
  sim.restart(false)
  sim.advance(HOUR)
  breakStarts(sim, 'exit')
  sim.dispatch({ tag: 'reconfigured' })
  t.is(sim.serving, releaseB)
})

test('a failed first install is tried again when its settings change', (t) => {
  const quarantined = new SimulatedHost({ start: { [releaseA]: 'exit' } })
  upgrade(quarantined, releaseA)
  quarantined.rules = {}
  upgrade(quarantined, releaseA)
  t.is(quarantined.serving, null, 'not without a change')
  quarantined.dispatch({ tag: 'reconfigured' })
  upgrade(quarantined, releaseA)
  t.is(quarantined.serving, releaseA)

  const stuck = new SimulatedHost()
  upgrade(stuck, releaseA)
  fail(stuck, 'exit', releaseA)
  stuck.advance(MINUTE)
  t.is(stuck.state.op?.state, 'stuck', 'it failed during its trial')
  stuck.rules = {}
  stuck.restart(false)
  stuck.dispatch({ tag: 'reconfigured' })
  stuck.advance(12 * MINUTE)
  t.alike([stuck.serving, stuck.pointer?.phase, stuck.state.op], [releaseA, 'committed', null])
})
