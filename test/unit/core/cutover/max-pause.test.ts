import test from 'brittle'
import { HOUR } from '../../../../lib/core/base/units.ts'
import { isQuarantined } from '../../../../lib/core/cutover/quarantine.ts'
import type { HandoverPlan } from '../../../../lib/core/cutover/state.ts'
import {
  releaseA,
  releaseB,
  type SimulatedHost,
  installed,
  upgrade
} from '../../../support/core/cutover/simulated-host.ts'

/**
 * Tests `handover.maxPause`, the downtime limit of an exclusive handover, against both the
 * rehearsal's estimate and the actual pause.
 */
const bounded = { handover: 'exclusive', shadow: 'prefer', maxPauseMs: 5_000 } as const
const migrating = { ...bounded, transition: true, back: 'snapshot' } as const

function lastReason(sim: SimulatedHost): string | undefined {
  return sim.state.quarantine.at(-1)?.code
}

test('a slow rehearsal keeps the release waiting without quarantine', (t) => {
  const slow: readonly [Partial<HandoverPlan>, { migration?: number; start?: number }][] = [
    [bounded, { start: 3_400 }],
    [migrating, { migration: 3_400 }],
    [migrating, { migration: 1_700, start: 1_700 }]
  ]
  for (const [plan, tookMs] of slow) {
    const sim = installed(releaseA, { plan, tookMs })
    upgrade(sim, releaseB)
    t.is(sim.edges.at(-1), 27)
    t.is(sim.serving, releaseA, 'the app was never interrupted')
    t.is(sim.commands('end').length + sim.commands('release').length, 0)
    t.is(sim.state.op?.reason, 'pause')
    t.absent(isQuarantined(sim.state, releaseB))
    sim.rules = { plan }
    sim.advance(HOUR)
    sim.dispatch({ tag: 'upgrade', release: releaseB, ground: 'turn' })
    t.is(sim.serving, releaseB, 'a faster retry succeeds')
  }
})

test('a maintenance window or operator approval lifts the limit', (t) => {
  const rules = { plan: bounded, tookMs: { start: 60_000 } }
  const open = installed(releaseA, { ...rules, mayPause: true })
  upgrade(open, releaseB)
  t.is(open.serving, releaseB)
  const approved = installed(releaseA, rules)
  upgrade(approved, releaseB)
  t.is(approved.serving, releaseA)
  approved.rules = { ...rules, mayPause: true }
  approved.dispatch({ tag: 'apply', release: releaseB })
  approved.dispatch({ tag: 'upgrade', release: releaseB, ground: 'turn' })
  t.is(approved.serving, releaseB, 'without the retry delay')
})

test('start time does not count for level 2 or overlapping handovers', (t) => {
  const tookMs = { start: 60_000 }
  const level2 = installed(releaseA, { plan: { ...bounded, level: 2 }, tookMs })
  upgrade(level2, releaseB)
  t.is(level2.serving, releaseB)
  const overlap = installed(releaseA, { plan: { ...bounded, handover: 'overlap' }, tookMs })
  upgrade(overlap, releaseB)
  t.is(overlap.serving, releaseB)
})

test('a handover that exceeds the limit is rolled back (edges 30, 31)', (t) => {
  const start = { [releaseB]: 'silent' } as const
  const starts = installed(releaseA, { plan: { ...bounded, shadow: 'off' }, start })
  upgrade(starts, releaseB)
  t.is(starts.pointer?.release, releaseB)
  starts.advance(4_999)
  t.is(starts.pointer?.release, releaseB, 'within the limit')
  starts.advance(1)
  t.is(starts.serving, releaseA)
  t.is(lastReason(starts), 'pause')
  t.alike(starts.edges.slice(-2), [31, 33])
  const migrates = installed(releaseA, { plan: migrating, migrate: 'silent' })
  upgrade(migrates, releaseB)
  t.is(migrates.serving, null)
  migrates.advance(5_000)
  t.is(migrates.serving, releaseA)
  t.is(lastReason(migrates), 'pause')
  t.is(migrates.edges.at(-1), 30)
})

test('a slow start is tolerated when rollback is impossible', (t) => {
  const plan = { ...migrating, back: 'none' } as const
  const sim = installed(releaseA, { plan, start: { [releaseB]: 'silent' } })
  upgrade(sim, releaseB)
  sim.advance(30_000)
  t.is(sim.state.op?.state, 'trial')
  sim.dispatch({ tag: 'healthy', slot: 'b' })
  t.is(sim.routed, 'b')
})

test('the trial of an exclusive handover lasts its full time after a slow start', (t) => {
  const plan = { handover: 'exclusive', warmMs: 2_000, observeMs: 8_000 } as const
  for (const startMs of [4_000, 30_000]) {
    const sim = installed(releaseA, { plan, start: { [releaseB]: 'silent' } })
    upgrade(sim, releaseB)
    sim.advance(startMs)
    sim.dispatch({ tag: 'healthy', slot: 'b' })
    sim.advance(9_999)
    t.is(sim.pointer?.phase, 'trial')
    sim.advance(1)
    t.is(sim.pointer?.phase, 'committed')
  }
})

test('S70 a version that never served is rolled back at its first exit', (t) => {
  const start = { [releaseB]: 'exit' } as const
  const sim = installed(releaseA, { plan: { handover: 'exclusive' }, start })
  upgrade(sim, releaseB)
  t.is(sim.serving, releaseA)
  t.is(lastReason(sim), 'exit')
  t.is(sim.commands('start').filter((item) => item.tag === 'start' && item.slot === 'b').length, 1)
  const late = installed(releaseA, { plan: { handover: 'exclusive' } })
  upgrade(late, releaseB)
  late.exit('b')
  late.advance(2_000)
  t.is(late.serving, releaseB, 'a version that was serving is restarted')
})
