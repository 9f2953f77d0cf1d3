/** Install, upgrade, rollback and quarantine in the cutover state machine. */
import test from 'brittle'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { isQuarantined } from '../../../../lib/core/cutover/quarantine.ts'
import {
  reasonCode,
  quarantineKind,
  type Reason
} from '../../../../lib/core/cutover/failure-reasons.ts'
import { step } from '../../../../lib/core/cutover/state-machine.ts'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import {
  releaseA,
  releaseB,
  releaseC,
  SimulatedHost,
  installed,
  upgrade
} from '../../../support/core/cutover/simulated-host.ts'

test('a first install passes each stage and commits', (t) => {
  const sim = new SimulatedHost()
  upgrade(sim, releaseA)
  t.is(sim.state.op?.state, 'trial')
  t.is(sim.serving, releaseA)
  sim.advance(661_000)
  t.alike(sim.edges, [1, 2, 3, 4, 6, 7, 13, 14, 15, 17, 18])
  t.is(sim.state.op, null)
  t.is(sim.pointer?.phase, 'committed')
  t.is(sim.pointer?.prev, null)
})

test('an overlapping upgrade keeps the old version warm, drains it and commits', (t) => {
  const sim = installed(releaseA)
  upgrade(sim, releaseB)
  t.is(sim.serving, releaseB)
  t.is(sim.slots.a?.release, releaseA, 'the old process is warm')
  t.alike(sim.commands('arm'), [{ tag: 'arm', on: 'b', to: 'a' }])
  sim.advance(60_000)
  t.is(sim.slots.a, null, 'drained after the warm time')
  sim.advance(600_000)
  t.alike(sim.edges, [1, 2, 3, 4, 6, 7, 13, 14, 15, 16, 17, 18])
  t.alike(sim.pointer?.prev, { release: releaseA, gen: '1-1', back: 'code' })
  const keep = sim.commands('gc').at(-1)
  t.ok(keep?.tag === 'gc' && keep.keep.includes(releaseA), 'the previous version is kept')
})

test('an exclusive upgrade stops the old version before it flips and starts the new one', (t) => {
  const sim = installed(releaseA, { plan: { handover: 'exclusive' } })
  upgrade(sim, releaseB)
  const tags = sim.done.map(({ tag }) => tag)
  t.ok(tags.indexOf('end') < tags.indexOf('flip'))
  t.ok(tags.indexOf('flip') < tags.indexOf('start'))
  t.alike(sim.commands('route'), [
    { tag: 'route', slot: null },
    { tag: 'route', slot: 'b' }
  ])
  sim.advance(661_000)
  t.is(sim.state.op, null)
  t.is(sim.serving, releaseB)
})

test('a version that exits before it is healthy changes nothing and is quarantined', (t) => {
  const sim = installed(releaseA, { start: { [releaseB]: 'exit' } })
  upgrade(sim, releaseB)
  t.is(sim.serving, releaseA)
  t.is(sim.pointer?.release, releaseA)
  t.is(sim.state.op, null)
  t.ok(isQuarantined(sim.state, releaseB))
  t.is(sim.edges.at(-1), 30)
  const [report] = sim.commands('report')
  t.ok(report?.tag === 'report' && report.result === 'failed' && report.why === 'own')
})

test('a start timeout fails a release, while a hold only delays it', (t) => {
  const sim = installed(releaseA, { start: { [releaseB]: 'timeout' } })
  upgrade(sim, releaseB)
  t.is(sim.state.quarantine[0]?.code, 'start-timeout')
  t.is(sim.slots.b, null, 'the process was stopped')
  const held = installed(releaseA)
  held.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
  held.dispatch({ tag: 'hold', on: true })
  held.dispatch({ tag: 'upgrade', release: releaseB, ground: 'turn' })
  t.is(held.state.op?.state, 'waiting')
  t.is(held.state.op?.turn, 'no')
  held.dispatch({ tag: 'hold', on: false })
  held.dispatch({ tag: 'upgrade', release: releaseB, ground: 'turn' })
  t.is(held.serving, releaseB)
})

