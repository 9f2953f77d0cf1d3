/** A trial waits for the clients that the proxy cannot move. */
import test from 'brittle'
import * as json from '../../../../lib/core/records/json-format.ts'
import { SECOND } from '../../../../lib/core/base/units.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { appHealth } from '../../../../lib/daemon/node/app-health.ts'
import { runSpecFormat, type RunSpec } from '../../../../lib/host/deploy/spec/runspec-format.ts'
import { mergeRunSpec, noLocalApp } from '../../../../lib/host/deploy/spec/runspec.ts'
import { TrafficWatch } from '../../../../lib/host/deploy/supervisor/traffic-watch.ts'
import type { Traffic } from '../../../../lib/host/launcher/types.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import {
  installed,
  releaseA,
  releaseB,
  upgrade
} from '../../../support/core/cutover/simulated-host.ts'

function storedSpec(handover: object): RunSpec {
  const file = {
    ota: 1,
    name: 'app',
    version: '1',
    start: ['app'],
    state: { class: 'none' },
    handover
  }
  const ota = decodeOtaJson(Buffer.from(JSON.stringify(file)))
  const spec = mergeRunSpec({ release: releaseB, ota }, noLocalApp)
  return json.parse(runSpecFormat, json.stringify(runSpecFormat, spec), 'the run spec')
}

const shortenedDefault = { ...storedSpec({}), warmMs: 10 * SECOND }

/** A trial of `warm` + 5 seconds, in which the old version has `old` until `leavesS`. Times are in seconds. */
async function playTrial(
  old: Partial<Traffic>,
  leavesS: number,
  open = 0,
  spec = shortenedDefault
) {
  const sim = installed(releaseA, { plan: { warmMs: spec.warmMs, observeMs: 5 * SECOND } })
  upgrade(sim, releaseB)
  const { live } = sim.state
  const times = { warm: 0, awaited: 0, trial: 0 }
  const view = async () => {
    const left = times.trial < leavesS ? old : {}
    return { slots: sim.slots, traffic: { a: left, b: left, [live]: { open } } } as never
  }
  const clock = new DrivenClock()
  const watch = new TrafficWatch({ clock, client: { view }, emit: (event) => sim.dispatch(event) })
  watch.start(live, spec)
  for (; sim.state.op !== null; times.trial++) {
    times.warm += Number(sim.state.op.warm)
    await clock.drive(SECOND)
    times.awaited += Number(appHealth(sim.state, 0)?.awaitsTraffic === true)
    sim.advance(SECOND)
  }
  return times
}

test('a trial is no longer if clients move, or if enough new ones arrive', async (t) => {
  const usual = { warm: 10, awaited: 0, trial: 15 }
  t.alike(await playTrial({}, 0), usual)
  t.alike(await playTrial({ staying: 2 }, 40, 5), usual)
})

test('a trial has 15 seconds of the traffic that stayed, but does not wait for ever', async (t) => {
  t.alike(await playTrial({ staying: 1 }, 40), { warm: 10, awaited: 54, trial: 55 })
  t.is((await playTrial({ staying: 1 }, Infinity)).trial, 134)
})

test('a standby whose clients need its stop signal is stopped at once', async (t) => {
  t.alike(await playTrial({ staying: 1, needsSignal: true }, 2, 5), {
    warm: 1,
    awaited: 0,
    trial: 15
  })
})

test('the calls of a standby that is stopped early get the rest of the warm period', async (t) => {
  for (const [needsSignal, handover, expected] of [
    [true, {}, 57],
    [false, {}, 0],
    [true, { warm: 60 }, 0]
  ] as const) {
    const traffic = { a: { staying: 1, needsSignal }, b: { open: 0 } }
    const view = async () => ({ slots: { a: {}, b: {} }, traffic }) as never
    const clock = new DrivenClock()
    const watch = new TrafficWatch({ clock, client: { view }, emit: () => {} })
    watch.start('b', storedSpec(handover))
    await clock.drive(3 * SECOND)
    t.alike([watch.unusedWarmMs('a'), watch.unusedWarmMs('b')], [expected * SECOND, 0])
    watch.close()
  }
})

test('an explicit warm period is kept, although clients need the stop signal', async (t) => {
  const old = { staying: 1, needsSignal: true }
  t.is((await playTrial(old, Infinity, 0, storedSpec({}))).warm, 1)
  for (const warm of [20, 60, 300])
    t.is((await playTrial(old, Infinity, 0, storedSpec({ warm }))).warm, warm)
  const fromOlderDaemon = { ...storedSpec({}), warmMs: 90 * SECOND }
  t.is((await playTrial(old, Infinity, 0, fromOlderDaemon)).warm, 90)
})
