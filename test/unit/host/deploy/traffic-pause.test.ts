/** Which pauses wait for long requests, and how they are timed. */
import test from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import { step } from '../../../../lib/core/cutover/state-machine.ts'
import type { CutoverState, Op } from '../../../../lib/core/cutover/state.ts'
import { opDefaults } from '../../../../lib/core/cutover/edges/operation.ts'
import type { AppProcess } from '../../../../lib/host/deploy/supervisor/app-process.ts'
import type { LauncherClient } from '../../../../lib/host/launcher/client.ts'
import { TrafficPause } from '../../../../lib/host/deploy/supervisor/traffic-pause.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { installed, releaseA, releaseB } from '../../../support/core/cutover/simulated-host.ts'

interface Situation {
  readonly op?: Partial<Op>
  readonly state?: Partial<CutoverState>
  readonly isHotfix?: boolean
  readonly failure?: string
}

function running(release: string, failure: string | null = null): AppProcess {
  const spec = { release, drainMaxMs: 30_000, maxPauseMs: null }
  return { spec, isHealthy: () => true, prober: { failure } } as unknown as AppProcess
}

/** The launcher takes 40 s to answer. */
async function begin({ op, state: change, isHotfix = false, failure }: Situation) {
  const from = { release: releaseA, gen: '1-1' }
  const handover = { ...opDefaults, op: 2, release: releaseB, from, gen: '1-1', state: 'cutover' }
  const state = { ...installed(releaseA).state, op: { ...handover, ...op } as Op, ...change }
  const [clock, events, requests] = [new DrivenClock(), [] as Event[], [] as object[]]
  const request = async (_: string, fields: object = {}) => {
    requests.push(fields)
    await clock.drive(40_000)
    return {}
  }
  const pause = new TrafficPause({
    clock,
    log: noop,
    client: { request } as LauncherClient,
    state: () => state,
    isHotfix: () => isHotfix,
    emit: (event) => events.push(event)
  })
  pause.end('a', null)
  await pause.begin({ a: running(releaseA, failure), b: null })
  return { pause, clock, state, events, waits: 'wait' in requests[0]! }
}

test('only a working app that nothing urgent replaces finishes its long requests first', async (t) => {
  const group = {} as CutoverState['group']
  const situations: Record<string, [Situation, boolean]> = {
    upgrade: [{}, true],
    'restart of a former hotfix': [{ op: { release: releaseA }, isHotfix: true }, true],
    "operator's rollback": [{ op: { state: 'back', reason: 'operator' } }, true],
    hotfix: [{ isHotfix: true }, false],
    'failed probe': [{ failure: 'HTTP 500' }, false],
    'unhealthy before': [{ op: { reason: 'baseline-bad' } }, false],
    halt: [{ op: { state: 'back', reason: 'halted' } }, false],
    regression: [{ op: { state: 'back', reason: 'suspected-regression' } }, false],
    cluster: [{ state: { group } }, false]
  }
  for (const [name, [situation, expected]] of Object.entries(situations)) {
    t.is((await begin(situation)).waits, expected, name)
  }
})

test('the wait is no part of the measured pause', async (t) => {
  const { pause, clock } = await begin({})
  await clock.drive(7_000)
  pause.end('b', running(releaseB))
  t.alike([pause.last, pause.expectedMs], [{ release: releaseB.slice(0, 8), ms: 7_000 }, 7_000])
})

test('maxPause counts from the end of the wait', async (t) => {
  const limited = { op: { maxPauseMs: 5_000 }, state: { gap: { endMs: 5_000 } } }
  const { state, events } = await begin(limited)
  const waiting = step(state, events[0]!, 0).state
  t.alike(waiting.gap, { endMs: null })
  t.alike(step(waiting, events[1]!, 40_000).state.gap, { endMs: 45_000 })
})
