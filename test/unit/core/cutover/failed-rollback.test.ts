import test from 'brittle'
import { alloc } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { journalPointers } from '../../../../lib/core/cutover/choose-pointer.ts'
import { isBackOnRelease } from '../../../../lib/core/cutover/edges/failed-rollback.ts'
import { decodeJournal } from '../../../../lib/core/records/journal.ts'
import { fromZ32, toZ32 } from '../../../../lib/core/trust/z32.ts'
import { unexplainedFailure } from '../../../../lib/daemon/node/app-health.ts'
import {
  installed,
  Killed,
  releaseA,
  releaseB,
  releaseC,
  upgrade,
  type HostBehavior,
  type SimulatedHost
} from '../../../support/core/cutover/simulated-host.ts'

const exclusive = { handover: 'exclusive' } as const
const migrated = { ...exclusive, transition: true, back: 'snapshot' } as const
const plans = [exclusive, migrated, { handover: 'overlap' }] as const

/** B has served beyond its warm period, and from now on the releases start like this. */
function upgraded(
  plan: NonNullable<HostBehavior['plan']>,
  start: NonNullable<HostBehavior['start']>
) {
  const sim = installed(releaseA, { plan })
  upgrade(sim, releaseB)
  sim.advance(2 * MINUTE)
  sim.rules = { plan, start }
  sim.done.length = sim.points = 0
  return sim
}

function abort(sim: SimulatedHost): void {
  sim.dispatch({ tag: 'fleet-rollback', release: releaseB, atMs: sim.nowMs, why: 'aborted' })
  sim.advance(20_000)
}

function failProbe(sim: SimulatedHost): void {
  sim.dispatch({ tag: 'unhealthy', slot: sim.state.live })
  sim.advance(20_000)
}

function results(sim: SimulatedHost): readonly string[] {
  return sim.done.flatMap((one) => (one.tag === 'report' ? [`${one.result} ${one.why}`] : []))
}

test('if the old version cannot start, the node returns to the one that ran', (t) => {
  for (const plan of plans) {
    for (const how of ['exit', 'timeout'] as const) {
      const sim = upgraded(plan, { [releaseA]: how })
      const { gen } = sim.pointer!
      abort(sim)
      t.alike([sim.serving, sim.pointer?.gen, isBackOnRelease(sim.state)], [releaseB, gen, true])
      t.ok(sim.done.some((one) => one.tag === 'alarm' && one.what === 'returned'))
      upgrade(sim, releaseC)
      t.is(sim.serving, releaseC, 'a fix replaces it')
    }
  }
})

test('an exclusive app that serves again is not stopped for another attempt', (t) => {
  const sim = upgraded(exclusive, { [releaseA]: 'exit' })
  abort(sim)
  sim.done.length = 0
  sim.restart(true)
  sim.advance(5 * HOUR)
  t.alike([sim.serving, sim.commands('end')], [releaseB, []])
  sim.rules = { plan: exclusive }
  sim.dispatch({ tag: 'rollback' })
  t.is(sim.serving, releaseA, 'the operator can try again')
})

test('an app that overlaps serves throughout, and goes back once that is possible', (t) => {
  const sim = upgraded({ handover: 'overlap' }, { [releaseA]: 'exit' })
  abort(sim)
  sim.advance(HOUR)
  t.alike([sim.serving, sim.commands('route')], [releaseB, []])
  sim.rules = {}
  sim.advance(HOUR)
  t.alike([sim.serving, sim.state.op], [releaseA, null])
})

test('an old version that exits only once is not given up', (t) => {
  const sim = upgraded(exclusive, { [releaseA]: 'silent' })
  abort(sim)
  sim.rules = { plan: exclusive }
  sim.exit(sim.state.slots.a === null ? 'b' : 'a')
  sim.advance(MINUTE)
  t.alike([sim.serving, sim.commands('flip').length], [releaseA, 1])
})

test('an abort during an outage of both versions is carried out afterwards', (t) => {
  for (let minutes = 0; minutes < 20; minutes += 3) {
    const sim = upgraded(exclusive, { [releaseA]: 'exit', [releaseB]: 'exit' })
    abort(sim)
    sim.advance(minutes * MINUTE)
    sim.rules = { plan: exclusive }
    sim.advance(3 * MINUTE)
    t.is(sim.serving, releaseA)
  }
})

test('a release that works after the return gets one more trial', (t) => {
  const [good, bad] = [1, 2].map(() => upgraded(exclusive, { [releaseA]: 'exit' }))
  for (const sim of [good!, bad!]) {
    failProbe(sim)
    sim.advance(2 * MINUTE)
    if (sim === bad) failProbe(sim)
    sim.advance(HOUR)
    t.is(sim.serving, releaseB)
  }
  t.alike([results(good!), results(bad!)], [['committed null'], ['failed own']])
})

