// Failures of a release after its trial.
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Reason } from '../../../../lib/core/cutover/failure-reasons.ts'
import { appHealth, lateFailureAlarm } from '../../../../lib/daemon/node/app-health.ts'
import {
  releaseA,
  releaseB,
  type SimulatedHost,
  type HostBehavior,
  installed,
  upgrade
} from '../../../support/core/cutover/simulated-host.ts'
import { lateFailureOf } from '../../../../lib/core/cutover/failure-state.ts'

/** `releaseB` has passed its trial. */
function committed(rules: HostBehavior = {}): SimulatedHost {
  const sim = installed(releaseA, rules)
  upgrade(sim, releaseB)
  sim.advance(12 * MINUTE)
  sim.done.length = 0
  return sim
}

/** From now on `releases` exit at every start. */
function crash(sim: SimulatedHost, ...releases: readonly string[]): void {
  sim.rules = { ...sim.rules, start: Object.fromEntries(releases.map((name) => [name, 'exit'])) }
  sim.exit(sim.state.live)
}

const failures = {
  'crash-loop': (sim: SimulatedHost) => crash(sim, releaseB),
  health: (sim: SimulatedHost) => sim.dispatch({ tag: 'unhealthy', slot: sim.state.live })
}

function quarantines(sim: SimulatedHost): readonly string[] {
  return sim.state.quarantine
    .filter(({ active }) => active)
    .map(({ why, code }) => `${why} ${code}`)
}

test('a crash loop or lasting bad health rolls back, and counts when it returns', (t) => {
  for (const handover of ['overlap', 'exclusive'] as const) {
    for (const [reason, fail] of Object.entries(failures)) {
      const sim = committed({ plan: { handover } })
      fail(sim)
      sim.advance(2 * MINUTE)
      t.is(sim.serving, releaseA)
      sim.rules = { plan: { handover } }
      upgrade(sim, releaseB)
      sim.advance(12 * MINUTE)
      if (sim.serving === releaseB) fail(sim)
      sim.advance(2 * MINUTE)
      t.alike([sim.serving, ...quarantines(sim)], [releaseA, `own ${reason}`], handover)
    }
  }
})

test('an operator can apply a release while the old version is being tested', (t) => {
  const sim = committed({ plan: { handover: 'exclusive' } })
  crash(sim, releaseB)
  sim.advance(5 * SECOND)
  t.is(sim.state.failure?.kind, 'checking-old-version')
  sim.dispatch({ tag: 'apply', release: releaseB })
  t.alike([sim.state.failure, sim.state.failedAttempt?.isRollbackOver], [null, true])
})

test('a single exit or a short spell of bad health changes nothing', (t) => {
  const sim = committed()
  sim.exit(sim.state.live)
  sim.advance(2 * MINUTE)
  failures.health(sim)
  sim.advance(20 * SECOND)
  sim.dispatch({ tag: 'healthy', slot: sim.state.live })
  sim.advance(HOUR)
  t.alike([sim.serving, lateFailureOf(sim.state), quarantines(sim)], [releaseB, null, []])
})

test('without a lossless rollback the release stays and an alarm is raised', (t) => {
  const migrated = { handover: 'exclusive', transition: true } as const
  for (const fail of Object.values(failures)) {
    const oneWay = committed({ plan: { ...migrated, back: 'none' } })
    fail(oneWay)
    oneWay.advance(HOUR)
    t.is(oneWay.pointer?.release, releaseB)
    t.ok(lateFailureAlarm(oneWay.state)?.text.includes('data would be lost'))

    const lossOk = committed({ plan: { ...migrated, back: 'snapshot' }, down: 'same' })
    fail(lossOk)
    lossOk.advance(HOUR)
    t.is(lossOk.pointer?.release, releaseB, 'lossOk applies only during the trial')
    t.alike([lossOk.commands('down').length, lossOk.commands('alarm').length], [1, 1])

    const reversible = committed({ plan: { ...migrated, back: 'snapshot' } })
    fail(reversible)
    reversible.advance(MINUTE)
    t.is(reversible.serving, releaseA)

    const alone = committed()
    alone.dispatch({ tag: 'forget' })
    fail(alone)
    alone.advance(HOUR)
    t.ok(lateFailureAlarm(alone.state)?.text.includes('no previous version'))
  }
})

test('while both versions fail, the release is not blamed', (t) => {
  const overlap = committed()
  crash(overlap, releaseA, releaseB)
  overlap.advance(5 * MINUTE)
  t.ok(appHealth(overlap.state)?.isUndecided, 'the release is not blamed yet')
  overlap.advance(2 * HOUR)
  t.is(overlap.commands('flip').length, 0)
  t.ok(lateFailureAlarm(overlap.state)?.text.includes('the previous version fails too'))
  overlap.rules = {}
  overlap.advance(5 * MINUTE)
  t.alike(
    [overlap.serving, lateFailureOf(overlap.state), quarantines(overlap)],
    [releaseB, null, []]
  )

  const exclusive = committed({ plan: { handover: 'exclusive' } })
  crash(exclusive, releaseA, releaseB)
  exclusive.advance(5 * MINUTE)
  exclusive.rules = {}
  exclusive.advance(3 * MINUTE)
  t.ok(exclusive.serving, 'one of the two versions serves')
  upgrade(exclusive, releaseB)
  exclusive.advance(12 * MINUTE)
  t.alike([exclusive.serving, exclusive.state.op, quarantines(exclusive)], [releaseB, null, []])
})

test('an exit during the trial, or the start of a self-updating daemon, is a restart', (t) => {
  const sim = installed(releaseA)
  upgrade(sim, releaseB)
  sim.advance(2 * MINUTE)
  t.is(appHealth(sim.state), null)
  t.is(appHealth(sim.state, 7)?.restartedMs, 7)
  const exitMs = sim.nowMs
  sim.exit(sim.state.live)
  t.ok(appHealth(sim.state)?.isUndecided, 'no success is reported until it is healthy')
  sim.advance(10 * SECOND)
  t.alike([sim.state.op?.state, appHealth(sim.state)?.restartedMs], ['trial', exitMs])
})

test('a late failure caused by the host is not blamed on the release', (t) => {
  const sim = committed()
  sim.dispatch({ tag: 'unhealthy', slot: sim.state.live, fault: 'mount' })
  t.ok(appHealth(sim.state)?.isHostFault)
  sim.advance(MINUTE)
  t.alike([sim.serving, ...quarantines(sim)], [releaseA, 'host mount'])
})

test('a release left stuck by a host fault repeats its trial after the repair', (t) => {
  const stuckBy = (fault?: Reason): SimulatedHost => {
    const sim = installed(releaseA, {
      plan: { handover: 'exclusive', transition: true, back: 'none' }
    })
    upgrade(sim, releaseB)
    const slot = sim.state.live
    sim.dispatch({ tag: 'unhealthy', slot, ...(fault && { fault }) })
    t.is(sim.state.op?.state, 'stuck')
    sim.dispatch({ tag: 'healthy', slot })
    return sim
  }
  t.is(stuckBy().state.op?.state, 'stuck', 'its own failure needs the operator')
  const sim = stuckBy('disk')
  t.is(sim.state.op?.state, 'trial')
  sim.restart(true)
  sim.advance(12 * MINUTE)
  t.alike([sim.state.op, sim.pointer?.phase, sim.serving], [null, 'committed', releaseB])
})
