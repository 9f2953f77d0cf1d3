/** Install, upgrade, rollback and quarantine in the cutover state machine. */
import test from 'brittle'
import { DAY, HOUR, MINUTE } from '../../lib/base/units.ts'
import { isQuarantined } from '../../lib/cutover/quarantine.ts'
import { codeOf, whyOf, type Reason } from '../../lib/cutover/reasons.ts'
import { step } from '../../lib/cutover/step.ts'
import type { Event } from '../../lib/cutover/events.ts'
import { installed, upgrade } from './upgrades.ts'
import { releaseA, releaseB, releaseC, World } from './world.ts'

test('a first install passes each stage and commits', (t) => {
  const world = new World()
  upgrade(world, releaseA)
  t.is(world.state.op?.state, 'trial')
  t.is(world.serving, releaseA)
  world.pass(661_000)
  t.alike(world.edges, [1, 2, 3, 4, 6, 7, 13, 14, 15, 17, 18])
  t.is(world.state.op, null)
  t.is(world.pointer?.phase, 'committed')
  t.is(world.pointer?.prev, null)
})

test('an overlapping upgrade keeps the old version warm, drains it and commits', (t) => {
  const world = installed(releaseA)
  upgrade(world, releaseB)
  t.is(world.serving, releaseB)
  t.is(world.slots.a?.release, releaseA, 'the old one is warm')
  t.alike(world.commands('arm'), [{ tag: 'arm', on: 'b', to: 'a' }])
  world.pass(60_000)
  t.is(world.slots.a, null, 'drained after the warm time')
  world.pass(600_000)
  t.alike(world.edges, [1, 2, 3, 4, 6, 7, 13, 14, 15, 16, 17, 18])
  t.alike(world.pointer?.prev, { release: releaseA, gen: '1-1', back: 'code' })
  const keep = world.commands('gc').at(-1)
  t.ok(keep?.tag === 'gc' && keep.keep.includes(releaseA), 'the previous version is spared')
})

test('an exclusive upgrade stops the old version before it flips and starts the new one', (t) => {
  const world = installed(releaseA, { plan: { handover: 'exclusive' } })
  upgrade(world, releaseB)
  const tags = world.done.map(({ tag }) => tag)
  t.ok(tags.indexOf('end') < tags.indexOf('flip'))
  t.ok(tags.indexOf('flip') < tags.indexOf('start'))
  t.alike(world.commands('route'), [
    { tag: 'route', slot: null },
    { tag: 'route', slot: 'b' }
  ])
  world.pass(661_000)
  t.is(world.state.op, null)
  t.is(world.serving, releaseB)
})

test('a version that exits before it is healthy changes nothing and is quarantined', (t) => {
  const world = installed(releaseA, { start: { [releaseB]: 'exit' } })
  upgrade(world, releaseB)
  t.is(world.serving, releaseA)
  t.is(world.pointer?.release, releaseA)
  t.is(world.state.op, null)
  t.ok(isQuarantined(world.state, releaseB))
  t.is(world.edges.at(-1), 30)
  const [report] = world.commands('report')
  t.ok(report?.tag === 'report' && report.result === 'failed' && report.why === 'own')
})

test('a start timeout fails a release, while a hold only delays it', (t) => {
  const world = installed(releaseA, { start: { [releaseB]: 'timeout' } })
  upgrade(world, releaseB)
  t.is(world.state.quarantine[0]?.code, 'start-timeout')
  t.is(world.slots.b, null, 'it was ended')
  const held = installed(releaseA)
  held.tell({ tag: 'want', release: releaseB, kind: 'code' })
  held.tell({ tag: 'hold', on: true })
  held.tell({ tag: 'go', release: releaseB })
  t.is(held.state.op?.state, 'waiting')
  t.is(held.state.op?.turn, 'no')
  held.tell({ tag: 'hold', on: false })
  held.tell({ tag: 'go', release: releaseB })
  t.is(held.serving, releaseB)
})

test('an exit while the old version is warm rolls back at once', (t) => {
  const world = installed(releaseA)
  upgrade(world, releaseB)
  world.exit('b')
  t.is(world.serving, releaseA)
  t.is(world.pointer?.release, releaseA)
  t.is(world.pointer?.phase, 'committed')
  t.ok(isQuarantined(world.state, releaseB))
  t.alike(world.edges.slice(-2), [31, 33])
  t.is(world.commands('start').length, 1, 'the old one was never restarted')
})

