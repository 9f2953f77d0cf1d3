// An app that does not support the current era is stopped until a release that does arrives.
import test from 'brittle'
import { installed, upgrade } from './upgrades.ts'
import { releaseA, releaseB, releaseC } from './world.ts'

test('a parked app ends, is not started again, and the next release takes its place', (t) => {
  const world = installed(releaseA)
  world.tell({ tag: 'park', releases: [releaseA] })
  t.alike([world.slots.a, world.slots.b], [null, null], 'it finished and ended')
  const starts = world.commands('start').length
  world.pass(600_000)
  t.is(world.commands('start').length, starts, 'no restart loop')
  t.is(world.pointer?.release, releaseA, 'nothing was undone')

  world.tell({ tag: 'floor', barred: [releaseA], dead: [releaseA] })
  upgrade(world, releaseB)
  t.is(world.serving, releaseB)
  world.pass(661_000)
  t.is(world.state.op, null)
  t.is(world.pointer?.release, releaseB)
})

test('an unparked release is started again', (t) => {
  const world = installed(releaseA)
  world.tell({ tag: 'park', releases: [releaseA] })
  world.tell({ tag: 'park', releases: [] })
  t.is(world.serving, releaseA)
  t.is(world.commands('start').length, 1)
})

test('parking during a trial commits it and then stops the app', (t) => {
  const world = installed(releaseA)
  upgrade(world, releaseB)
  t.is(world.state.op?.state, 'trial')
  world.tell({ tag: 'park', releases: [releaseA, releaseB] })
  t.is(world.state.op, null, 'committed')
  world.tell({ tag: 'park', releases: [releaseA, releaseB] })
  t.alike([world.slots.a, world.slots.b], [null, null])
  world.tell({ tag: 'park', releases: [releaseA, releaseB] })
  t.is(world.commands('end').length, 2, 'parking is idempotent')
  upgrade(world, releaseC)
  t.is(world.serving, releaseC)
})

test('a release that fails while the one before it is parked starts nothing', (t) => {
  const world = installed(releaseA, { start: { [releaseB]: 'exit' } })
  world.tell({ tag: 'park', releases: [releaseA] })
  upgrade(world, releaseB)
  t.is(world.state.op, null)
  t.alike(world.state.slots, { a: null, b: null })
  t.is(world.serving, null)
  t.is(world.pointer?.release, releaseA)
})