test('an exit while the old version is warm rolls back at once', (t) => {
  const sim = installed(releaseA)
  upgrade(sim, releaseB)
  sim.exit('b')
  t.is(sim.serving, releaseA)
  t.is(sim.pointer?.release, releaseA)
  t.is(sim.pointer?.phase, 'committed')
  t.ok(isQuarantined(sim.state, releaseB))
  t.alike(sim.edges.slice(-2), [31, 33])
  t.is(sim.commands('start').length, 1, 'the old process was never restarted')
})

test('after the warm period a crash loop rolls back, but a single exit does not', (t) => {
  const sim = installed(releaseA)
  upgrade(sim, releaseB)
  sim.advance(60_000)
  sim.exit('b')
  sim.advance(2_000)
  t.is(sim.serving, releaseB, 'restarted')
  t.is(sim.state.op?.starts, 2)
  sim.exit('b')
  sim.advance(4_000)
  sim.exit('b')
  t.is(sim.serving, releaseA)
  t.is(sim.state.failedAttempt?.reason, 'crash-loop')
})

test('files that never verify are not downloaded without end', (t) => {
  let { state, nowMs } = installed(releaseA)
  const send = (event: Event): void => void ({ state } = step(state, event, nowMs))
  let downloads = 0
  for (let days = 0; days < 100; days++) {
    send({ tag: 'set-target', release: releaseB, kind: 'code' })
    downloads += Number(state.op !== null)
    send({ tag: 'fetched', op: state.lastOp })
    send({ tag: 'hash-differs', op: state.lastOp })
    nowMs += DAY
    send({ tag: 'tick' })
  }
  t.alike([downloads, state.quarantine[0]?.code, state.quarantine[0]?.why], [16, 'corrupt', 'host'])
})

test('the fourth boot rolls back even when exits are far apart', (t) => {
  const sim = installed(releaseA)
  upgrade(sim, releaseB)
  sim.advance(60_000)
  for (let boot = 0; boot < 3; boot++) {
    sim.exit('b')
    sim.advance(2 * MINUTE)
  }
  t.is(sim.serving, releaseA)
})

test('S75 a release is blamed for exceeding its limit, not for host memory pressure', (t) => {
  const overLimit = installed(releaseA)
  upgrade(overLimit, releaseB)
  overLimit.dispatch({ tag: 'over-limit', slot: 'b' })
  t.is(overLimit.serving, releaseA)
  t.is(overLimit.state.quarantine[0]?.code, 'over-limit')
  t.is(overLimit.state.quarantine[0]?.why, 'own')

  const starved = installed(releaseA)
  upgrade(starved, releaseB)
  t.is(starved.state.op?.warm, true)
  starved.dispatch({ tag: 'starved', slot: 'b' })
  t.is(starved.serving, releaseA, 'the old version takes over')
  t.is(starved.state.quarantine[0]?.code, 'neighbour')
  t.is(starved.state.quarantine[0]?.why, 'host')

  const alone = installed(releaseA)
  upgrade(alone, releaseB)
  alone.advance(60_000)
  t.is(alone.state.op?.warm, false)
  alone.dispatch({ tag: 'starved', slot: 'b' })
  t.is(alone.state.op?.state, 'trial', 'restarted when no old version is warm')
})

test('bad health rolls a trial back; an unhealthy baseline blames the host', (t) => {
  const sim = installed(releaseA)
  upgrade(sim, releaseB)
  sim.dispatch({ tag: 'unhealthy', slot: 'b' })
  t.is(sim.state.quarantine[0]?.code, 'health')
  t.is(sim.serving, releaseA)

  const unhealthy = installed(releaseA, { start: { [releaseB]: 'exit' } })
  unhealthy.dispatch({ tag: 'unhealthy', slot: 'a' })
  upgrade(unhealthy, releaseB)
  t.is(unhealthy.state.quarantine[0]?.code, 'baseline-bad')
  t.is(unhealthy.state.quarantine[0]?.why, 'host')
})

