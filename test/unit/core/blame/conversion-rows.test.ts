/** After a one-way start, the failure of the old version is no evidence of an outage. */
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { releaseFailingLikeOld } from '../../../../lib/daemon/node/app-health.ts'
import { Conversion } from '../../../support/core/cutover/conversion.ts'
import { releaseA, releaseB, releaseC } from '../../../support/core/cutover/simulated-host.ts'

test('a conversion that keeps crashing is blamed once, and is never called an outage', (t) => {
  const node = new Conversion().crashes()
  for (let second = 0; second < 300; second++)
    if (releaseFailingLikeOld(node.run(SECOND).sim.state) !== undefined) t.fail('an outage')
  t.alike([node.outcome, node.sim.state.lastDecision?.release], ['old confirmed', releaseB])
})

test('a blamed conversion is not started again, so that restored data is left alone', (t) => {
  const node = new Conversion().crashes().run(5 * MINUTE)
  const starts = node.starts
  node.run(HOUR).restart(true).run(HOUR).restart(false).run(HOUR)
  t.is(node.starts, starts)
  t.is(node.restoreData().run(2 * MINUTE).sim.serving, releaseA)
  t.is(node.outcome, 'old confirmed')
})

test('a command starts a blamed conversion again', (t) => {
  const node = new Conversion().crashes().run(5 * MINUTE)
  node.sim.dispatch({ tag: 'apply', release: releaseB })
  node
    .recovers()
    .install()
    .run(15 * MINUTE)
  t.alike([node.sim.serving, node.sim.state.op], [releaseB, null])
})

test('a good conversion outlasts a restart of a service, whatever it prints', (t) => {
  for (const outageS of [2, 10, 30, 55]) {
    const node = new Conversion().crashes().run(outageS * SECOND)
    t.alike([node.recovers().run(HOUR).outcome, node.sim.state.op], ['new', null], `${outageS} s`)
  }
})

test('a failed connection shows an outage of any length, until the release fails without it', (t) => {
  for (const isGood of [true, false]) {
    const node = new Conversion().crashes({ loggedConnectionError: true }).run(HOUR)
    t.alike([node.outcome, releaseFailingLikeOld(node.sim.state)], ['new', releaseB])
    if (isGood) t.is(node.recovers().run(HOUR).outcome, 'new')
    else t.is(node.crashes().run(3 * MINUTE).outcome, 'old confirmed')
  }
})

test('a slow second start of a conversion is not taken for a crash', (t) => {
  const node = new Conversion().crashes().run(20 * SECOND)
  t.is(node.hangs().run(10 * MINUTE).outcome, 'new')
  t.is(node.recovers().run(HOUR).outcome, 'new')
})

test('a conversion that has served and then keeps crashing is blamed, and stays', (t) => {
  for (const minutes of [2, 20]) {
    const node = new Conversion().run(minutes * MINUTE).crashes()
    t.is(node.run(HOUR).outcome, 'new confirmed', `after ${minutes} minutes`)
  }
})

test('a cluster that is down spares the conversion, and a healthy one does not', (t) => {
  t.is(new Conversion('lasting').crashes().run(HOUR).outcome, 'new')
  t.is(new Conversion('own').crashes().run(HOUR).outcome, 'old confirmed')
})

test('a new daemon reaches the same verdict, whenever it starts', (t) => {
  for (const isAlive of [true, false])
    for (const second of [0, 1, 2, 4, 8, 30, 66, 70, 80]) {
      const node = new Conversion().crashes().run(second * SECOND)
      const outcome = node.restart(isAlive).run(10 * MINUTE).outcome
      t.ok(/^(old|new) confirmed$/.test(outcome), `${outcome} after ${second} s`)
    }
})

test('a fix that arrives before the verdict finds a reported failure, and is not displaced', (t) => {
  for (const second of [3, 30]) {
    const node = new Conversion().crashes().run(second * SECOND)
    const installed = node.outcome
    node.sim.dispatch({ tag: 'set-target', release: releaseC, kind: 'code' })
    t.is(node.run(10 * MINUTE).outcome, `${installed} own`, `after ${second} s`)
    t.is(node.sim.state.op?.release, releaseC)
  }
})