test('after the warm period a crash loop rolls back, but a single exit does not', (t) => {
  const world = installed(releaseA)
  upgrade(world, releaseB)
  world.pass(60_000)
  world.exit('b')
  world.pass(2_000)
  t.is(world.serving, releaseB, 'restarted')
  t.is(world.state.op?.boots, 2)
  world.exit('b')
  world.pass(4_000)
  world.exit('b')
  t.is(world.serving, releaseA)
  t.is(world.state.quarantine[0]?.code, 'crash-loop')
})

test('the fourth boot rolls back even when exits are far apart', (t) => {
  const world = installed(releaseA)
  upgrade(world, releaseB)
  world.pass(60_000)
  for (let boot = 0; boot < 3; boot++) {
    world.exit('b')
    world.pass(2 * MINUTE)
  }
  t.is(world.serving, releaseA)
})

test('S75 a release is blamed for exceeding its limit, not for host memory pressure', (t) => {
  const overLimit = installed(releaseA)
  upgrade(overLimit, releaseB)
  overLimit.tell({ tag: 'over-limit', slot: 'b' })
  t.is(overLimit.serving, releaseA)
  t.is(overLimit.state.quarantine[0]?.code, 'over-limit')
  t.is(overLimit.state.quarantine[0]?.why, 'own')

  const starved = installed(releaseA)
  upgrade(starved, releaseB)
  t.is(starved.state.op?.warm, true)
  starved.tell({ tag: 'starved', slot: 'b' })
  t.is(starved.serving, releaseA, 'the old version takes over')
  t.is(starved.state.quarantine[0]?.code, 'neighbour')
  t.is(starved.state.quarantine[0]?.why, 'host')

  const alone = installed(releaseA)
  upgrade(alone, releaseB)
  alone.pass(60_000)
  t.is(alone.state.op?.warm, false)
  alone.tell({ tag: 'starved', slot: 'b' })
  t.is(alone.state.op?.state, 'trial', 'restarted when no old version is warm')
})

test('bad health rolls a trial back; an unhealthy baseline blames the host', (t) => {
  const world = installed(releaseA)
  upgrade(world, releaseB)
  world.tell({ tag: 'unhealthy', slot: 'b' })
  t.is(world.state.quarantine[0]?.code, 'health')
  t.is(world.serving, releaseA)

  const unhealthy = installed(releaseA, { start: { [releaseB]: 'exit' } })
  unhealthy.tell({ tag: 'unhealthy', slot: 'a' })
  upgrade(unhealthy, releaseB)
  t.is(unhealthy.state.quarantine[0]?.code, 'baseline-bad')
  t.is(unhealthy.state.quarantine[0]?.why, 'host')
})

test('an undo runs when due and starts the old version before stopping the new', (t) => {
  const world = installed(releaseA)
  upgrade(world, releaseB)
  world.pass(700_000)
  const atMs = world.nowMs + 5 * MINUTE
  world.tell({ tag: 'undo', release: releaseB, atMs, why: 'halted' })
  world.tell({ tag: 'undo', release: releaseB, atMs, why: 'halted' })
  t.is(world.edges.filter((edge) => edge === 32).length, 1, 'noted once')
  t.is(world.serving, releaseB)
  world.done.length = 0
  world.pass(5 * MINUTE)
  t.is(world.serving, releaseA)
  const tags = world.done.map(({ tag }) => tag)
  t.ok(tags.indexOf('start') < tags.indexOf('end'))
  t.is(world.state.quarantine[0]?.why, 'fleet')
  const [report] = world.commands('report')
  t.ok(report?.tag === 'report' && report.result === 'undone' && report.why === 'fleet')
  t.is(world.commands('alarm').length, 0)
})

test('a resume cancels a pending undo and lifts only fleet quarantines', (t) => {
  const world = installed(releaseA)
  upgrade(world, releaseB)
  world.tell({ tag: 'undo', release: releaseB, atMs: world.nowMs + HOUR, why: 'halted' })
  world.tell({ tag: 'resume', release: releaseB, by: 'id' })
  t.is(world.state.undo, null)
  world.tell({ tag: 'halted', release: releaseC, why: 'halted' })
  t.ok(isQuarantined(world.state, releaseC))
  world.tell({ tag: 'resume', release: releaseC, by: 'id' })
  t.absent(isQuarantined(world.state, releaseC))
  world.exit('b')
  world.tell({ tag: 'resume', release: releaseB, by: 'id' })
  t.ok(isQuarantined(world.state, releaseB), 'a local quarantine stays')
})