test('a scheduled rollback runs when due and starts the old version before stopping the new', (t) => {
  const sim = installed(releaseA)
  upgrade(sim, releaseB)
  sim.advance(700_000)
  const atMs = sim.nowMs + 5 * MINUTE
  sim.dispatch({ tag: 'fleet-rollback', release: releaseB, atMs, why: 'halted' })
  sim.dispatch({ tag: 'fleet-rollback', release: releaseB, atMs, why: 'halted' })
  t.is(sim.edges.filter((edge) => edge === 32).length, 1, 'noted once')
  t.is(sim.serving, releaseB)
  sim.done.length = 0
  sim.advance(5 * MINUTE)
  t.is(sim.serving, releaseA)
  const tags = sim.done.map(({ tag }) => tag)
  t.ok(tags.indexOf('start') < tags.indexOf('end'))
  t.is(sim.state.quarantine[0]?.why, 'fleet')
  const [report] = sim.commands('report')
  t.ok(report?.tag === 'report' && report.result === 'undone' && report.why === 'fleet')
  t.is(sim.commands('alarm').length, 0)
})

test('a resume cancels a scheduled rollback and lifts only fleet quarantines', (t) => {
  const sim = installed(releaseA)
  upgrade(sim, releaseB)
  sim.dispatch({ tag: 'fleet-rollback', release: releaseB, atMs: sim.nowMs + HOUR, why: 'halted' })
  sim.dispatch({ tag: 'resume', release: releaseB, by: 'id' })
  t.is(sim.state.scheduledRollback, null)
  sim.dispatch({ tag: 'halted', release: releaseC, why: 'halted' })
  t.ok(isQuarantined(sim.state, releaseC))
  sim.dispatch({ tag: 'resume', release: releaseC, by: 'id' })
  t.absent(isQuarantined(sim.state, releaseC))
  sim.exit('b')
  sim.dispatch({ tag: 'resume', release: releaseB, by: 'id' })
  t.ok(isQuarantined(sim.state, releaseB), 'a local quarantine stays')
})

test('a scheduled rollback without a previous version keeps the release and alarms once', (t) => {
  const sim = new SimulatedHost()
  upgrade(sim, releaseA)
  sim.advance(700_000)
  const rollback: Event = {
    tag: 'fleet-rollback',
    release: releaseA,
    atMs: sim.nowMs,
    why: 'aborted'
  }
  sim.dispatch(rollback)
  sim.dispatch(rollback)
  sim.advance(HOUR)
  t.is(sim.serving, releaseA)
  t.alike(sim.commands('alarm'), [{ tag: 'alarm', what: 'kept', release: releaseA }])
})

test('a floor blocks a requested rollback but not one after a crash', (t) => {
  const sim = installed(releaseA)
  upgrade(sim, releaseB)
  sim.dispatch({ tag: 'floor', noRollbackTo: [releaseA] })
  sim.dispatch({ tag: 'rollback' })
  t.is(sim.serving, releaseB)
  t.is(sim.ignored.at(-1)?.tag, 'rollback')
  sim.exit('b')
  t.is(sim.serving, releaseA)
})

test('a first install that fails its trial is stuck until a newer release arrives', (t) => {
  const sim = new SimulatedHost()
  upgrade(sim, releaseA)
  sim.dispatch({ tag: 'unhealthy', slot: 'a' })
  t.is(sim.state.op?.state, 'stuck')
  t.is(sim.serving, releaseA, 'the app keeps running on a best-effort basis')
  upgrade(sim, releaseB)
  t.is(sim.serving, releaseB)
  sim.advance(700_000)
  t.is(sim.state.op, null)
})

