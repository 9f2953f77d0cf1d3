/** A trial counts only served time, and a machine that keeps going down tests the old version. */
import test from 'brittle'
import { DAY, HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { uncleanStopsView } from '../../../../lib/core/cutover/edges/unclean-stops.ts'
import { isQuarantined } from '../../../../lib/core/cutover/quarantine.ts'
import type { HandoverPlan } from '../../../../lib/core/cutover/state.ts'
import { openSuspicion } from '../../../../lib/core/cutover/edges/suspected-failure.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { Machine } from '../../../support/core/cutover/machine.ts'
import {
  installed,
  releaseA,
  releaseB,
  SimulatedHost,
  upgrade
} from '../../../support/core/cutover/simulated-host.ts'
import {
  breakStarts,
  exclusive,
  oneWay,
  outcome
} from '../../../support/core/cutover/situations.ts'
import { seedFor } from '../../../support/publisher/simulation.ts'
import { machineRows } from '../../../../lib/core/blame/process-rows.ts'

const trialMs = 11 * MINUTE
const plans: readonly Partial<HandoverPlan>[] = [
  {},
  exclusive,
  { level: 2 },
  { level: 2, restarts: false },
  { ...oneWay, back: 'snapshot' }
]

function onTrial(plan: Partial<HandoverPlan> = {}, { isCompleted = false } = {}): Machine {
  const machine = new Machine(installed(releaseA, { plan }))
  upgrade(machine.sim, releaseB)
  if (isCompleted) machine.sim.dispatch({ tag: 'completed', release: releaseB })
  return machine
}

const isOnTrial = ({ sim }: Machine): boolean => sim.state.op?.state === 'trial'
const view = ({ sim }: Machine) => uncleanStopsView(sim.state, sim.nowMs)

/** The machine goes down `upMs` after each start of the new release, until the node has a verdict. */
function hangs(machine: Machine, upMs: number): Machine {
  for (let left = 200; left > 0 && !isQuarantined(machine.sim.state, releaseB); left--) {
    if (machine.mayUpgrade) upgrade(machine.sim, releaseB)
    if (machine.sim.serving === releaseB) machine.crash(1, upMs)
    else machine.run(MINUTE)
  }
  return machine
}

test('the time between a shutdown and the next start does not count', (t) => {
  for (const plan of plans) {
    for (const isCompleted of [false, true]) {
      const machine = onTrial(plan, { isCompleted })
      while (isOnTrial(machine) && machine.servedMs < trialMs - 40 * SECOND)
        machine
          .run(20 * SECOND)
          .reboot({ isOrderly: true, offMs: HOUR })
          .restartDaemon()
      t.ok(isOnTrial(machine.run(39 * SECOND)), JSON.stringify(plan))
      t.alike([isOnTrial(machine.run(2 * SECOND)), outcome(machine.sim)], [false, 'new'])
    }
  }
})

test('the time that a restart takes does not count, also for a new daemon', (t) => {
  const machine = onTrial().run(10 * MINUTE)
  machine.sim.rules = { start: { [releaseB]: 'silent' } }
  machine.sim.exit('b')
  machine
    .run(50 * SECOND)
    .restartDaemon()
    .run(5 * SECOND)
  machine.sim.rules = {}
  machine.sim.dispatch({ tag: 'healthy', slot: 'b' })
  t.ok(isOnTrial(machine.restartDaemon().run(59 * SECOND)))
  t.absent(isOnTrial(machine.run(2 * SECOND)))
})

test('without a record, a reboot begins the trial anew', (t) => {
  const { sim } = onTrial().run(30 * SECOND)
  sim.nowMs += HOUR
  sim.restart(false)
  sim.advance(trialMs - SECOND)
  t.is(sim.pointer?.phase, 'trial')
})

test('three early stops test the old version, in and after the trial and after a completion', (t) => {
  for (const plan of plans) {
    for (const beforeMs of [0, 12 * MINUTE]) {
      for (const isCompleted of [false, true]) {
        const machine = onTrial(plan, { isCompleted })
          .run(beforeMs)
          .crash(2, 25 * SECOND)
        t.alike([machine.sim.serving, view(machine)], [releaseB, { count: 2, suspect: null }])
        const starts = machine.sim.commands('start').length
        machine.crash(1, 25 * SECOND)
        t.alike([outcome(machine.sim), view(machine)], ['old', { count: 0, suspect: releaseB }])
        t.is(machine.sim.commands('start').length, starts + 1, 'only the old version starts')
        t.is(outcome(hangs(machine, 25 * SECOND).sim), 'old own')
        const { code, nextMs, tries } = machine.sim.state.quarantine[0]!
        t.alike([code, nextMs, tries], ['machine-down', null, 2], 'there is no third attempt')
      }
    }
  }
})

test('runs that end with the machine do not add up to a trial or a success', (t) => {
  const machine = onTrial()
    .crash(2, 5 * MINUTE)
    .run(5 * MINUTE)
  t.ok(isOnTrial(machine))
  t.ok(openSuspicion(machine.sim.state), 'the rollout waits')
  machine.restartDaemon()
  t.ok(openSuspicion(machine.sim.state))
  machine.run(11 * MINUTE)
  t.alike([isOnTrial(machine), openSuspicion(machine.sim.state)], [false, null])
  t.is(view(machine.run(5 * MINUTE)), null)
})

test('a long run or a shutdown ends the row', (t) => {
  const nightly = onTrial({ observeMs: 3 * HOUR })
  for (let nights = 0; nights < 4; nights++) nightly.run(HOUR).reboot({ offMs: DAY })
  t.alike([outcome(nightly.sim), isOnTrial(nightly), nightly.rows], ['new', false, []])
  const machine = onTrial().crash(2, MINUTE).reboot({ isOrderly: true }).crash(2, MINUTE)
  t.alike([outcome(machine.sim), view(machine)?.count], ['new', 2])
  const starting = onTrial()
  starting.sim.rules = { start: { [releaseB]: 'silent' } }
  t.is(view(starting.crash(1, MINUTE))?.count, 1, 'the count shows before the app has started')
})

test('the node keeps a release that it may not leave, and blames nothing', (t) => {
  const first = new Machine(new SimulatedHost())
  upgrade(first.sim, releaseB)
  for (const machine of [onTrial(oneWay), first]) {
    machine.crash(8, 25 * SECOND)
    t.alike([outcome(machine.sim), isOnTrial(machine), view(machine)?.count], ['new', true, 8])
    t.is(machine.sim.serving, releaseB)
  }
  const floor = onTrial().crash(2, MINUTE)
  floor.reboot({
    beforeDecision: () => floor.sim.dispatch({ tag: 'floor', noRollbackTo: [releaseA] })
  })
  t.alike([floor.sim.serving, floor.rows], [releaseB, ['machine-down-without-rollback']])
})

test('a test of the old version loses no writes, even where the release permits that', (t) => {
  const machine = onTrial({ ...oneWay, back: 'snapshot' })
  machine.sim.rules = { ...machine.sim.rules, down: 'same' }
  t.alike([machine.crash(3, MINUTE).sim.serving, outcome(machine.sim)], [releaseB, 'new'])
})

test('interrupted pre-install checks are judged in the same way', (t) => {
  const rules = { plan: { shadow: 'prefer' }, shadow: 'silent' } as const
  const [bad, stopped] = [1, 2].map(() => new Machine(installed(releaseA, rules))) as [
    Machine,
    Machine
  ]
  for (let boots = 0; boots < 6; boots++) {
    bad.run(25 * SECOND, { retries: true }).reboot()
    if (boots % 3 === 2) bad.run(2 * MINUTE + SECOND)
    stopped.run(25 * SECOND, { retries: true }).reboot({ isOrderly: true })
  }
  t.alike([outcome(bad.sim), outcome(stopped.sim), stopped.rows], ['old own', 'old', []])
})

test('a database that is late after each boot fails no release', (t) => {
  for (const plan of [{}, exclusive, oneWay]) {
    for (const lateMs of [SECOND, 4 * SECOND, 40 * SECOND, 3 * MINUTE]) {
      const machine = onTrial(plan)
      for (let boots = 0; boots < 6; boots++) {
        machine.run(3 * MINUTE, { retries: true })
        breakStarts(machine.sim, releaseA, releaseB)
        machine.reboot({ isOrderly: true }).run(lateMs)
        breakStarts(machine.sim)
      }
      machine.run(30 * MINUTE, { retries: true })
      t.alike([outcome(machine.sim), isOnTrial(machine)], ['new', false], `${lateMs} ms`)
    }
  }
})

/** Returns the violation: a bad power supply has failed a release, or a trial has passed early. */
function playBadSupply(seed: number): string | null {
  const random = new SeededRandom(seed)
  const machine = onTrial(plans[seed % plans.length], { isCompleted: seed % 3 === 0 })
  const usualMs = (10 + 100 * random.next()) * SECOND
  for (let boots = 4 + 20 * random.next(); boots > 0; boots--) {
    machine.run(Math.round(usualMs * (0.5 + random.next())), { retries: true })
    const { pointer } = machine.sim
    if (pointer?.release === releaseB && pointer.phase !== 'trial' && machine.servedMs < trialMs)
      return `seed ${seed}: passed after ${machine.servedMs} ms`
    machine.reboot({ isOrderly: random.next() < 0.1, offMs: Math.round(HOUR * random.next()) })
    if (random.next() < 0.3) machine.restartDaemon()
  }
  const result = outcome(machine.run(30 * MINUTE, { retries: true }).sim)
  return result === 'new' && !isOnTrial(machine) ? null : `seed ${seed}: ${result}`
}

test('a bad power supply fails no release, and passes none early', (t) => {
  const seeds = Array.from({ length: 15 }, (_, i) => [i, seedFor(100) + i]).flat()
  t.alike(seeds.map(playBadSupply).filter(Boolean), [])
})

test('each row about the machine is carried out', (t) => {
  const supply = onTrial().crash(6, 25 * SECOND)
  t.ok(supply.mayUpgrade, 'nothing is gained by waiting for an old version that goes down too')
  const outage = onTrial().crash(2, MINUTE)
  const group = { verdict: 'open', outageFixes: [], sharesOutage: true, needsFix: false } as const
  outage.sim.dispatch({ tag: 'group', group })
  outage.sim.dispatch({ tag: 'unhealthy', slot: outage.sim.state.live })
  t.is(outage.crash(1, MINUTE).sim.serving, releaseB, 'a reset while the cluster is down')
  t.is(outage.crash(1, MINUTE).sim.serving, releaseA, 'the next one, outside that outage')
  const machines = [supply, outage, hangs(onTrial(), MINUTE), onTrial(oneWay).crash(3, MINUTE)]
  const afterTest = ['machine-down-with-both', 'second-attempt', 'regression-returned']
  const rows = machines.flatMap((machine) => machine.rows)
  t.alike(
    [...machineRows.map(({ name }) => name), ...afterTest].filter((name) => !rows.includes(name)),
    []
  )
})
