// Failures, halts and quarantine in the cutover state machine, in simulated time.
import test from 'brittle'
import { DAY, HOUR, MINUTE } from '../../lib/base/units.ts'
import type { Event } from '../../lib/cutover/events.ts'
import { isQuarantined } from '../../lib/cutover/quarantine.ts'
import { reasonCode } from '../../lib/cutover/failure-reasons.ts'
import { Home } from '../../lib/deploy/home/home.ts'
import { realDisk } from '../../lib/host/system/disk.ts'
import { installed, upgrade } from '../support/cutover/upgrades.ts'
import {
  releaseA,
  releaseB,
  releaseC,
  type SimulatedHost
} from '../support/cutover/simulated-host.ts'
import type { HostBehavior } from '../support/cutover/host-behavior.ts'

const plans: readonly HostBehavior[] = [
  {},
  { plan: { handover: 'exclusive' } },
  { plan: { level: 2 } },
  { plan: { handover: 'exclusive', level: 2 } }
]

function onTrial(rules: HostBehavior): SimulatedHost {
  const world = installed(releaseA, rules)
  upgrade(world, releaseB)
  return world
}

/** Slot of the new version. */
function slotOf(world: SimulatedHost): 'a' | 'b' {
  return world.procs.a?.release === releaseB ? 'a' : 'b'
}

function reportOf(world: SimulatedHost): string {
  const report = world.commands('report').at(-1)
  return report?.tag === 'report' ? `${report.result} ${report.why} ${report.reason}` : 'none'
}

test('S64: a halt or abort rolls back a trial at the scheduled time', (t) => {
  for (const rules of plans) {
    for (const why of ['halted', 'aborted'] as const) {
      const world = onTrial(rules)
      const atMs = world.nowMs + 5 * MINUTE
      world.dispatch({ tag: 'undo', release: releaseB, atMs, why })
      world.advance(5 * MINUTE - 1)
      t.is(world.serving, releaseB, 'not before')
      world.advance(1)
      t.is(world.serving, releaseA)
      t.is(world.pointer?.phase, 'committed', 'never in between')
      t.is(reportOf(world), `undone fleet ${why}`)
      t.is(reasonCode(why), 'HALTED')
    }
    const own = onTrial(rules)
    own.dispatch({ tag: 'undo', release: releaseB, atMs: own.nowMs + HOUR, why: 'halted' })
    own.dispatch({ tag: 'unhealthy', slot: slotOf(own) })
    t.is(own.serving, releaseA, 'its own failure does not wait')
    t.is(own.state.quarantine[0]?.why, 'own')
  }
})

test('S70: a crashing, hanging or unhealthy version is rolled back and blamed', (t) => {
  const failures: readonly (readonly [string, (world: SimulatedHost) => void])[] = [
    ['exit', (world) => world.exit(slotOf(world))],
    ['watchdog', (world) => world.dispatch({ tag: 'watchdog', slot: slotOf(world) })],
    ['health', (world) => world.dispatch({ tag: 'unhealthy', slot: slotOf(world) })]
  ]
  for (const rules of plans.filter(({ plan }) => plan?.handover !== 'exclusive' || plan.level)) {
    for (const [reason, fail] of failures) {
      const world = onTrial(rules)
      fail(world)
      t.is(world.serving, releaseA, reason)
      t.is(reportOf(world), `failed own ${reason}`)
    }
  }
  for (const rules of plans) {
    const ninth = onTrial(rules)
    ninth.advance(9 * MINUTE)
    ninth.dispatch({ tag: 'watchdog', slot: slotOf(ninth) })
    t.is(ninth.serving, releaseA, 'also in minute nine of ten, when nothing is warm any more')
    t.is(reasonCode(ninth.state.quarantine[0]!.code), 'HEALTH_FAILED')
    const loops = onTrial(rules)
    loops.advance(2 * MINUTE)
    for (const wait of [2_000, 4_000, 8_000]) {
      loops.exit(slotOf(loops))
      loops.advance(wait)
    }
    t.is(loops.serving, releaseA)
    t.is(reasonCode(loops.state.quarantine[0]!.code), 'CRASH_LOOP')
  }
  for (const start of ['exit', 'timeout'] as const) {
    const world = onTrial({ start: { [releaseB]: start } })
    t.is(world.serving, releaseA)
    t.ok(isQuarantined(world.state, releaseB))
  }
})

test('S74: the trial continues if the old version exits', (t) => {
  for (const rules of plans) {
    const world = onTrial(rules)
    const old = slotOf(world) === 'a' ? 'b' : 'a'
    if (world.procs[old] === null) continue
    world.exit(old)
    t.is(world.serving, releaseB)
    t.is(world.edges.at(-1), 16)
    world.advance(700_000)
    t.is(world.pointer?.phase, 'committed')
    // The simulation throws if two processes write the same state.
    t.is([world.procs.a, world.procs.b].filter((proc) => proc?.role === 'primary').length, 1)
  }
})

