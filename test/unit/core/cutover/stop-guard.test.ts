import test from 'brittle'
import { SECOND } from '../../../../lib/core/base/units.ts'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import { appState, plannedStop } from '../../../../lib/core/cutover/guard/app-state.ts'
import { decideStop, type StopFacts } from '../../../../lib/core/cutover/guard/stop-guard.ts'
import { describeStopWait } from '../../../../lib/core/cutover/guard/wait-text.ts'
import { step } from '../../../../lib/core/cutover/state-machine.ts'
import type { CutoverState, HandoverPlan } from '../../../../lib/core/cutover/state.ts'
import type { MemberState } from '../../../../lib/core/records/frames/group.ts'
import {
  installed,
  releaseA,
  releaseB,
  upgrade
} from '../../../support/core/cutover/simulated-host.ts'

/** The verdict after `afterS` seconds of asking. Null stands for a member that has not answered. */
function decide(states: (MemberState | null)[], afterS: number, rest: Partial<StopFacts> = {}) {
  const nowMs = afterS * SECOND
  const to = { number: 1, atMs: nowMs }
  const answers = states.flatMap((state, i) =>
    state === null ? [] : [[`m${i}`, { state, to, members: [] }] as const]
  )
  const wait = decideStop({
    nowMs,
    app: 'serving',
    maxUnavailable: null,
    others: states.map((_, i) => `m${i}`),
    inquiry: { purpose: 'stop', sinceMs: 0, asked: 1, cancelled: 0, answers: new Map(answers) },
    ...rest
  })
  return wait && `${wait.cause}: ${describeStopWait(wait, (key) => key)}`
}

test('a limit counts members that are down or silent for any length of time', (t) => {
  const one = { maxUnavailable: 1 }
  t.is(decide(['available', 'available'], 1, one), null)
  t.is(decide(['available', 'down'], 1, one), 'unavailable: m1, whose app is down')
  t.is(decide(['available', null], 1e6, one), 'unavailable: m1, which does not answer')
  t.is(
    decide(['available', null], 1e6, { ...one, isOutdated: () => true }),
    'unavailable: m1, whose Upswell is too old to answer'
  )
  t.is(decide(['restarting', 'available'], 1, one), 'turn: m0, whose app is restarting')
  t.is(decide(['available', 'available', 'available', null], 1, { maxUnavailable: 2 }), null)
  t.ok(decide([], 1e6, { ...one, others: null })?.startsWith('unknown-group'))
  t.ok(decide([], 0, one)?.startsWith('asking'), 'unknown members get the time to answer')
  t.is(decide(['down', null], 0, { ...one, app: 'failing' }), null)
  t.ok(decide(['down', null], 9, { ...one, app: 'starting' }), 'it may be serving')
})

test('a manual restart takes its turn, but by default hardly waits for silent members', (t) => {
  const manual = { isManual: true }
  t.ok(decide([null, null], 2, manual), 'a lost request is repeated first')
  t.is(decide([null, null], 3, manual), null)
  t.ok(decide(['restarting', 'available'], 1e6, manual))
  t.ok(decide([null, null], 1e6, { ...manual, maxUnavailable: 1 }))
})

test('the default counts only the stops that Upswell causes', (t) => {
  t.is(decide(['restarting'], 0), null, 'two servers have no quorum to keep')
  t.is(decide(['available', 'down'], 0), null)
  t.ok(decide(['available', 'available', 'restarting'], 1e6), 'two of four are half')
  t.is(decide(['available', 'available', 'available', 'restarting'], 0), null)
  t.ok(decide(['available', null], 5))
  t.is(decide(['available', null], 6), null)
  t.ok(decide([null, null], 29), 'a minority may be cut off')
  t.is(decide([null, null], 30), null)
  t.ok(
    decide(['restarting', 'available', null, null, null, null], 1e6),
    'departed ones add no room'
  )
})

function stops(plan: Partial<HandoverPlan>): readonly (string | null)[] {
  const sim = installed(releaseA, { plan })
  const stopOf = (state: CutoverState, event: Event) =>
    plannedStop(state, event, step(state, event, sim.nowMs).state)
  sim.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
  const inTurn = step(
    sim.state,
    { tag: 'upgrade', release: releaseB, ground: 'turn' },
    sim.nowMs
  ).state
  const forUpgrade = stopOf(inTurn, { tag: 'confirmed', op: inTurn.op!.op })
  const forMemory = stopOf(inTurn, { tag: 'confirmed', op: inTurn.op!.op, mustStopFirst: true })
  upgrade(sim, releaseB)
  sim.advance(700 * SECOND)
  const { state, nowMs } = sim
  const abort = { tag: 'fleet-rollback', release: releaseB, atMs: nowMs, why: 'aborted' } as const
  const settings = { handover: state.handover, warmMs: 0, level: 0, split: false } as const
  return [
    forMemory,
    forUpgrade,
    stopOf(step(state, abort, nowMs).state, { tag: 'tick' }),
    stopOf(state, { tag: 'rollback' }),
    stopOf(state, { tag: 'analysis', release: releaseB, action: 'roll-back' }),
    stopOf(state, {
      tag: 'apply-settings',
      plan: { ...settings, maxPauseMs: null },
      mustStopFirst: false
    })
  ]
}

test('every planned stop of the app is recognised, with the release that follows it', (t) => {
  const [a, b] = [releaseA, releaseB]
  t.alike(stops({ handover: 'exclusive' }), [b, b, a, a, a, b])
  t.alike(stops({ handover: 'overlap' }), [b, null, null, null, null, null])
})

test('an app that is starting counts as failing only if this daemon has seen it exit', (t) => {
  const state = { ...installed(releaseA).state, recoveredMs: 100 }
  const stateOf = (status: 'starting' | 'bad', exits: number[]) => {
    const slot = { release: releaseA, status, exits }
    return appState({ ...state, slots: { ...state.slots, [state.live]: slot } })
  }
  t.is(appState(state), 'serving')
  t.alike([stateOf('starting', []), stateOf('starting', [99])], ['starting', 'starting'])
  t.alike([stateOf('starting', [101]), stateOf('bad', [])], ['failing', 'failing'])
})
