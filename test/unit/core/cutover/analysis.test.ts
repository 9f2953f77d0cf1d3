import test from 'brittle'
import { HOUR } from '../../../../lib/core/base/units.ts'
import {
  releaseA,
  releaseB,
  installed,
  upgrade,
  replay
} from '../../../support/core/cutover/simulated-host.ts'

const about = { tag: 'analysis', release: releaseB } as const

test('a suspected regression rolls back without quarantine, during and after the trial', (t) => {
  for (const handover of ['overlap', 'exclusive'] as const) {
    for (const afterMs of [0, HOUR]) {
      const sim = installed(releaseA, { plan: { handover } })
      upgrade(sim, releaseB)
      sim.advance(afterMs)
      sim.dispatch({ ...about, action: 'roll-back' })
      t.is(sim.serving, releaseA)
      t.alike(sim.state.quarantine, [])
      sim.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
      sim.dispatch({ ...about, action: 'quarantine', reason: 'regression' })
      t.is(sim.state.op, null, 'the prepared retry is dropped')
      t.is(replay(sim).quarantine[0]?.why, 'own')
    }
  }
})

test('a release without a rollback path keeps serving', (t) => {
  const sim = installed(releaseA, {
    plan: { handover: 'exclusive', transition: true, back: 'none' }
  })
  upgrade(sim, releaseB)
  sim.dispatch({ ...about, action: 'roll-back' })
  t.is(sim.serving, releaseB)
  t.is(sim.state.op?.state, 'trial')
})

test('a split extends the warm period durably', (t) => {
  const sim = installed(releaseA)
  upgrade(sim, releaseB)
  sim.dispatch({ ...about, action: 'keep-warm', forMs: HOUR })
  sim.advance(HOUR - 1)
  t.is(replay(sim).op?.warm, true)
  sim.advance(2)
  t.is(sim.state.op?.warm, false)
})