test('S74: a rollback by the launcher is adopted and journaled', (t) => {
  const world = onTrial({ plan: { level: 2 } })
  t.alike(world.commands('arm'), [{ tag: 'arm', on: 'b', to: 'a' }])
  world.kill('b')
  world.routed = 'a'
  world.restart(true)
  t.is(world.serving, releaseA)
  t.is(world.pointer?.release, releaseA)
  t.alike(world.edges.slice(-2), [31, 33])
})

test('S76: an unhealthy baseline is not blamed on the release', (t) => {
  for (const rules of plans) {
    const sick = installed(releaseA, { ...rules, start: { [releaseB]: 'exit' } })
    sick.dispatch({ tag: 'unhealthy', slot: 'a' })
    upgrade(sick, releaseB)
    sick.advance(MINUTE)
    const [entry] = sick.state.quarantine
    t.is(entry?.code, 'baseline-bad')
    t.is(entry?.why, 'host')
    t.absent(reportOf(sick).includes(' own '), 'no vote')
  }
  const cured = installed(releaseA)
  cured.dispatch({ tag: 'unhealthy', slot: 'a' })
  upgrade(cured, releaseB)
  cured.advance(700_000)
  t.is(cured.pointer?.release, releaseB, 'the new version may be the cure')
})

test('S77: nothing waits for a report', (t) => {
  for (const rules of plans) {
    const world = onTrial(rules)
    world.advance(700_000)
    t.is(world.pointer?.phase, 'committed')
    const at = world.done.findLastIndex((command) => command.tag === 'report')
    const written = world.done.findLastIndex((command) => command.tag === 'flip')
    t.ok(written < at, 'commits before reporting')
    t.is(world.state.op, null, 'and no answer is asked for')
  }
})

test('S78: repeated announcements of a quarantined release write nothing', (t) => {
  const causes: readonly (readonly [string, (world: SimulatedHost) => void])[] = [
    ['host', (world) => dropFor(world, 'disk')],
    ['own', (world) => dropFor(world, 'tree-rule')],
    ['fleet', (world) => world.dispatch({ tag: 'halted', release: releaseB, why: 'halted' })]
  ]
  for (const [why, cause] of causes) {
    const world = installed(releaseA)
    cause(world)
    const { writes } = world
    const again: Event = { tag: 'want', release: releaseB, kind: 'code' }
    for (let i = 0; i < 1_000; i++) world.dispatch(again)
    t.is(world.writes, writes, why)
    world.restart(false)
    for (let i = 0; i < 10; i++) world.dispatch(again)
    t.is(world.state.op, null, 'a restart changes nothing')
    t.is(reasonCode('operator'), 'QUARANTINED')
    world.dispatch({ tag: 'resume', release: releaseB, by: 'id' })
    t.is(
      isQuarantined(world.state, releaseB),
      why !== 'fleet',
      'a resume lifts only a fleet quarantine'
    )
    world.dispatch({ tag: 'completed', release: releaseB })
    t.is(isQuarantined(world.state, releaseB), why === 'host', 'completion gives one more try')
    world.dispatch({ tag: 'clear', release: releaseB })
    t.absent(isQuarantined(world.state, releaseB), 'by hand it ends whatever it was')
  }
})

test('S78: host retry delays survive a daemon restart', (t) => {
  const world = installed(releaseA)
  for (const delay of [30 * MINUTE, HOUR, 2 * HOUR]) {
    dropFor(world, 'port')
    world.advance(delay - 1)
    world.restart(true)
    t.ok(isQuarantined(world.state, releaseB))
    world.advance(1)
    t.absent(isQuarantined(world.state, releaseB))
  }
  dropFor(world, 'port')
  world.advance(30 * DAY)
  t.ok(isQuarantined(world.state, releaseB), 'three tries, then it is shown')
  world.dispatch({ tag: 'apply', release: releaseB })
  upgrade(world, releaseB)
  t.is(world.serving, releaseB)
})

function dropFor(world: SimulatedHost, reason: 'disk' | 'port' | 'tree-rule'): void {
  world.dispatch({ tag: 'want', release: releaseB, kind: 'code' })
  world.dispatch({ tag: 'failed', op: world.state.op?.op ?? 0, reason })
}

test('S90: two upgrades in one second share no folder and no number', async (t) => {
  const world = installed(releaseA, { plan: { handover: 'exclusive', transition: true } })
  const { nowMs } = world
  world.dispatch({ tag: 'want', release: releaseB, kind: 'code' })
  const first = world.state.op!.op
  world.dispatch({ tag: 'superseded', release: releaseB })
  upgrade(world, releaseC)
  const second = world.state.op!.op
  t.is(world.nowMs, nowMs, 'in no time at all')
  t.not(first, second)
  const home = new Home(realDisk(), await t.tmp())
  const places = [first, second].map((op) => [home.work(op), home.stateWork(op)])
  t.is(new Set(places.flat()).size, 4)
  t.not(home.tree(releaseB), home.tree(releaseC))
  const draft = { schema: 1, class: 'snapshot', from: null } as const
  await home.prepare()
  const gens = [
    await home.gens.fresh({ ...draft, op: 1 }),
    await home.gens.fresh({ ...draft, op: 2 })
  ]
  t.is(new Set(gens).size, 2, 'a number of state is never used again')
})
