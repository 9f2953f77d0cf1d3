// An app that does not support the current era is stopped until a release that does arrives.
import test from 'brittle'
import {
  releaseA,
  releaseB,
  releaseC,
  installed,
  upgrade
} from '../../../support/core/cutover/simulated-host.ts'

test('a suspended app exits, is not restarted, and is replaced by the next release', (t) => {
  const sim = installed(releaseA)
  sim.dispatch({ tag: 'suspend', releases: [releaseA] })
  t.alike([sim.slots.a, sim.slots.b], [null, null], 'the app drained and exited')
  const starts = sim.commands('start').length
  sim.advance(600_000)
  t.is(sim.commands('start').length, starts, 'no restart loop')
  t.is(sim.pointer?.release, releaseA, 'nothing was rolled back')

  sim.dispatch({ tag: 'floor', noRollbackTo: [releaseA], forbiddenTargets: [releaseA] })
  upgrade(sim, releaseB)
  t.is(sim.serving, releaseB)
  sim.advance(661_000)
  t.is(sim.state.op, null)
  t.is(sim.pointer?.release, releaseB)
})

test('a resumed release is started again', (t) => {
  const sim = installed(releaseA)
  sim.dispatch({ tag: 'suspend', releases: [releaseA] })
  sim.dispatch({ tag: 'suspend', releases: [] })
  t.is(sim.serving, releaseA)
  t.is(sim.commands('start').length, 1)
})

test('suspension during a trial commits it and then stops the app', (t) => {
  const sim = installed(releaseA)
  upgrade(sim, releaseB)
  t.is(sim.state.op?.state, 'trial')
  sim.dispatch({ tag: 'suspend', releases: [releaseA, releaseB] })
  t.is(sim.state.op, null, 'committed')
  sim.dispatch({ tag: 'suspend', releases: [releaseA, releaseB] })
  t.alike([sim.slots.a, sim.slots.b], [null, null])
  sim.dispatch({ tag: 'suspend', releases: [releaseA, releaseB] })
  t.is(sim.commands('end').length, 2, 'suspension is idempotent')
  upgrade(sim, releaseC)
  t.is(sim.serving, releaseC)
})

test('nothing starts if a release fails while its predecessor is suspended', (t) => {
  const sim = installed(releaseA, { start: { [releaseB]: 'exit' } })
  sim.dispatch({ tag: 'suspend', releases: [releaseA] })
  upgrade(sim, releaseB)
  t.is(sim.state.op, null)
  t.alike(sim.state.slots, { a: null, b: null })
  t.is(sim.serving, null)
  t.is(sim.pointer?.release, releaseA)
})