test('the node does not return to a release that has never run', (t) => {
  const sim = installed(releaseA, {
    plan: exclusive,
    start: { [releaseA]: 'exit', [releaseB]: 'exit' }
  })
  upgrade(sim, releaseB)
  sim.advance(HOUR)
  t.alike([sim.pointer?.release, sim.commands('flip').length], [releaseA, 2])
})

test('a release that has crashed after serving is returned to, also by a new daemon', (t) => {
  for (const moment of ['in the trial', 'in the rollback'] as const) {
    const sim = upgraded(exclusive, { [releaseA]: 'silent', [releaseB]: 'exit' })
    if (moment === 'in the trial') sim.restart(false)
    else sim.exit(sim.state.live)
    sim.advance(20_000)
    t.is(sim.state.op?.state, 'back', moment)
    sim.rules = { plan: exclusive, start: { [releaseA]: 'exit' } }
    sim.restart(false)
    sim.advance(MINUTE)
    t.is(sim.serving, releaseB, moment)
  }
})

test('a failure stays unexplained until another release has replaced it', (t) => {
  const [old = '', failing = '', next = ''] = [1, 2, 3].map((n) => toZ32(alloc(32).fill(n)))
  const plan = { handover: 'overlap' } as const
  const sim = installed(old, { plan })
  upgrade(sim, failing)
  sim.advance(2 * MINUTE)
  sim.rules = { plan, start: { [old]: 'exit', [failing]: 'exit', [next]: 'silent' } }
  const unexplained = () => unexplainedFailure(sim.state).unexplained?.release
  for (const slot of ['a', 'b'] as const) sim.exit(slot)
  for (let s = 0; s < 600 && !isBackOnRelease(sim.state); s++) sim.advance(SECOND)
  t.alike([isBackOnRelease(sim.state), unexplained()], [true, fromZ32(failing)])
  upgrade(sim, next)
  t.alike([sim.state.op?.state, unexplained()], ['cutover', fromZ32(failing)])
  sim.dispatch({ tag: 'healthy', slot: sim.state.live === 'a' ? 'b' : 'a' })
  t.alike([sim.pointer?.release, unexplained()], [next, undefined])
})

test('the return survives a crash or a reboot at every point', (t) => {
  for (const plan of plans) {
    const whole = upgraded(plan, { [releaseA]: 'exit' })
    abort(whole)
    const wrong: string[] = []
    for (let point = 1; point <= whole.points; point++) {
      for (const alive of [true, false]) {
        const sim = upgraded(plan, { [releaseA]: 'exit' })
        sim.killAfter = point
        try {
          abort(sim)
        } catch (error) {
          if (!(error instanceof Killed)) throw error
        }
        sim.killAfter = Infinity
        sim.restart(alive)
        sim.advance(25_000)
        const { confirmed } = journalPointers(decodeJournal(sim.journal).lines)
        if (sim.serving !== releaseB || confirmed?.seq !== sim.pointer?.seq)
          wrong.push(`${point} ${alive}`)
      }
    }
    t.alike(wrong, [], JSON.stringify(plan))
  }
})

test('a daemon that dies while the old version is tried leaves the answering release its traffic', (t) => {
  for (let point = 1; point <= 8; point++) {
    const sim = installed(releaseA)
    upgrade(sim, releaseB)
    sim.advance(2 * MINUTE)
    sim.rules = { start: { [releaseA]: 'exit', [releaseB]: 'silent' } }
    sim.dispatch({ tag: 'unhealthy', slot: 'b' })
    sim.advance(20 * SECOND)
    sim.done.length = 0
    sim.killAfter = sim.points + point
    try {
      sim.advance(MINUTE)
    } catch (error) {
      if (!(error instanceof Killed)) throw error
    }
    sim.killAfter = Infinity
    sim.restart(true)
    sim.dispatch({ tag: 'start-timeout', slot: 'b' })
    sim.advance(5 * MINUTE)
    const stops = sim.done.filter((one) => one.tag === 'end' && one.slot === 'b')
    t.alike([sim.serving, stops], [releaseB, []], `kill point ${point}`)
  }
})

test('a new daemon starts no second copy of a release that has exited in the other slot', (t) => {
  const sim = upgraded(exclusive, {})
  sim.procs.b = sim.procs[sim.state.live]
  sim.procs.a = { ...sim.procs.b!, role: 'down' }
  sim.routed = 'b'
  sim.restart(true)
  t.alike([sim.serving, sim.commands('start')], [releaseB, []])
})