test('an undo without a previous version keeps the release and alarms once', (t) => {
  const world = new World()
  upgrade(world, releaseA)
  world.pass(700_000)
  const undo: Event = { tag: 'undo', release: releaseA, atMs: world.nowMs, why: 'aborted' }
  world.tell(undo)
  world.tell(undo)
  world.pass(HOUR)
  t.is(world.serving, releaseA)
  t.alike(world.commands('alarm'), [{ tag: 'alarm', what: 'kept', release: releaseA }])
})

test('a floor blocks a requested rollback but not one after a crash', (t) => {
  const world = installed(releaseA)
  upgrade(world, releaseB)
  world.tell({ tag: 'floor', barred: [releaseA] })
  world.tell({ tag: 'rollback' })
  t.is(world.serving, releaseB)
  t.is(world.ignored.at(-1)?.tag, 'rollback')
  world.exit('b')
  t.is(world.serving, releaseA)
})

test('a first install that fails in its trial is stuck, until something newer comes', (t) => {
  const world = new World()
  upgrade(world, releaseA)
  world.tell({ tag: 'unhealthy', slot: 'a' })
  t.is(world.state.op?.state, 'stuck')
  t.is(world.serving, releaseA, 'it runs as well as it can')
  upgrade(world, releaseB)
  t.is(world.serving, releaseB)
  world.pass(700_000)
  t.is(world.state.op, null)
})

test('an operator may keep a stuck release and roll back a good one', (t) => {
  const stuck = new World()
  upgrade(stuck, releaseA)
  stuck.tell({ tag: 'unhealthy', slot: 'a' })
  stuck.tell({ tag: 'keep' })
  t.is(stuck.state.op, null)
  t.is(stuck.pointer?.phase, 'committed')

  const world = installed(releaseA)
  upgrade(world, releaseB)
  world.pass(700_000)
  world.tell({ tag: 'rollback' })
  t.is(world.serving, releaseA)
  t.is(world.state.quarantine[0]?.code, 'operator')
  world.tell({ tag: 'completed', release: releaseB })
  t.ok(isQuarantined(world.state, releaseB), 'not retried after an operator rollback')
  world.tell({ tag: 'clear', release: releaseB })
  t.absent(isQuarantined(world.state, releaseB))
})

test('S111 the previous version stays a day from when the fleet is done, however late', (t) => {
  const world = installed(releaseA)
  upgrade(world, releaseB)
  world.pass(9 * DAY)
  t.is(world.pointer?.prev?.release, releaseA)
  world.tell({ tag: 'completed', release: releaseB })
  world.pass(DAY - 1)
  t.is(world.pointer?.prev?.release, releaseA)
  world.pass(1)
  t.is(world.pointer?.prev, null)
  const keep = world.commands('gc').at(-1)
  t.alike(keep, { tag: 'gc', keep: [releaseB] })
})

test('host failures are retried three times, release failures once after completion', (t) => {
  for (const reason of ['port', 'disk'] as const) {
    const world = installed(releaseA)
    const failing = (): void => {
      world.tell({ tag: 'want', release: releaseB, kind: 'code' })
      // The release is already fetched; failures are accepted up to `waiting`.
      world.tell({ tag: 'failed', op: world.state.op?.op ?? 0, reason })
      t.ok(isQuarantined(world.state, releaseB))
    }
    for (const delay of [30 * MINUTE, HOUR, 2 * HOUR]) {
      failing()
      world.pass(delay - 1)
      t.ok(isQuarantined(world.state, releaseB))
      world.pass(1)
      t.absent(isQuarantined(world.state, releaseB))
    }
    failing()
    world.pass(DAY)
    const isStillBlocked = isQuarantined(world.state, releaseB)
    t.is(isStillBlocked, reason === 'port', 'only a full disk is retried daily')
    if (reason === 'disk') failing()
    world.tell({ tag: 'retry', release: releaseB, room: true })
    t.is(isQuarantined(world.state, releaseB), reason === 'port', 'free space lifts only disk')
    world.tell({ tag: 'apply', release: releaseB })
    t.absent(isQuarantined(world.state, releaseB), 'apply lifts the quarantine')
  }

  const own = installed(releaseA, { start: { [releaseC]: 'exit' } })
  upgrade(own, releaseC)
  own.tell({ tag: 'completed', release: releaseC })
  t.absent(isQuarantined(own.state, releaseC))
  upgrade(own, releaseC)
  own.tell({ tag: 'completed', release: releaseC })
  t.ok(isQuarantined(own.state, releaseC), 'a second failure is final')
})