test('an operator may keep a stuck release and roll back a good one', (t) => {
  const stuck = new SimulatedHost()
  upgrade(stuck, releaseA)
  stuck.dispatch({ tag: 'unhealthy', slot: 'a' })
  stuck.dispatch({ tag: 'keep' })
  t.is(stuck.state.op, null)
  t.is(stuck.pointer?.phase, 'committed')

  const sim = installed(releaseA)
  upgrade(sim, releaseB)
  sim.advance(700_000)
  sim.dispatch({ tag: 'rollback' })
  t.is(sim.serving, releaseA)
  t.is(sim.state.quarantine[0]?.code, 'operator')
  sim.dispatch({ tag: 'completed', release: releaseB })
  t.ok(isQuarantined(sim.state, releaseB), 'not retried after an operator rollback')
  sim.dispatch({ tag: 'clear', release: releaseB })
  t.absent(isQuarantined(sim.state, releaseB))
})

test('S111 the previous version is kept for a day after the rollout ends, however late', (t) => {
  const sim = installed(releaseA)
  upgrade(sim, releaseB)
  sim.advance(9 * DAY)
  t.is(sim.pointer?.prev?.release, releaseA)
  sim.dispatch({ tag: 'completed', release: releaseB })
  sim.advance(DAY - 1)
  t.is(sim.pointer?.prev?.release, releaseA)
  sim.advance(1)
  t.is(sim.pointer?.prev, null)
  const keep = sim.commands('gc').at(-1)
  t.alike(keep, { tag: 'gc', keep: [releaseB] })
})

test('host failures are retried three times, release failures once after completion', (t) => {
  for (const reason of ['port', 'disk'] as const) {
    const sim = installed(releaseA)
    const failing = (): void => {
      sim.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
      // The release is already fetched; failures are accepted up to `waiting`.
      sim.dispatch({ tag: 'failed', op: sim.state.op?.op ?? 0, reason })
      t.ok(isQuarantined(sim.state, releaseB))
    }
    for (const delay of [30 * MINUTE, HOUR, 2 * HOUR]) {
      failing()
      sim.advance(delay - 1)
      t.ok(isQuarantined(sim.state, releaseB))
      sim.advance(1)
      t.absent(isQuarantined(sim.state, releaseB))
    }
    failing()
    sim.advance(DAY)
    const isStillBlocked = isQuarantined(sim.state, releaseB)
    t.is(isStillBlocked, reason === 'port', 'only a full disk is retried daily')
    if (reason === 'disk') failing()
    sim.dispatch({ tag: 'retry', release: releaseB, isRepaired: true })
    t.absent(isQuarantined(sim.state, releaseB), 'a repair lifts the quarantine')
    failing()
    sim.dispatch({ tag: 'apply', release: releaseB })
    t.absent(isQuarantined(sim.state, releaseB), 'apply lifts the quarantine')
  }

  const own = installed(releaseA, { start: { [releaseC]: 'exit' } })
  upgrade(own, releaseC)
  own.dispatch({ tag: 'completed', release: releaseC })
  t.absent(isQuarantined(own.state, releaseC))
  upgrade(own, releaseC)
  own.dispatch({ tag: 'completed', release: releaseC })
  t.ok(isQuarantined(own.state, releaseC), 'a second failure is final')
})

test('a quarantined release offered a thousand times writes no journal entry (S78)', (t) => {
  const sim = installed(releaseA)
  sim.dispatch({ tag: 'halted', release: releaseB, why: 'halted' })
  const { writes } = sim
  for (let i = 0; i < 1_000; i++) {
    sim.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
    sim.dispatch({ tag: 'halted', release: releaseB, why: 'halted' })
  }
  t.is(sim.writes, writes)
})

