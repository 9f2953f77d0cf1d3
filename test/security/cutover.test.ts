// Failures, halts and quarantine in the cutover state machine, in simulated time.
import test from 'brittle'
import { DAY, HOUR, MINUTE } from '../../lib/core/base/units.ts'
import type { Event } from '../../lib/core/cutover/events.ts'
import { isQuarantined } from '../../lib/core/cutover/quarantine.ts'
import { reasonCode } from '../../lib/core/cutover/failure-reasons.ts'
import { Home } from '../../lib/host/deploy/home/home.ts'
import { realDisk } from '../../lib/host/system/disk.ts'
import {
  releaseA,
  releaseB,
  releaseC,
  type SimulatedHost,
  type HostBehavior,
  installed,
  upgrade
} from '../support/core/cutover/simulated-host.ts'

const plans: readonly HostBehavior[] = [
  {},
  { plan: { handover: 'exclusive' } },
  { plan: { level: 2 } },
  { plan: { handover: 'exclusive', level: 2 } }
]

function onTrial(rules: HostBehavior): SimulatedHost {
  const host = installed(releaseA, rules)
  upgrade(host, releaseB)
  return host
}

/** Slot of the new version. */
function slotOf(host: SimulatedHost): 'a' | 'b' {
  return host.procs.a?.release === releaseB ? 'a' : 'b'
}

function reportOf(host: SimulatedHost): string {
  const report = host.commands('report').at(-1)
  return report?.tag === 'report' ? `${report.result} ${report.why} ${report.reason}` : 'none'
}

test('S64: a halt or abort rolls back a trial at the scheduled time', (t) => {
  for (const rules of plans) {
    for (const why of ['halted', 'aborted'] as const) {
      const host = onTrial(rules)
      const atMs = host.nowMs + 5 * MINUTE
      host.dispatch({ tag: 'fleet-rollback', release: releaseB, atMs, why })
      host.advance(5 * MINUTE - 1)
      t.is(host.serving, releaseB, 'not before')
      host.advance(1)
      t.is(host.serving, releaseA)
      t.is(host.pointer?.phase, 'committed', 'never in between')
      t.is(reportOf(host), `undone fleet ${why}`)
      t.is(reasonCode(why), 'HALTED')
    }
    const own = onTrial(rules)
    own.dispatch({
      tag: 'fleet-rollback',
      release: releaseB,
      atMs: own.nowMs + HOUR,
      why: 'halted'
    })
    own.dispatch({ tag: 'unhealthy', slot: slotOf(own) })
    t.is(own.serving, releaseA, 'a local failure takes effect immediately')
    t.is(own.state.quarantine[0]?.why, 'own')
  }
})

test('S70: a crashing, hanging or unhealthy version is rolled back and blamed', (t) => {
  const failures: readonly (readonly [string, (host: SimulatedHost) => void])[] = [
    ['exit', (host) => host.exit(slotOf(host))],
    ['watchdog', (host) => host.dispatch({ tag: 'watchdog', slot: slotOf(host) })],
    ['health', (host) => host.dispatch({ tag: 'unhealthy', slot: slotOf(host) })]
  ]
  for (const rules of plans.filter(({ plan }) => plan?.handover !== 'exclusive' || plan.level)) {
    for (const [reason, fail] of failures) {
      const host = onTrial(rules)
      fail(host)
      t.is(host.serving, releaseA, reason)
      t.is(reportOf(host), `failed own ${reason}`)
    }
  }
  for (const rules of plans) {
    const ninth = onTrial(rules)
    ninth.advance(9 * MINUTE)
    ninth.dispatch({ tag: 'watchdog', slot: slotOf(ninth) })
    t.is(ninth.serving, releaseA, 'also in minute nine of ten, with no warm process left')
    t.is(reasonCode(ninth.state.failedAttempt!.reason), 'HEALTH_FAILED')
    const loops = onTrial(rules)
    loops.advance(2 * MINUTE)
    for (const wait of [2_000, 4_000, 8_000]) {
      loops.exit(slotOf(loops))
      loops.advance(wait)
    }
    t.is(loops.serving, releaseA)
    t.is(reasonCode(loops.state.failedAttempt!.reason), 'CRASH_LOOP')
  }
  for (const start of ['exit', 'timeout'] as const) {
    const host = onTrial({ start: { [releaseB]: start } })
    t.is(host.serving, releaseA)
    t.ok(isQuarantined(host.state, releaseB))
  }
})