test('a quarantined release offered a thousand times leaves no line (S78)', (t) => {
  const world = installed(releaseA)
  world.tell({ tag: 'halted', release: releaseB, why: 'halted' })
  const { writes } = world
  for (let i = 0; i < 1_000; i++) {
    world.tell({ tag: 'want', release: releaseB, kind: 'code' })
    world.tell({ tag: 'halted', release: releaseB, why: 'halted' })
  }
  t.is(world.writes, writes)
})

test('a halted, aborted or superseded release is dropped wherever it waits', (t) => {
  for (const event of [
    { tag: 'halted', release: releaseB, why: 'aborted' },
    { tag: 'superseded', release: releaseB }
  ] as const) {
    const world = installed(releaseA)
    world.tell({ tag: 'want', release: releaseB, kind: 'code' })
    world.tell(event)
    t.is(world.state.op, null)
    t.is(isQuarantined(world.state, releaseB), event.tag === 'halted')
  }
})

test('missing sources and hash mismatches are retried', (t) => {
  const world = installed(releaseA)
  world.tell({ tag: 'want', release: releaseB, kind: 'code' })
  const op = world.state.op!
  const admitted = { ...world.state, op: { ...op, state: 'admitted' as const } }
  const first = step(admitted, { tag: 'no-source', op: op.op }, world.nowMs)
  t.is(first.state.op?.deadline, world.nowMs + MINUTE)
  const again = step(first.state, { tag: 'tick' }, world.nowMs + MINUTE)
  t.alike(again.commands, [{ tag: 'fetch', op: op.op, release: releaseB }])
  const fetched = { ...world.state, op: { ...op, state: 'fetched' as const } }
  const differs = step(fetched, { tag: 'hash-differs', op: op.op }, world.nowMs)
  t.is(differs.state.op?.state, 'admitted')
})

test('an unknown kind is never acted on (S110)', (t) => {
  const world = installed(releaseA)
  world.tell({ tag: 'want', release: releaseB, kind: 'node' })
  t.is(world.state.op, null)
  t.is(world.ignored.at(-1)?.tag, 'want')
})

test('a damaged journal keeps the app running and blocks upgrades', (t) => {
  const world = installed(releaseA)
  world.journal = new TextEncoder().encode('rubbish\n')
  world.journal = new Uint8Array([...world.journal, ...world.journal])
  world.state = { ...world.state, fault: 'JOURNAL_DAMAGED' }
  upgrade(world, releaseB)
  t.is(world.state.op, null)
  world.exit('a')
  world.pass(2_000)
  t.is(world.serving, releaseA, 'kept alive all the same')
})

test('failure reasons map to a blame category and an error code', (t) => {
  const own: Reason[] = ['exit', 'crash-loop', 'health', 'start-timeout', 'tree-rule']
  const host: Reason[] = ['disk', 'denied', 'port', 'memory', 'command', 'baseline-bad']
  for (const reason of own) t.is(whyOf(reason), 'own')
  for (const reason of host) t.is(whyOf(reason), 'host')
  t.is(whyOf('held'), null)
  t.is(codeOf('exit'), 'CRASH_LOOP')
  t.is(codeOf('start-timeout'), 'HEALTH_FAILED')
  t.is(codeOf('disk'), 'NO_SPACE')
  t.is(codeOf('denied'), 'NO_PERMISSION')
  t.is(codeOf('halted'), 'HALTED')
  t.is(codeOf('tree-rule'), 'BAD_TREE')
  t.is(codeOf('not-eligible'), 'NOT_ELIGIBLE')
  t.is(codeOf('held'), 'HELD')
  t.is(codeOf('baseline-bad'), 'QUARANTINED')
})

test('a clock set ten years back or forth leaves nothing waiting for years', (t) => {
  const years = 10 * 365 * DAY
  const ahead = installed(releaseA)
  ahead.nowMs += years
  upgrade(ahead, releaseB)
  ahead.nowMs -= years
  ahead.pass(800_000)
  t.is(ahead.state.op, null, 'the trial ended in its time')
  t.is(ahead.serving, releaseB)
  const down = installed(releaseA)
  down.nowMs += years
  down.exit('a')
  t.is(down.serving, null)
  down.nowMs -= years
  down.pass(2 * MINUTE)
  t.is(down.serving, releaseA, 'started again in a minute')
  const behind = installed(releaseA)
  upgrade(behind, releaseB)
  behind.nowMs += years
  behind.pass(0)
  t.is(behind.serving, releaseB, 'overdue deadlines expire')
})