test('a halted, aborted or superseded release is dropped in every waiting state', (t) => {
  for (const event of [
    { tag: 'halted', release: releaseB, why: 'aborted' },
    { tag: 'superseded', release: releaseB }
  ] as const) {
    const sim = installed(releaseA)
    sim.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
    sim.dispatch(event)
    t.is(sim.state.op, null)
    t.is(isQuarantined(sim.state, releaseB), event.tag === 'halted')
  }
})

test('missing sources and hash mismatches are retried', (t) => {
  const sim = installed(releaseA)
  sim.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
  const op = sim.state.op!
  const admitted = { ...sim.state, op: { ...op, state: 'admitted' as const } }
  const first = step(admitted, { tag: 'no-source', op: op.op }, sim.nowMs)
  t.is(first.state.op?.deadline, sim.nowMs + MINUTE)
  const again = step(first.state, { tag: 'tick' }, sim.nowMs + MINUTE)
  t.alike(again.commands, [{ tag: 'fetch', op: op.op, release: releaseB }])
  const fetched = { ...sim.state, op: { ...op, state: 'fetched' as const } }
  const differs = step(fetched, { tag: 'hash-differs', op: op.op }, sim.nowMs)
  t.is(differs.state.op?.state, 'admitted')
})

test('an unknown kind is never acted on (S110)', (t) => {
  const sim = installed(releaseA)
  sim.dispatch({ tag: 'set-target', release: releaseB, kind: 'node' })
  t.is(sim.state.op, null)
  t.is(sim.ignored.at(-1)?.tag, 'set-target')
})

test('a damaged journal keeps the app running and blocks upgrades', (t) => {
  const sim = installed(releaseA)
  sim.journal = new TextEncoder().encode('rubbish\n')
  sim.journal = new Uint8Array([...sim.journal, ...sim.journal])
  sim.state = { ...sim.state, fault: 'JOURNAL_DAMAGED' }
  upgrade(sim, releaseB)
  t.is(sim.state.op, null)
  sim.exit('a')
  sim.advance(2_000)
  t.is(sim.serving, releaseA, 'the app is still kept running')
})

test('failure reasons map to a blame category and an error code', (t) => {
  const own: Reason[] = ['exit', 'crash-loop', 'health', 'start-timeout', 'tree-rule']
  const host: Reason[] = ['disk', 'denied', 'port', 'memory', 'command', 'baseline-bad']
  for (const reason of own) t.is(quarantineKind(reason), 'own')
  for (const reason of host) t.is(quarantineKind(reason), 'host')
  t.is(quarantineKind('held'), null)
  t.is(reasonCode('exit'), 'CRASH_LOOP')
  t.is(reasonCode('start-timeout'), 'HEALTH_FAILED')
  t.is(reasonCode('disk'), 'NO_SPACE')
  t.is(reasonCode('denied'), 'NO_PERMISSION')
  t.is(reasonCode('halted'), 'HALTED')
  t.is(reasonCode('tree-rule'), 'BAD_TREE')
  t.is(reasonCode('not-eligible'), 'NOT_ELIGIBLE')
  t.is(reasonCode('held'), 'HELD')
  t.is(reasonCode('baseline-bad'), 'QUARANTINED')
})

test('a ten-year clock jump in either direction does not stall timers', (t) => {
  const years = 10 * 365 * DAY
  const ahead = installed(releaseA)
  ahead.nowMs += years
  upgrade(ahead, releaseB)
  ahead.nowMs -= years
  ahead.advance(800_000)
  t.is(ahead.state.op, null, 'the trial ended on schedule')
  t.is(ahead.serving, releaseB)
  const down = installed(releaseA)
  down.nowMs += years
  down.exit('a')
  t.is(down.serving, null)
  down.nowMs -= years
  down.advance(2 * MINUTE)
  t.is(down.serving, releaseA, 'restarted within a minute')
  const behind = installed(releaseA)
  upgrade(behind, releaseB)
  behind.nowMs += years
  behind.advance(0)
  t.is(behind.serving, releaseB, 'overdue deadlines expire')
})