test('S74: the trial continues if the old version exits', (t) => {
  for (const rules of plans) {
    const host = onTrial(rules)
    const old = slotOf(host) === 'a' ? 'b' : 'a'
    if (host.procs[old] === null) continue
    host.exit(old)
    t.is(host.serving, releaseB)
    t.is(host.edges.at(-1), 16)
    host.advance(700_000)
    t.is(host.pointer?.phase, 'committed')
    // The simulation throws if two processes write the same state.
    t.is([host.procs.a, host.procs.b].filter((proc) => proc?.role === 'primary').length, 1)
  }
})

test('S74: a rollback by the launcher is adopted and journaled', (t) => {
  const host = onTrial({ plan: { level: 2 } })
  t.alike(host.commands('arm'), [{ tag: 'arm', on: 'b', to: 'a' }])
  host.kill('b')
  host.routed = 'a'
  host.restart(true)
  t.is(host.serving, releaseA)
  t.is(host.pointer?.release, releaseA)
  t.alike(host.edges.slice(-2), [31, 33])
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
  t.is(cured.pointer?.release, releaseB, 'the new version may fix the failure')
})

test('S77: nothing waits for a report', (t) => {
  for (const rules of plans) {
    const host = onTrial(rules)
    host.advance(700_000)
    t.is(host.pointer?.phase, 'committed')
    const at = host.done.findLastIndex((command) => command.tag === 'report')
    const written = host.done.findLastIndex((command) => command.tag === 'flip')
    t.ok(written < at, 'commits before reporting')
    t.is(host.state.op, null, 'no reply is requested')
  }
})

test('S78: repeated announcements of a quarantined release write nothing', (t) => {
  const causes: readonly (readonly [string, (host: SimulatedHost) => void])[] = [
    ['host', (host) => dropFor(host, 'disk')],
    ['own', (host) => dropFor(host, 'tree-rule')],
    ['fleet', (host) => host.dispatch({ tag: 'halted', release: releaseB, why: 'halted' })]
  ]
  for (const [why, cause] of causes) {
    const host = installed(releaseA)
    cause(host)
    const { writes } = host
    const again: Event = { tag: 'set-target', release: releaseB, kind: 'code' }
    for (let i = 0; i < 1_000; i++) host.dispatch(again)
    t.is(host.writes, writes, why)
    host.restart(false)
    for (let i = 0; i < 10; i++) host.dispatch(again)
    t.is(host.state.op, null, 'a restart changes nothing')
    t.is(reasonCode('operator'), 'QUARANTINED')
    host.dispatch({ tag: 'resume', release: releaseB, by: 'id' })
    t.is(
      isQuarantined(host.state, releaseB),
      why !== 'fleet',
      'a resume lifts only a fleet quarantine'
    )
    host.dispatch({ tag: 'completed', release: releaseB })
    t.is(isQuarantined(host.state, releaseB), why === 'host', 'completion allows one more attempt')
    host.dispatch({ tag: 'clear', release: releaseB })
    t.absent(
      isQuarantined(host.state, releaseB),
      'a manual command clears it regardless of the cause'
    )
  }
})

test('S78: host retry delays survive a daemon restart', (t) => {
  const host = installed(releaseA)
  for (const delay of [30 * MINUTE, HOUR, 2 * HOUR]) {
    dropFor(host, 'port')
    host.advance(delay - 1)
    host.restart(true)
    t.ok(isQuarantined(host.state, releaseB))
    host.advance(1)
    t.absent(isQuarantined(host.state, releaseB))
  }
  dropFor(host, 'port')
  host.advance(30 * DAY)
  t.ok(isQuarantined(host.state, releaseB), 'reported after three attempts')
  host.dispatch({ tag: 'apply', release: releaseB })
  upgrade(host, releaseB)
  t.is(host.serving, releaseB)
})

function dropFor(host: SimulatedHost, reason: 'disk' | 'port' | 'tree-rule'): void {
  host.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
  host.dispatch({ tag: 'failed', op: host.state.op?.op ?? 0, reason })
}

test('S90: two upgrades in one second share no folder and no number', async (t) => {
  const host = installed(releaseA, { plan: { handover: 'exclusive', transition: true } })
  const { nowMs } = host
  host.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
  const first = host.state.op!.op
  host.dispatch({ tag: 'superseded', release: releaseB })
  upgrade(host, releaseC)
  const second = host.state.op!.op
  t.is(host.nowMs, nowMs, 'no time has elapsed')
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
  t.is(new Set(gens).size, 2, 'a state generation number is never reused')
})
